package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"hive/fsm"
	"hive/node/cluster"
	"hive/node/internal/follow"
	"hive/shard"
)

// mapsEvery is the least pause between attempts to read the maps of volumes that have lost data.
const mapsEvery = 10 * time.Second

// storesTimeout is how long other nodes have to open their shard stores. Shards of chunks that are recorded later are
// rebuilt only by a scrub. But all shard repair waits meanwhile, so a node that stays down must not prolong it.
const storesTimeout = 5 * time.Minute

// RepairIndex performs the steps of fsm.IndexRepair while this node leads the control group.
func (c *Coordinator) RepairIndex(ctx context.Context) error {
	var mapsDue time.Time
	loop := follow.Loop("index-repair", c.cfg.Control, c.cfg.Log, func(ctx context.Context) error {
		began := time.Now()
		r, current, err := c.indexRepair()
		idle := r.Step == fsm.RepairDone || r.Step == fsm.RepairMaps && began.Before(mapsDue)
		if err != nil || !current || idle || !c.cfg.Control.IsLeader() {
			return err
		}
		next, err := c.repairStep(ctx, r.Step)
		mapsDue = began.Add(max(mapsEvery, 20*time.Since(began)))
		if err != nil || next == r.Step {
			return err
		}
		return cluster.Update(ctx, c.cfg.Control, func(d *fsm.Draft) error { return fsm.AdvanceIndexRepair(d, r, next) })
	}, fsm.IndexRepairs)
	loop.Debounce, loop.Retry = 0, 500*time.Millisecond // the services wait
	return loop.Run(ctx)
}

// indexRepair returns the record, and whether the state is of this node's era.
func (c *Coordinator) indexRepair() (r fsm.IndexRepair, current bool, err error) {
	err = c.cfg.Control.View(func(v *fsm.View) error {
		record, _ := fsm.TheCluster(v)
		r, current = fsm.IndexRepairOf(v), record.Era == c.cfg.Era
		return nil
	})
	return r, current, err
}

// repairStep performs a step and returns the next one.
func (c *Coordinator) repairStep(ctx context.Context, step fsm.RepairStep) (fsm.RepairStep, error) {
	if step == fsm.RepairSpans {
		return fsm.RepairChunks, c.repairAllSpans(ctx)
	}
	if c.chunksSince.IsZero() {
		c.chunksSince = time.Now()
	}
	unreadable, err := c.cfg.RecordChunks(ctx)
	if err != nil || len(unreadable) == 0 {
		return fsm.RepairDone, err
	}
	if step == fsm.RepairMaps {
		return step, nil
	}
	for lineage, cause := range unreadable {
		if errors.Is(cause, shard.ErrUnavailable) && time.Since(c.chunksSince) < storesTimeout {
			return step, fmt.Errorf("maps of %s: %w", lineage, cause)
		}
	}
	c.cfg.Log.Warn("orphaned shards are kept until unreadable volumes and snapshots are restored or deleted",
		"lineages", slices.Sorted(maps.Keys(unreadable)))
	return fsm.RepairMaps, nil
}

func (c *Coordinator) repairAllSpans(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	if err := c.cfg.Control.ReadIndex(limited); err != nil { // a new leader may not have seen the end of the step
		return err
	}
	if err := c.cfg.Control.View(c.checkQuiet); err != nil {
		return err
	}
	if err := repairMerges(ctx, c.cfg.Index); err != nil {
		return err
	}
	groups, err := c.cfg.Index.Groups(fsm.Span{})
	if err != nil {
		return err
	}
	return repairSpans(ctx, groups)
}

// checkQuiet returns an error while keys may be moving, or some group cannot be asked for its span.
func (c *Coordinator) checkQuiet(v *fsm.View) error {
	if fsm.IndexRepairOf(v).Step != fsm.RepairSpans {
		return fsm.ErrConflict
	}
	for _, id := range cluster.MemberIDs(v) {
		if c.cfg.Gossip.Alive(id) && c.InOtherEra(id) {
			return fmt.Errorf("node %s has not restarted yet", id)
		}
	}
	for _, g := range fsm.IndexDirectory(v) {
		if g.Founder != "" {
			return fmt.Errorf("group %s has not elected its first leader yet", g.ID())
		}
	}
	return nil
}

// AwaitSpans returns once every key has exactly one owner. A node of the given era must not serve before.
func AwaitSpans(ctx context.Context, control fsm.Source, era int64) error {
	return await(ctx, control, func(v *fsm.View) bool {
		record, _ := fsm.TheCluster(v)
		return record.Era >= era && fsm.IndexRepairOf(v).Step != fsm.RepairSpans
	})
}

// AwaitChunks returns once the index has a row for each chunk of a readable map.
func AwaitChunks(ctx context.Context, control fsm.Source) error {
	return await(ctx, control, func(v *fsm.View) bool {
		return slices.Contains([]fsm.RepairStep{fsm.RepairMaps, fsm.RepairDone}, fsm.IndexRepairOf(v).Step)
	})
}

func await(ctx context.Context, control fsm.Source, reached func(*fsm.View) bool) error {
	for done := false; ; {
		changed := control.Changed(fsm.ClusterTable, fsm.IndexRepairs)
		if err := control.View(func(v *fsm.View) error { done = reached(v); return nil }); err != nil || done {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("the index is being repaired: %w", ctx.Err())
		}
	}
}
