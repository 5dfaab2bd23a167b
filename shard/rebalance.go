package shard

import (
	"slices"

	"hive/fsm"
)

// maxMoves is how many partitions are moved at a time. A new node reads the whole index for each batch, but the space of a batch is free on
// the old node only when all of it is there.
const maxMoves = 128

// aims is how many aims moves have: see gain.
const aims = 3

// Spreading is what places are moved for.
type Spreading struct {
	Even    bool                  // the nodes shall have places in proportion to their weight
	Drained []fsm.NodeID          // these nodes shall have none
	Free    func(fsm.NodeID) bool // whether a node can take a place now
	To      []fsm.NodeID          // if there are any, only these get places
}

// PlanMoves moves places between living nodes: first those of drained nodes, then such that zones are apart, and at last such that the load is
// even. In another order, places would move twice. Each partition gets one new node at a time. PlanMoves returns nil while earlier
// moves are under way, which busy tells too, and when nothing is left to do.
func PlanMoves(t *Table, members []Node, want Spreading) (cmd *fsm.MovePartitions, busy bool) {
	for _, row := range t.Rows {
		if len(row.Old) > 0 {
			return nil, true
		}
	}
	m, loads := newMover(members, want), t.tiers()
	cmd = &fsm.MovePartitions{Epoch: t.Epoch}
	for aim := range aims {
		for part, row := range t.Rows {
			if len(cmd.Moves) == maxMoves {
				break
			}
			m.load = loads.of(t, part)
			if place, to := m.move(row.Nodes, aim); to != "" {
				nodes := slices.Clone(row.Nodes)
				m.change(nodes, place, to)
				cmd.Moves = append(cmd.Moves, fsm.PartitionMove{Partition: uint16(part), Nodes: nodes})
			}
		}
		if len(cmd.Moves) > 0 {
			return cmd, true
		}
	}
	return nil, false
}

// Forecast returns how many places will move until nothing is left to do, and how many each node has then.
func Forecast(t *Table, members []Node, want Spreading) (moves int, after map[fsm.NodeID]int) {
	then, moves := t.settled(members, want)
	return moves, then.Load()
}

// settled returns the table after all moves, and their number.
func (t *Table) settled(members []Node, want Spreading) (then *Table, moves int) {
	then = &Table{Partitioning: t.Partitioning, Rows: make([]fsm.Partition, len(t.Rows)), nodes: t.nodes, here: t.here}
	for i, row := range t.Rows {
		then.Rows[i].Nodes = row.Nodes
	}
	for {
		cmd, _ := PlanMoves(then, members, want)
		if cmd == nil {
			return then, moves
		}
		for _, x := range cmd.Moves {
			then.Rows[x.Partition].Nodes = x.Nodes
		}
		moves += len(cmd.Moves)
	}
}

// mover chooses moves one after the other, and counts the load that follows from them.
type mover struct {
	even    bool
	nodes   map[fsm.NodeID]Node
	drained map[fsm.NodeID]bool
	takers  []Node                 // nodes that can get places
	load    map[fsm.NodeID]float64 // in the tier of the present partition
}

func newMover(members []Node, want Spreading) *mover {
	m := &mover{even: want.Even, nodes: map[fsm.NodeID]Node{}, drained: map[fsm.NodeID]bool{}}
	for _, n := range want.Drained {
		m.drained[n] = true
	}
	for _, n := range members {
		if n.Weight <= 0 {
			n.Weight = 1
		}
		m.nodes[n.ID] = n
		if !m.drained[n.ID] && want.Free(n.ID) && (len(want.To) == 0 || slices.Contains(want.To, n.ID)) {
			m.takers = append(m.takers, n)
		}
	}
	return m
}

func (m *mover) change(nodes []fsm.NodeID, place int, to fsm.NodeID) {
	m.load[nodes[place]]--
	m.load[to]++
	nodes[place] = to
}

// move returns the best move in a partition for an aim, or "". The places of nodes that have left are PlanFill's.
func (m *mover) move(nodes []fsm.NodeID, aim int) (place int, to fsm.NodeID) {
	var most [aims]float64
	for i, from := range nodes {
		if _, member := m.nodes[from]; !member || !m.even && !m.drained[from] {
			continue
		}
		for _, taker := range m.takers {
			if slices.Contains(nodes, taker.ID) {
				continue
			}
			if gain := m.gain(nodes, i, taker); worth(gain) == aim && (to == "" || slices.Compare(gain[:], most[:]) > 0) {
				place, to, most = i, taker.ID, gain
			}
		}
	}
	return place, to
}

// worth returns for which aim a move is made, or -1 if it is not worth it. Each move for an aim makes a sum smaller that can only shrink so
// often, and none makes that of an earlier aim larger. So moving comes to an end.
func worth(gain [aims]float64) int {
	switch {
	case gain[0] > 0:
		return 0
	case gain[1] > 0:
		return 1
	case gain[1] == 0 && gain[2] > 0:
		return 2
	}
	return -1
}

// gain tells what a move does for each aim: a drained node loses a place, zones are farther apart, the load becomes more even.
func (m *mover) gain(nodes []fsm.NodeID, place int, to Node) (gain [aims]float64) {
	from := m.nodes[nodes[place]]
	if m.drained[from.ID] {
		gain[0] = 1
	}
	for i, n := range nodes {
		if i == place {
			continue
		}
		switch m.nodes[n].Zone {
		case from.Zone:
			gain[1]++
		case to.Zone:
			gain[1]--
		}
	}
	if from.Zone == to.Zone {
		gain[1] = 0
	}
	gain[2] = m.load[from.ID]/from.Weight - (m.load[to.ID]+1)/to.Weight
	return gain
}

// Load returns the number of places of each node.
func (t *Table) Load() map[fsm.NodeID]int {
	out := make(map[fsm.NodeID]int, len(t.nodes))
	for _, row := range t.Rows {
		for _, n := range row.Nodes {
			out[n]++
		}
	}
	return out
}
