package elb

import (
	"context"
	"slices"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
)

// Controller returns the loop that removes drained and terminated targets.
func (s *Service) Controller() reconcile.Loop {
	return s.cfg.Controller("elb", s.sweep, fsm.TargetGroups, fsm.Instances)
}

// sweep removes targets that have drained, and those whose instance was terminated.
func (s *Service) sweep(ctx context.Context) error {
	stale := map[string]supervise.Resource{}
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for key, g := range fsm.TargetGroups.Scan(v, "") {
			if slices.ContainsFunc(g.Targets, func(t fsm.Target) bool { return s.over(v, &g, t) }) {
				current := fsm.TargetGroups.Revision(s.cfg.Control, key)
				stale[key] = supervise.Record("target group", string(g.Account)+"/"+g.Name, g.Rev, current)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for key, group := range stale {
		supervise.Do(ctx, group, func() { s.removeStaleTargets(ctx, key) })
	}
	return nil
}

func (s *Service) removeStaleTargets(ctx context.Context, key string) {
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		g, ok := fsm.TargetGroups.Read(d, key)
		if !ok {
			return nil
		}
		g.Targets = slices.DeleteFunc(slices.Clone(g.Targets), func(t fsm.Target) bool { return s.over(d.View(), &g, t) })
		fsm.TargetGroups.Save(d, key, g)
		return nil
	})
	if err != nil && ctx.Err() == nil {
		s.cfg.Log.Warn("cannot remove targets from a target group; will retry", "group", key, "error", err)
	}
}

// over tells whether a target is to be removed.
func (s *Service) over(v *fsm.View, g *fsm.TargetGroup, t fsm.Target) bool {
	if t.Draining != 0 && t.Draining <= s.cfg.Clock().UnixMilli() {
		return true
	}
	if g.Addresses {
		return false
	}
	i, ok := fsm.Instances.Get(v, fsm.InstanceID(t.ID))
	return !ok || i.State == fsm.InstanceTerminated
}
