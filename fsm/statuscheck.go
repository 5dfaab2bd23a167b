package fsm

import "slices"

// Codes of the events that record the result of a guest's status check when it changes.
const (
	GuestUnreachable = "UNREACHABLE"
	GuestReachable   = "REACHABLE"
)

// UnreachableSince returns since when the guest has failed its status check, in Unix ms, or 0 if it does not fail it.
func (i Instance) UnreachableSince() int64 {
	for _, e := range slices.Backward(i.Events) {
		if e.Boot != i.Boot || e.Code == GuestReachable {
			break
		}
		if e.Code == GuestUnreachable {
			return e.Time
		}
	}
	return 0
}
