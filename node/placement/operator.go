package placement

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/operator"
	"hive/shard"
)

// Trouble returns the reason if the disk accepts no writes.
func (s *Shards) Trouble() error {
	if store := s.cfg.Store.Load(); store != nil {
		return store.Trouble()
	}
	return nil
}

// Places counts the shard slots.
func (s *Shards) Places() *admin.Places {
	store := s.cfg.Store.Load()
	if store == nil {
		return nil
	}
	table, err := store.Table()
	if err != nil {
		return nil // the table does not exist yet
	}
	out := &admin.Places{Each: table.NodesNeeded(), DataShards: int(table.K), ParityShards: int(table.M)}
	out.All, out.Vacant, out.Filling = table.Places()
	out.NeededForReads, out.NeededForWrites = table.Indispensable()
	out.Lost = table.LostWithout(func(fsm.NodeID) bool { return false })
	if err := s.cfg.Control.View(func(v *fsm.View) error { out.Growth = growthOf(table, v); return nil }); err != nil {
		return nil // the state is closed
	}
	return out
}

// Growth plans with the nodes that are alive.
func (s *Shards) Growth(v *fsm.View) (fsm.Command, error) {
	table, err := shard.LoadTable(v)
	if err != nil {
		return nil, err
	}
	members := objectNodes(v)
	to, ok := table.Growth(len(members))
	if !ok {
		return nil, nil
	}
	plan, err := shard.PlanGrowth(table, members, to, s.cfg.Gossip.Alive)
	if err != nil {
		return nil, fmt.Errorf("all nodes must be alive: %w", err)
	}
	return plan, nil
}

// Cold plans with the nodes that are to keep objects. All of them have to be alive.
func (s *Shards) Cold(v *fsm.View) (fsm.Command, error) {
	table, err := shard.LoadTable(v)
	if err != nil {
		return nil, err
	}
	members := undrainedNodes(v)
	to, ok := table.ColdProfile(members)
	_, grows := table.Growth(len(members))
	switch {
	case table.Cold != nil:
		return nil, errors.New("the cluster already has cold shard slots")
	case grows:
		return nil, errors.New("apply the full erasure coding profile first: run `hive placement grow`")
	case !ok:
		return nil, errors.New("cold shard slots require 8 object storage nodes, or 9 in three zones, with zones of similar size: add nodes first")
	}
	for _, m := range members {
		if !s.cfg.Gossip.Alive(m.ID) {
			return nil, fmt.Errorf("all nodes must be alive, but %s is not", m.ID)
		}
	}
	return shard.PlanCold(table, members, to)
}

// Damage returns the store's counters and does not read the disk.
func (s *Shards) Damage() (rotten, unsafe int) {
	store := s.cfg.Store.Load()
	if store == nil {
		return 0, 0
	}
	h := store.Health()
	return len(store.Damage()) + h.Rotten, int(h.Repair.Failed)
}

// HeldBy reads the partition table from the state, so the store need not run.
func (s *Shards) HeldBy(node fsm.NodeID) (out operator.Holdings, err error) {
	err = s.cfg.Control.View(func(v *fsm.View) error {
		table, err := shard.LoadTable(v)
		if errors.Is(err, shard.ErrNoTable) {
			return nil
		}
		if err == nil {
			out.Partitions, out.Needed = table.HeldBy(node)
			out.Of = table.All()
			for _, row := range table.Rows {
				if slices.Contains(row.Old, node) && !slices.Contains(row.Nodes, node) {
					out.Giving++
				}
			}
		}
		return err
	})
	return out, err
}

// Placement reads the partition table from the state. Bytes is extrapolated from this node's slots.
func (s *Shards) Placement(v *fsm.View, desired fsm.Placing) (out admin.Placement, err error) {
	table, err := shard.LoadTable(v)
	if err != nil {
		return out, err
	}
	members := objectNodes(v)
	moves, after := shard.Forecast(table, members, shard.Spreading{
		Even: desired.Spread, Drained: desired.Drained, Free: s.acceptsSlots,
	})
	load, replaced := table.Load(), fsm.PlacingOf(v).Replaced
	out.Growth = growthOf(table, v)
	if table.Cold != nil {
		out.Cold = shard.Profile(*table.Cold).String()
	} else if to, ok := table.ColdProfile(undrainedNodes(v)); ok {
		out.ColdGrowth = to.String()
	}
	out.Profile, out.Moves, out.Nodes = shard.Profile{K: table.K, M: table.M}.String(), moves, []admin.PlacementNode{}
	for _, row := range table.Rows {
		if len(row.Old) > 0 {
			out.Moving++
		}
	}
	for _, m := range members {
		x := admin.PlacementNode{
			Node: m.ID, Zone: m.Zone, Places: load[m.ID], After: after[m.ID],
			Without: slices.Contains(desired.Drained, m.ID),
		}
		if seen, ok := s.cfg.Gossip.Member(m.ID); ok && seen.Meta.Holds > 0 {
			x.Holds, x.Free = seen.Meta.Holds, seen.Meta.Disk
		}
		x.Replaced = slices.Contains(replaced, m.ID)
		out.Nodes = append(out.Nodes, x)
	}
	if store, own := s.cfg.Store.Load(), load[s.cfg.Node]; store != nil && own > 0 {
		out.Bytes = store.Used() / int64(own) * int64(moves)
	}
	return out, nil
}

// Scrub verifies the node's shards.
func (s *Shards) Scrub(ctx context.Context) (admin.Scrub, error) {
	store, err := s.cfg.Store.Wait(ctx)
	if err != nil {
		return admin.Scrub{}, err
	}
	r, err := store.Scrub(ctx)
	return admin.Scrub{
		Records: r.Records, Bytes: r.Bytes, Rotten: r.Rotten, Missing: r.Missing, Mended: r.Mended, Failed: r.Failed,
		Orphans: r.Orphans,
	}, err
}

// growthOf returns the profile that a cluster could have by now, or "".
func growthOf(table *shard.Table, v *fsm.View) string {
	if to, ok := table.Growth(len(objectNodes(v))); ok {
		return to.String()
	}
	return ""
}

// undrainedNodes is objectNodes without those that are to keep no objects.
func undrainedNodes(v *fsm.View) []shard.Node {
	drained := fsm.PlacingOf(v).Drained
	return slices.DeleteFunc(objectNodes(v), func(m shard.Node) bool { return slices.Contains(drained, m.ID) })
}
