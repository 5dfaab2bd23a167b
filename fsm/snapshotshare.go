package fsm

import "slices"

// PublicBlockedAll is the value of EBSSettings.BlockPublic under which no snapshot of the account is public, whatever its record says.
const PublicBlockedAll = "block-all-sharing"

// UsableBy reports whether an account may read a snapshot and make volumes of it.
func (x Snapshot) UsableBy(v *View, account AccountID) bool {
	return x.Account == account || slices.Contains(x.Users, account) || x.IsPublic(v)
}

// IsPublic reports whether every account may use a snapshot.
func (x Snapshot) IsPublic(v *View) bool {
	if !x.Public {
		return false
	}
	settings, _ := EBSSettingsOf.Get(v, x.Account)
	return settings.BlockPublic != PublicBlockedAll
}

// sharers returns the values of ByLauncher for a snapshot, without its owner.
func sharers(x *Snapshot) []string {
	out := Under(x.Users...)
	if x.Public {
		out = append(out, LaunchedByAll)
	}
	return out
}

// SnapshotLock keeps a snapshot from being deleted.
type SnapshotLock struct {
	Compliance bool  `cbor:"1,keyasint,omitempty"` // nobody can end the lock early once CoolOff has passed; else it is in governance mode
	Created    int64 `cbor:"2,keyasint"`           // Unix ms
	Days       int32 `cbor:"3,keyasint,omitempty"` // from the completion of the snapshot, or from Created if that was later
	Until      int64 `cbor:"4,keyasint,omitempty"` // Unix ms; instead of Days
	CoolOff    int32 `cbor:"5,keyasint,omitempty"` // hours after Created during which a lock in compliance mode can be changed
}

const dayMillis = 24 * 60 * 60 * 1000

// Span returns when the duration of a snapshot's lock starts and ends, in Unix ms. Both are 0 while the snapshot is pending, unless the
// lock has a fixed end.
func (x Snapshot) Span() (from, to int64) {
	if x.State == SnapshotPending {
		return 0, x.Lock.Until
	}
	from = max(x.Lock.Created, x.Completed)
	if x.Lock.Until != 0 {
		return from, x.Lock.Until
	}
	return from, from + int64(x.Lock.Days)*dayMillis
}

// Locked reports whether a snapshot cannot be deleted at a time, in Unix ms.
func (x Snapshot) Locked(now int64) bool {
	if x.Lock == nil {
		return false
	}
	_, to := x.Span()
	return to == 0 || now < to
}
