package dlm

import (
	"context"
	"time"

	"hive/fsm"
	"hive/service/dlm/dlmfsm"
)

// reschedule repairs a schedule that last ran under a clock that was ahead. It would otherwise pause until that date.
func (s *Service) reschedule(ctx context.Context, x *dlmfsm.SnapshotPolicy, at int) error {
	details, err := detailsOf(x)
	if err != nil {
		return err
	}
	rule, now := schedules(details)[at].CreateRule, s.cfg.Clock()
	// The margin keeps a leader whose time is slightly behind from repeating the last run.
	if latest := due(rule, now.Add(time.Hour)); latest == 0 || x.Runs[at].Due <= latest {
		return nil
	}
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		if current, ok := dlmfsm.SnapshotPolicies.Read(d, x.ID); ok && current.Rev == x.Rev {
			current.Runs[at] = dlmfsm.PolicyRun{Due: due(rule, now)}
			dlmfsm.SnapshotPolicies.Save(d, x.ID, current)
		}
		return nil
	})
}
