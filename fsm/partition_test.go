package fsm_test

import (
	"errors"
	"slices"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func install(t *testing.T, g *fsmtest.Group) {
	t.Helper()
	cmd := &fsm.InstallPartitions{K: 2, M: 1, Nodes: []fsm.NodeID{"n-a", "n-b", "n-c"}, Rows: []uint16{0, 1, 2, 2, 1, 0}}
	if err := g.Propose(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
}

func partition(t *testing.T, g *fsmtest.Group, n uint16) (p fsm.Partition, table fsm.Partitioning) {
	t.Helper()
	err := g.View(func(v *fsm.View) error {
		var ok, ok2 bool
		p, ok = fsm.PartitionOf(v, n)
		table, ok2 = fsm.PartitioningOf(v)
		if !ok || !ok2 {
			t.Fatalf("partition %d: %v %v", n, ok, ok2)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return p, table
}

func TestPartitionTableIsInstalledOnce(t *testing.T) {
	g := fsmtest.New(t, fsm.Control)
	install(t, g)
	p, table := partition(t, g, 1)
	if !slices.Equal(p.Nodes, []fsm.NodeID{"n-c", "n-b", "n-a"}) || table.Count != 2 || table.Epoch != 1 {
		t.Fatalf("%+v %+v", p, table)
	}
	err := g.Propose(t.Context(), &fsm.InstallPartitions{K: 1, Nodes: []fsm.NodeID{"n-a"}, Rows: []uint16{0}})
	if !errors.Is(err, fsm.ErrExists) {
		t.Fatalf("second install: %v", err)
	}
}

func TestMalformedPartitionTablesAreRefused(t *testing.T) {
	g := fsmtest.New(t, fsm.Control)
	ab := []fsm.NodeID{"n-a", "n-b"}
	for name, cmd := range map[string]*fsm.InstallPartitions{
		"no shards":          {Nodes: ab, Rows: []uint16{0, 1}},
		"no rows":            {K: 1, Nodes: ab},
		"ragged":             {K: 2, Nodes: ab, Rows: []uint16{0, 1, 0}},
		"three partitions":   {K: 1, Nodes: ab, Rows: []uint16{0, 1, 0}},
		"unknown node":       {K: 1, Nodes: ab, Rows: []uint16{2}},
		"one node for a row": {K: 2, Nodes: ab, Rows: []uint16{1, 1}},
	} {
		if err := g.Propose(t.Context(), cmd); !errors.Is(err, fsm.ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestMovedPartitionRemembersOldNodesUntilSettled(t *testing.T) {
	g := fsmtest.New(t, fsm.Control)
	install(t, g)
	to := []fsm.NodeID{"n-d", "n-b", "n-a"}
	move := &fsm.MovePartitions{Epoch: 1, Moves: []fsm.PartitionMove{{Partition: 1, Nodes: to}}}
	if err := g.Propose(t.Context(), move); err != nil {
		t.Fatal(err)
	}
	if err := g.Propose(t.Context(), move); !errors.Is(err, fsm.ErrConflict) {
		t.Fatalf("the same plan twice: %v", err)
	}
	p, table := partition(t, g, 1)
	if !slices.Equal(p.Nodes, to) || !slices.Equal(p.Old, []fsm.NodeID{"n-c", "n-b", "n-a"}) || table.Epoch != 2 || p.Epoch != 2 {
		t.Fatalf("%+v %+v", p, table)
	}
	stale := &fsm.SettlePartitions{Settled: []fsm.SettledPartition{{Partition: 1, Epoch: 1}}}
	if err := g.Propose(t.Context(), stale); !errors.Is(err, fsm.ErrConflict) {
		t.Fatalf("stale settle: %v", err)
	}
	if err := g.Propose(t.Context(), &fsm.SettlePartitions{Settled: []fsm.SettledPartition{{Partition: 1, Epoch: 2}}}); err != nil {
		t.Fatal(err)
	}
	if p, table = partition(t, g, 1); len(p.Old) != 0 || table.Epoch != 3 {
		t.Fatalf("%+v %+v", p, table)
	}
}

func TestAFilledPlaceIsKnownToLackItsShardsUntilSettled(t *testing.T) {
	g := fsmtest.New(t, fsm.Control)
	install(t, g)
	nodes, have := []fsm.NodeID{"n-d", "n-b", "n-a"}, []fsm.NodeID{"n-b", "n-a"}
	fill := &fsm.FillPartitions{Epoch: 1, Fills: []fsm.PartitionFill{{Partition: 1, Nodes: nodes, Have: have}}}
	if err := g.Propose(t.Context(), fill); err != nil {
		t.Fatal(err)
	}
	if err := g.Propose(t.Context(), fill); !errors.Is(err, fsm.ErrConflict) {
		t.Fatalf("the same plan twice: %v", err)
	}
	p, table := partition(t, g, 1)
	if !slices.Equal(p.Nodes, nodes) || !slices.Equal(p.Old, have) || table.Epoch != 2 || p.Epoch != 2 {
		t.Fatalf("%+v %+v", p, table)
	}
	fill.Epoch, fill.Fills[0].Nodes = 2, []fsm.NodeID{"n-d", "n-d", "n-a"}
	if err := g.Propose(t.Context(), fill); !errors.Is(err, fsm.ErrInvalid) {
		t.Fatalf("one node twice: %v", err)
	}
}

func TestAGrownPartitionIsSettledWhenAllNewNodesHaveTheirShards(t *testing.T) {
	g := fsmtest.New(t, fsm.Control)
	if err := g.Propose(t.Context(), &fsm.InstallPartitions{K: 1, Nodes: []fsm.NodeID{"n-a"}, Rows: []uint16{0, 0}}); err != nil {
		t.Fatal(err)
	}
	nodes := []fsm.NodeID{"n-a", "n-b", "n-c"}
	for name, x := range map[string]struct {
		cmd  fsm.GrowPartitions
		want error
	}{
		"stale":              {fsm.GrowPartitions{Epoch: 9, K: 2, M: 1, Nodes: nodes, Rows: []uint16{0, 1, 2, 0, 1, 2}}, fsm.ErrConflict},
		"no wider":           {fsm.GrowPartitions{Epoch: 1, K: 1, Nodes: nodes, Rows: []uint16{0, 0}}, fsm.ErrInvalid},
		"one partition":      {fsm.GrowPartitions{Epoch: 1, K: 2, M: 1, Nodes: nodes, Rows: []uint16{0, 1, 2}}, fsm.ErrInvalid},
		"another first node": {fsm.GrowPartitions{Epoch: 1, K: 2, M: 1, Nodes: nodes, Rows: []uint16{0, 1, 2, 1, 0, 2}}, fsm.ErrInvalid},
		"unknown node":       {fsm.GrowPartitions{Epoch: 1, K: 2, M: 1, Nodes: nodes, Rows: []uint16{0, 1, 2, 0, 1, 3}}, fsm.ErrInvalid},
		"one node twice":     {fsm.GrowPartitions{Epoch: 1, K: 2, M: 1, Nodes: nodes, Rows: []uint16{0, 1, 2, 0, 1, 1}}, fsm.ErrInvalid},
	} {
		if err := g.Propose(t.Context(), &x.cmd); !errors.Is(err, x.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := g.Propose(t.Context(), &fsm.GrowPartitions{Epoch: 1, K: 2, M: 1, Nodes: nodes, Rows: []uint16{0, 1, 2, 0, 2, 1}}); err != nil {
		t.Fatal(err)
	}
	p, table := partition(t, g, 1)
	if !slices.Equal(p.Nodes, []fsm.NodeID{"n-a", "n-c", "n-b"}) || !slices.Equal(p.Old, nodes[:1]) || table.K != 2 || table.Parity(1, 0) != 1 || len(table.Former) != 1 {
		t.Fatalf("%+v %+v", p, table)
	}
	for i, node := range []fsm.NodeID{"n-b", "n-c"} {
		if err := g.Propose(t.Context(), &fsm.SettlePartitions{Settled: []fsm.SettledPartition{{Partition: 1, Epoch: 2}}, Node: node}); err != nil {
			t.Fatal(err)
		}
		if p, _ = partition(t, g, 1); (len(p.Old) == 0) != (i == 1) {
			t.Errorf("after %s: %+v", node, p)
		}
	}
}

func TestColdPartitionsAreWiderAndAddedOnce(t *testing.T) {
	g := fsmtest.New(t, fsm.Control)
	nodes := []fsm.NodeID{"n-a", "n-b", "n-c"}
	propose := func(name string, cmd fsm.Command, want error) {
		t.Helper()
		if err := g.Propose(t.Context(), cmd); !errors.Is(err, want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	cold := func(epoch uint64, k, m uint8, rows ...uint16) fsm.Command {
		return &fsm.AddColdPartitions{Epoch: epoch, K: k, M: m, Nodes: nodes, Rows: rows}
	}
	move := func(partition uint16, to ...fsm.NodeID) fsm.Command {
		return &fsm.MovePartitions{Epoch: 2, Moves: []fsm.PartitionMove{{Partition: partition, Nodes: to}}}
	}
	propose("the first table", &fsm.InstallPartitions{K: 1, M: 1, Nodes: nodes, Rows: []uint16{0, 1, 1, 2}}, nil)
	propose("stale", cold(9, 2, 1, 0, 1, 2, 0, 1, 2), fsm.ErrConflict)
	propose("no more data shards", cold(1, 1, 2, 0, 1, 2, 0, 1, 2), fsm.ErrInvalid)
	propose("less parity", cold(1, 3, 0, 0, 1, 2, 0, 1, 2), fsm.ErrInvalid)
	propose("one partition", cold(1, 2, 1, 0, 1, 2), fsm.ErrInvalid)
	propose("unknown node", cold(1, 2, 1, 0, 1, 2, 0, 1, 3), fsm.ErrInvalid)
	propose("one node twice", cold(1, 2, 1, 0, 1, 2, 0, 1, 1), fsm.ErrInvalid)
	propose("good", cold(1, 2, 1, 0, 1, 2, 2, 0, 1), nil)
	propose("again", cold(2, 2, 1, 0, 1, 2, 2, 0, 1), fsm.ErrExists)
	if p, table := partition(t, g, 3); !slices.Equal(p.Nodes, []fsm.NodeID{"n-c", "n-a", "n-b"}) || table.All() != 4 || table.NodesNeeded() != 3 {
		t.Errorf("%+v %+v", p, table)
	}
	propose("an ordinary partition with the cold width", move(1, nodes...), fsm.ErrInvalid)
	propose("a cold partition with the ordinary width", move(2, nodes[:2]...), fsm.ErrInvalid)
	propose("behind the cold partitions", move(4, nodes...), fsm.ErrInvalid)
	propose("a cold partition", move(2, "n-a", "n-b", "n-d"), nil)
}
