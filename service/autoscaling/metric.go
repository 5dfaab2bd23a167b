package autoscaling

import (
	"context"
	"strings"

	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// metrics are the metrics that a group can publish.
var metrics = []string{
	"GroupMinSize", "GroupMaxSize", "GroupDesiredCapacity", "GroupInServiceInstances", "GroupPendingInstances",
	"GroupStandbyInstances", "GroupTerminatingInstances", "GroupTotalInstances", "GroupInServiceCapacity",
	"GroupPendingCapacity", "GroupStandbyCapacity", "GroupTerminatingCapacity", "GroupTotalCapacity",
	"WarmPoolMinSize", "WarmPoolDesiredCapacity", "WarmPoolWarmedCapacity", "WarmPoolPendingCapacity",
	"WarmPoolTerminatingCapacity", "WarmPoolTotalCapacity",
	"GroupAndWarmPoolDesiredCapacity", "GroupAndWarmPoolTotalCapacity",
	// These are always 0: without instance lifecycle policies, no instance is retained.
	"GroupTerminatingRetainedInstances", "GroupTerminatingRetainedCapacity",
	"WarmPoolPendingRetainedCapacity", "WarmPoolTerminatingRetainedCapacity",
}

// measure publishes the metrics of a group.
func (s *Service) measure(ctx context.Context, g *scalingfsm.ScalingGroup) error {
	var names []string
	l := look{ScalingGroup: *g}
	err := s.cfg.Control.View(func(v *fsm.View) (err error) {
		if names, err = publishedMetrics(v, g); err != nil || len(names) == 0 {
			return err
		}
		for _, m := range scalingfsm.ScalingMembers.By(v, fsm.ByScalingGroup, string(g.ID)) {
			l.members = append(l.members, m)
		}
		l.pool, err = poolOf(scalingfsm.ScalingParts.Get(v, poolKey(g)))
		return err
	})
	if err != nil || len(names) == 0 {
		return err
	}
	sizes, values := l.sizes(), map[string]float64{}
	for _, name := range names {
		values[name] = float64(sizes[name])
	}
	return s.cfg.Metrics.PutGroupMetrics(ctx, g.Account, g.Name, s.cfg.Clock(), values)
}

// sizes returns the values of the group's metrics. Those that are missing are 0.
func (l *look) sizes() map[string]int32 {
	all := map[string]int32{
		"GroupMinSize": l.Min, "GroupMaxSize": l.Max, "GroupDesiredCapacity": l.Desired,
		"WarmPoolDesiredCapacity": l.poolDesired(), "GroupAndWarmPoolDesiredCapacity": l.Desired + l.poolDesired(),
	}
	if l.pool != nil {
		all["WarmPoolMinSize"] = *l.pool.MinSize
	}
	for _, m := range l.members {
		place := "Group"
		if m.Warmed() {
			place = "WarmPool"
		}
		state, _, _ := strings.Cut(phase(&m), ":") // without Wait and Proceed
		if m.State == warmedStopped || m.State == warmedRunning {
			state = "Warmed"
		}
		for _, name := range []string{place + state, place + "Total", "GroupAndWarmPoolTotal"} {
			all[name+"Instances"]++
			all[name+"Capacity"] += units(&m)
		}
	}
	return all
}
