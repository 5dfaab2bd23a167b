package elb

import (
	"context"
	"slices"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
)

// lookEvery is the time between two looks at all targets. They are also looked at when something has changed.
const lookEvery = 10 * time.Second

// Run removes targets whose time is over where this node leads, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for {
		changed := s.cfg.Changed(fsm.TargetGroups, fsm.Instances)
		if s.cfg.Leads() {
			s.sweep(ctx)
		}
		select {
		case <-tick.After(lookEvery):
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// sweep removes targets that have drained, and those whose instance was terminated.
func (s *Service) sweep(ctx context.Context) {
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
		return // the state is closed
	}
	for key, group := range stale {
		supervise.Do(ctx, group, func() { s.removeStaleTargets(ctx, key) })
	}
}

func (s *Service) removeStaleTargets(ctx context.Context, key string) {
	err := s.change(ctx, func(d *fsm.Draft) error {
		g, ok := fsm.TargetGroups.Read(d, key)
		if !ok {
			return nil
		}
		g.Targets = slices.DeleteFunc(slices.Clone(g.Targets), func(t fsm.Target) bool { return s.over(d.View(), &g, t) })
		fsm.TargetGroups.Save(d, key, g)
		return nil
	})
	if err != nil && ctx.Err() == nil {
		s.cfg.Log.Warn("targets of a target group cannot be removed; it is tried again", "group", key, "error", err)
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
