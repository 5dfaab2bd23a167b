package indexhost

import (
	"maps"
	"slices"

	"hive/fsm"
	"hive/index"
	"hive/node/cluster"
)

// Placed reports whether the cluster keeps its index groups on chosen nodes, or is about to. Otherwise every member has
// a replica of each.
func Placed(v *fsm.View) bool {
	for _, g := range fsm.IndexGroups.Scan(v, "") {
		if len(g.Nodes) > 0 {
			return true
		}
	}
	return fsm.LevelReached(v, index.SplitLevel) && len(cluster.MemberIDs(v)) > cluster.MaxVoters
}

// directory is what the control group says about the index groups.
type directory struct {
	groups  map[fsm.GroupID]fsm.IndexGroup
	members map[fsm.NodeID]fsm.Member
	placed  bool
	era     int64
	retired []fsm.GroupID
}

var directoryTables = []fsm.AnyTable{fsm.IndexGroups, fsm.Members, fsm.ClusterTable}

func (h *Host) directory() (directory, error) {
	return h.kept.Get(h.cfg.Control, func(v *fsm.View) (directory, error) {
		c, _ := fsm.TheCluster(v)
		d := directory{map[fsm.GroupID]fsm.IndexGroup{}, map[fsm.NodeID]fsm.Member{}, Placed(v), c.Era, nil}
		d.retired = fsm.KeysOf(v, fsm.RetiredGroups)
		for _, g := range fsm.IndexDirectoryOf(v, h.cfg.Router.Keyspaces()) {
			d.groups[g.ID()] = g
		}
		for id, m := range fsm.Members.Scan(v, "") {
			d.members[id] = m
		}
		h.last.Store(&d)
		return d, nil
	}, directoryTables...)
}

func (h *Host) directoryChanged() <-chan struct{} { return h.cfg.Control.Changed(directoryTables...) }

// Everywhere reports whether every member has a replica of each index group, as far as this node knows.
func (h *Host) Everywhere() bool {
	d, err := h.directory()
	return err == nil && !d.placed
}

// LastDirectory returns the index groups as the Host last read them, if it has. It never waits for the disk.
func (h *Host) LastDirectory() ([]fsm.IndexGroup, bool) {
	d := h.last.Load()
	if d == nil {
		return nil, false
	}
	return slices.SortedFunc(maps.Values(d.groups), func(a, b fsm.IndexGroup) int { return a.Number - b.Number }), true
}

// LastPlaced returns Placed as the Host last read it. It never waits for the disk.
func (h *Host) LastPlaced() bool {
	d := h.last.Load()
	return d != nil && d.placed
}

// departs reports whether a node has left the cluster or its Raft groups. It cannot follow the directory then.
func (d directory) departs(node fsm.NodeID) bool {
	m, ok := d.members[node]
	return !ok || m.Suffrage == fsm.SuffrageNone
}

// assigns reports whether a node is to have a replica of g.
func (d directory) assigns(g fsm.IndexGroup, node fsm.NodeID) bool {
	return !d.placed || slices.Contains(g.Nodes, node) && !d.departs(node)
}

// lists reports whether a node may have a replica of g.
func lists(g fsm.IndexGroup, node fsm.NodeID) bool {
	return len(g.Nodes) == 0 || slices.Contains(g.Nodes, node) || slices.Contains(g.Leaving, node)
}
