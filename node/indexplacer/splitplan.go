package indexplacer

import (
	"cmp"
	"slices"

	"hive/fsm"
	"hive/index"
	"hive/node/cluster"
)

const (
	// spreadKeys is the size above which a group is split to give idle nodes a share.
	spreadKeys = 100_000
	maxSplits  = 4 // at once
)

// splitAbove returns the number of keys above which a group should be split, or 0 if none should.
func (l layout) splitAbove() int {
	storage := 0
	for _, n := range l.nodes {
		storage += one(n.storage && n.votes)
	}
	switch {
	case storage <= l.replicas || len(l.nodes) <= cluster.MaxVoters && !l.anyPlaced():
		return l.splitKeys
	case len(l.groups)*l.replicas < storage:
		return min(l.limit(), spreadKeys)
	}
	return l.limit()
}

func (l layout) anyPlaced() bool {
	return slices.ContainsFunc(l.groups, func(g group) bool { return len(g.Nodes) > 0 })
}

func (l layout) limit() int { return cmp.Or(l.splitKeys, cluster.DefaultIndexSplitKeys) }

// splitting returns the groups that give or get keys.
func (l layout) splitting() map[fsm.GroupID]bool { return index.Changing(l.entries()) }

// lacksRoom returns a group that has outgrown the limit and for whose other half no nodes are found, or nil.
func (l layout) lacksRoom() *group {
	if source, _, ok := planSplit(l); !ok && source.keys > l.limit() {
		if _, room := newGroupNodes(l); !room {
			return &source
		}
	}
	return nil
}

// planSplit returns the group that should be split next, and the nodes of the new group.
func planSplit(l layout) (source group, nodes []fsm.NodeID, ok bool) {
	above, busy := l.splitAbove(), l.splitting()
	for _, g := range l.groups {
		if g.changeable() && !g.moving() && !busy[g.ID()] && g.keys > source.keys {
			source = g
		}
	}
	if above == 0 || source.keys <= above || len(busy) >= 2*maxSplits {
		return source, nil, false
	}
	nodes, ok = newGroupNodes(l)
	return source, nodes, ok
}

// newGroupNodes returns the nodes for a new group, its leader first, or false if too few are alive and have room.
func newGroupNodes(l layout) ([]fsm.NodeID, bool) {
	p, storage := newPlanner(l), 0
	for _, n := range l.nodes {
		storage += one(n.storage && n.votes)
	}
	nodes := p.filled(&group{}, nil, func(n node) bool { return p.hasRoom(n) && (n.storage || storage < p.replicas) })
	slices.SortStableFunc(nodes, func(a, b fsm.NodeID) int { return p.leaders[a] - p.leaders[b] })
	return nodes, len(nodes) == p.replicas
}
