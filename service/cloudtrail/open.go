package cloudtrail

import (
	"context"
	"time"

	"hive/fsm"
)

// lookEvery is the interval of the search for abandoned calls.
const lookEvery = 3 * time.Second

// openFor is longer than any call plus the difference between two nodes' clocks.
const openFor = 10 * time.Minute

// abandoned records the open calls that nobody will complete. They are this node's calls from before its restart. On the leader
// they also include all calls that have been open for longer than openFor.
func (t *Trail) abandoned(ctx context.Context) error {
	var events []fsm.AuditEvent
	old := t.cfg.Clock().Add(-openFor).UnixMilli()
	err := t.cfg.Group.View(func(v *fsm.View) error {
		for _, e := range fsm.OpenCalls(v, "") {
			if e.Node == t.cfg.Node && e.Time < t.started || e.Time < old && t.cfg.Leader() {
				e.AnswerLost, e.Index = true, v.Index()
				events = append(events, e)
			}
		}
		return nil
	})
	if err == nil {
		t.keep(ctx, events, false)
	}
	return err
}

// settleFor limits the wait for running calls. Calls that have been answered are recorded within milliseconds.
const settleFor = time.Second

// Settle waits until the trail contains the complete event of every call that was answered before, on any node. It waits for the
// calls of one account, or of all if account is "".
func (t *Trail) Settle(ctx context.Context, account fsm.AccountID) error {
	if err := t.cfg.Group.ReadIndex(ctx); err != nil {
		return err
	}
	late := time.NewTimer(settleFor)
	defer late.Stop()
	for asked := map[string]bool(nil); ; {
		changed, waits := t.cfg.Group.Changed(fsm.OpenCallTable), false
		err := t.cfg.Group.View(func(v *fsm.View) error {
			open := fsm.OpenCalls(v, account)
			if asked == nil {
				asked = make(map[string]bool, len(open))
				for _, e := range open {
					asked[e.ID] = true
				}
			}
			for _, e := range open {
				waits = waits || asked[e.ID]
			}
			return nil
		})
		if err != nil || !waits {
			return err
		}
		select {
		case <-changed:
		case <-late.C:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
