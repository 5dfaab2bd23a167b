package shard

import (
	"maps"
	"slices"

	"hive/fsm"
)

// Indispensable returns the nodes whose failure alone would stop reads or writes in some partition, if all other members
// are up.
func (t *Table) Indispensable() (reads, writes []fsm.NodeID) {
	forWrites := map[fsm.NodeID]bool{}
	for _, row := range t.Rows[:t.Count] { // clients do not write to cold partitions
		for _, failed := range row.Nodes {
			var live []int
			for shard, node := range row.Nodes {
				if node != failed && t.here[node] {
					live = append(live, shard)
				}
			}
			if t.here[failed] && !forWrites[failed] && keepers(int(t.K), len(row.Nodes), live) == nil {
				forWrites[failed] = true
			}
		}
	}
	for _, node := range t.nodes {
		if _, needed := t.HeldBy(node); needed > 0 && t.here[node] {
			reads = append(reads, node)
		}
	}
	slices.Sort(reads)
	return reads, slices.Sorted(maps.Keys(forWrites))
}
