package shard

import (
	"slices"

	"hive/fsm"
)

// LostWithout counts the partitions with blobs that have too few shards once some nodes are gone.
func (t *Table) LostWithout(gone func(fsm.NodeID) bool) (partitions int) {
	for part, row := range t.Rows {
		if slices.ContainsFunc(t.Encodings(part), func(e fsm.Encoding) bool { return t.lost(row, e, gone) }) {
			partitions++
		}
	}
	return partitions
}

// lost reports whether neither the nodes of a partition nor those that it is being moved from keep enough shards.
func (t *Table) lost(row fsm.Partition, e fsm.Encoding, gone func(fsm.NodeID) bool) bool {
	enough := func(nodes []fsm.NodeID, absent []fsm.NodeID) bool {
		left := 0
		for _, n := range nodes[:min(len(nodes), int(e.K)+int(t.Parity(e.K, e.M)))] {
			if t.here[n] && !gone(n) && !slices.Contains(absent, n) {
				left++
			}
		}
		return left >= int(e.K)
	}
	return !enough(row.Nodes, newcomers(row)) && !enough(row.Old, nil)
}
