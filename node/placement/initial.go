package placement

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hive/fsm"
	"hive/shard"
)

// pollEvery is the interval between checks for the first partition table.
const pollEvery = 100 * time.Millisecond

// AwaitTable waits for the partition table, which the control group's leader creates.
func (s *Shards) AwaitTable(ctx context.Context, propose func(context.Context, fsm.Command) error) (bool, error) {
	for began := time.Now(); ; {
		changed := s.cfg.Control.Changed(fsm.PlacementTables...)
		there := false
		var plan *fsm.InstallPartitions
		err := s.cfg.Control.View(func(v *fsm.View) (err error) {
			if _, there = fsm.PartitioningOf(v); !there && s.cfg.Control.IsLeader() &&
				(s.knowsSizes(v) || time.Since(began) > capacityTimeout) {
				plan, err = s.planPartitions(v)
			}
			return err
		})
		if err != nil || there {
			return there, err
		}
		if plan != nil {
			if err := propose(ctx, plan); err != nil && !errors.Is(err, fsm.ErrExists) && ctx.Err() == nil {
				return false, fmt.Errorf("place partitions: %w", err)
			}
		}
		select {
		case <-changed:
		case <-time.After(pollEvery): // this node may become the leader
		case <-ctx.Done():
			return false, nil
		}
	}
}

func (s *Shards) planPartitions(v *fsm.View) (*fsm.InstallPartitions, error) {
	c, _ := fsm.TheCluster(v)
	nodes := objectNodes(v)
	if len(nodes) == 0 {
		return nil, errors.New("cannot store objects: no node in the cluster has the s3 capability")
	}
	shard.Weigh(nodes, shard.Sizes(nil, idsOf(nodes), s.capacityOf))
	return shard.PlanFirst(nodes, shard.ProfileFor(len(nodes)), c.Partitions)
}

// capacityTimeout is how long a new cluster waits until it knows how much its nodes can hold. Without that, all count
// as equal.
const capacityTimeout = 10 * time.Second

// knowsSizes reports whether every node that keeps objects has said how much it can hold.
func (s *Shards) knowsSizes(v *fsm.View) bool {
	return !slices.ContainsFunc(objectNodes(v), func(m shard.Node) bool { return s.capacityOf(m.ID) == 0 })
}
