package shard

import (
	"slices"

	"hive/fsm"
)

// PlanGrowth gives each partition the nodes that a profile needs, behind those that it has: see fsm.GrowPartitions. Zones are kept apart and
// the load even, as far as the present places allow. PlanMoves improves that later.
func PlanGrowth(t *Table, members []Node, to Profile, free func(fsm.NodeID) bool) (*fsm.GrowPartitions, error) {
	width := int(to.K) + int(to.M)
	m := newMover(members, Spreading{Free: free})
	m.load = t.tiers().of(t, 0)
	if width > maxShards || len(m.takers) < width {
		return nil, fsm.Errorf(fsm.ErrInvalid, "%v on %d nodes", to, len(m.takers))
	}
	cmd := &fsm.GrowPartitions{Epoch: t.Epoch, K: to.K, M: to.M, Rows: make([]uint16, 0, width*len(t.Rows))}
	index := map[fsm.NodeID]uint16{}
	for _, row := range t.Rows {
		nodes := slices.Clone(row.Nodes)
		for len(nodes) < width {
			to := m.next(nodes)
			if to == "" {
				return nil, fsm.Errorf(fsm.ErrConflict, "shard slots on unreachable nodes")
			}
			m.load[to]++
			nodes = append(nodes, to)
		}
		for _, n := range nodes {
			i, ok := index[n]
			if !ok {
				i = uint16(len(cmd.Nodes))
				index[n], cmd.Nodes = i, append(cmd.Nodes, n)
			}
			cmd.Rows = append(cmd.Rows, i)
		}
	}
	return cmd, nil
}

// Growth returns the profile that a number of nodes allows, and whether it has more shards than the present one.
func (t *Table) Growth(nodes int) (Profile, bool) {
	to := ProfileFor(nodes)
	return to, to.K >= t.K && to.M >= t.M && to != Profile{t.K, t.M}
}

// next returns the best node for a further place of a partition, or "": one in the zone with the fewest of its nodes, with the fewest places
// for its weight.
func (m *mover) next(nodes []fsm.NodeID) (best fsm.NodeID) {
	inZone := map[string]int{}
	for _, n := range nodes {
		inZone[m.nodes[n].Zone]++
	}
	var least [2]float64
	for _, n := range m.takers {
		if slices.Contains(nodes, n.ID) {
			continue
		}
		cost := [2]float64{float64(inZone[n.Zone]), (m.load[n.ID] + 1) / n.Weight}
		if best == "" || slices.Compare(cost[:], least[:]) < 0 {
			best, least = n.ID, cost
		}
	}
	return best
}

// grown returns a blob with the parity shards that it has by now.
func (s *Store) grown(ref Ref) Ref {
	if table, err := s.tables.get(); err == nil {
		ref.M = table.Parity(ref.K, ref.M)
	}
	return ref
}
