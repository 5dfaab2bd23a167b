package shard

import (
	"testing"

	"hive/fsm"
)

func TestIndispensableNodes(t *testing.T) {
	for _, x := range []struct{ nodes, removed, reads, writes int }{
		{1, 0, 1, 1}, {2, 0, 0, 2}, {3, 0, 0, 0}, {3, 1, 2, 2}, {5, 0, 0, 0}, {5, 1, 0, 0}, {5, 2, 3, 0}, // two nodes can keep the hints of three
	} {
		profile, nodes := ProfileFor(x.nodes), []fsm.NodeID{"a", "b", "c", "d", "e"}[:x.nodes]
		table := Table{
			Partitioning: fsm.Partitioning{Count: 1, K: uint8(profile.K), M: uint8(profile.M)},
			Rows:         []fsm.Partition{{Nodes: nodes}}, nodes: nodes, here: map[fsm.NodeID]bool{},
		}
		for _, node := range nodes[x.removed:] {
			table.here[node] = true
		}
		if reads, writes := table.Indispensable(); len(reads) != x.reads || len(writes) != x.writes {
			t.Errorf("%+v: reads need %v, writes need %v", x, reads, writes)
		}
	}
}
