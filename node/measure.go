package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"hive/ec2"
	"hive/fsm"
	"hive/internal/tick"
	"hive/service/autoscaling/scalingfsm"
	"hive/service/cloudwatch"
	"hive/service/cloudwatch/points"
)

// measureEvery is the time between two looks at the counters of instances and volumes.
const measureEvery = time.Minute

// measure gives CloudWatch the metrics of this node's instances until ctx ends.
func (n *Node) measure(ctx context.Context) error {
	before, began := n.readings(), n.clock.Now()
	for {
		select {
		case <-tick.After(measureEvery):
		case <-ctx.Done():
			return nil
		}
		now, at := n.readings(), n.clock.Now()
		all := n.checks(at)
		for id, r := range now {
			all = append(all, cloudwatch.Measured(before[id], r, began, at.Sub(began))...)
		}
		before, began = now, at
		if len(all) == 0 {
			continue
		}
		// A second copy may be impossible for a while. The points are on this node then.
		if err := n.points.Put(ctx, all); err != nil && !errors.Is(err, points.ErrOneCopy) && !errors.Is(err, points.ErrClosed) && ctx.Err() == nil {
			n.log.Warn("cannot store instance metrics", "err", err)
		}
	}
}

// readings returns the counters of this node's running instances.
func (n *Node) readings() map[fsm.InstanceID]cloudwatch.Reading {
	agent, network, volumes := n.guests.agent.Load(), n.guests.network.Load(), n.guests.volumes.Load()
	if agent == nil || network == nil || volumes == nil {
		return nil // it runs no instances
	}
	processor, carried, usage := agent.Processor(), network.Carried(), volumes.Usage()
	out := map[fsm.InstanceID]cloudwatch.Reading{}
	err := n.control.Recall(func(v *fsm.View) error {
		for _, id := range slices.Sorted(maps.Keys(processor)) {
			i, ok := fsm.Instances.Get(v, id)
			if !ok || i.State != fsm.InstanceRunning {
				continue
			}
			net := carried[id]
			member, _ := scalingfsm.ScalingMembers.Get(v, id)
			r := cloudwatch.Reading{
				Instance: i, Processor: processor[id], InBytes: net.InBytes, OutBytes: net.OutBytes, InPackets: net.InPackets, OutPackets: net.OutPackets,
				Volumes: map[fsm.VolumeID]cloudwatch.VolumeReading{}, Group: member.GroupName,
			}
			for _, x := range fsm.VolumesOf(v, id) {
				if u, ok := usage[x.ID]; ok {
					r.Volumes[x.ID] = cloudwatch.VolumeReading(u)
					if x.Multi { // its owner counts for all instances, and the first one here tells it
						r.Shared = append(r.Shared, x.ID)
						delete(usage, x.ID)
					}
				}
			}
			out[id] = r
		}
		return nil
	})
	if err != nil {
		return nil // the state is closed
	}
	return out
}

// checks returns the status checks of this node's instances. Those of lost nodes are the control group's leader's to tell.
func (n *Node) checks(at time.Time) (out []points.Point) {
	leads, members := n.control.IsLeader(), n.allMembers()
	err := n.control.Recall(func(v *fsm.View) error {
		for _, m := range members {
			seen, _ := n.gossip.Member(m)
			alive := (m == n.cfg.Node || n.alive(m)) && !seen.Meta.Unleased && !fsm.IsAbsent(v, m)
			if m != n.cfg.Node && (alive || !leads) {
				continue
			}
			for _, i := range fsm.Instances.By(v, fsm.ByNode, string(m)) {
				if i.State == fsm.InstanceRunning {
					system, guest := ec2.Checks(i, alive)
					out = append(out, cloudwatch.Checked(i, at, system, guest)...)
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil // the state is closed
	}
	return out
}
