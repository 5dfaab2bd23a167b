package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/gossip"
	"hive/internal/tick"
	"hive/internal/vfs"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/shard"
)

// emptyRoom returns how much the disks of a new node can hold, before the shard store runs. It returns 0 for a node that has shards, because
// only the store knows how much they take.
func (n *Node) emptyRoom() (holds int64) {
	specs := n.cfg.DiskSpecs(n.dir)
	if len(specs) == 0 {
		specs = []shard.DiskSpec{nodedir.Disk{}.Spec(n.dir)}
	}
	seen := map[uint64]bool{}
	for _, spec := range specs {
		names, err := vfs.OS{}.List(spec.Dir)
		if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "obj.") }) {
			return 0
		}
		dir := spec.Dir
		if err != nil { // the store makes its directory later
			dir = string(n.dir)
		}
		space, err := vfs.OS{}.Space(dir)
		if err == nil && !seen[space.ID] {
			seen[space.ID] = true
			holds += max(0, space.Free-vfs.Reserve(space))
		}
	}
	return holds
}

// tellRoom tells the other nodes how much this one can hold. It does so only when that has changed by a twentieth, or the disks have become
// full or no longer are.
func (n *Node) tellRoom(ctx context.Context, store *shard.Store) error {
	for {
		h := store.Health()
		free := max(0, h.Free-h.Reserve)
		holds := free + store.Used()
		self, ok := n.gossip.Member(n.cfg.Node)
		least := holds / 50
		if self.Meta.Holds > 0 && self.Meta.Disk == 0 {
			least *= 2 // a full node takes places again only when it has some room
		}
		if errors.Is(h.Refuses, shard.ErrDiskFull) || free < least {
			free = 0
		}
		differs := func(a, b int64) bool { return max(a, b)-min(a, b) > holds/20 }
		if known := self.Meta; ok && h.Total > 0 && (differs(known.Holds, holds) || differs(known.Disk, free) || (known.Disk == 0) != (free == 0)) {
			if err := n.announce(func(m *gossip.Meta) { m.Holds, m.Disk = holds, free }); err != nil && ctx.Err() == nil {
				n.log.Debug("the others do not know yet how much room there is here", "err", err)
			}
		}
		select {
		case <-tick.After(followEvery):
		case <-ctx.Done():
			return nil
		}
	}
}

// holds returns how many bytes of shards a node can hold, as it tells, or 0.
func (n *Node) holds(node fsm.NodeID) int64 {
	m, _ := n.gossip.Member(node)
	return m.Meta.Holds
}

// takesPlaces reports whether a node is alive and has room for further shards.
func (n *Node) takesPlaces(node fsm.NodeID) bool {
	m, ok := n.gossip.Member(node)
	return n.alive(node) && !(ok && m.Meta.Holds > 0 && m.Meta.Disk == 0)
}

func idsOf(nodes []shard.Node) (out []fsm.NodeID) {
	for _, n := range nodes {
		out = append(out, n.ID)
	}
	return out
}

// recordSizes records how much the nodes can hold when that has changed much. It reports whether it had to.
func (n *Node) recordSizes(ctx context.Context, members []shard.Node, wish fsm.Placing) (bool, error) {
	sizes := shard.Sizes(wish.Sizes, idsOf(members), n.holds)
	if slices.Equal(sizes, wish.Sizes) {
		return false, nil
	}
	err := n.changePlacing(ctx, func(p *fsm.Placing) { p.Sizes = sizes })
	if errors.Is(err, fsm.ErrNewer) { // until all nodes are upgraded, all count as equal
		return false, nil
	}
	return err == nil, err
}

// absentees knows since when members have been away, as far as this node has noticed. A restart forgets it, so that places are rather given
// away too late than too early.
type absentees struct{ since map[fsm.NodeID]time.Time }

// look returns the members that have been away for longer than the setting allows.
func (a *absentees) look(members []shard.Node, alive func(fsm.NodeID) bool, now time.Time, t *cluster.Tuning) (out []fsm.NodeID) {
	since := map[fsm.NodeID]time.Time{}
	patience, ever := t.Patience()
	for _, m := range members {
		if alive(m.ID) {
			continue
		}
		at, known := a.since[m.ID]
		if !known {
			at = now
		}
		since[m.ID] = at
		if ever && now.Sub(at) >= patience {
			out = append(out, m.ID)
		}
	}
	a.since = since
	return out
}

// noteReplaced records whose places a plan gives to others, so that these nodes get some again when they are back. It reports whether it had
// to.
func (n *Node) noteReplaced(ctx context.Context, table *shard.Table, plan *fsm.FillPartitions, wish fsm.Placing) (bool, error) {
	if plan == nil {
		return false, nil
	}
	var replaced []fsm.NodeID
	for _, f := range plan.Fills {
		for i, node := range table.Rows[f.Partition].Nodes {
			if f.Nodes[i] != node && !slices.Contains(wish.Replaced, node) && !slices.Contains(replaced, node) {
				replaced = append(replaced, node)
			}
		}
	}
	if len(replaced) == 0 {
		return false, nil
	}
	slices.Sort(replaced)
	n.log.Warn("nodes have been dead for long: others get their places for objects", "nodes", fmt.Sprint(replaced))
	err := n.changePlacing(ctx, func(p *fsm.Placing) { p.Replaced = append(p.Replaced, replaced...) })
	if errors.Is(err, fsm.ErrNewer) {
		n.log.Info("that waits until all nodes are upgraded", "cause", err)
		return true, nil
	}
	return true, err
}

// sizePatience is how long a new cluster waits until it knows how much its nodes can hold. Without that, all count as equal.
const sizePatience = 10 * time.Second

// knowsSizes reports whether every node that keeps objects has said how much it can hold.
func (n *Node) knowsSizes(v *fsm.View) bool {
	return !slices.ContainsFunc(objectNodes(v), func(m shard.Node) bool { return n.holds(m.ID) == 0 })
}
