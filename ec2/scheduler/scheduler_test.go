package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hive/fsm"
)

func host(id, zone string, vcpus int, memory int64) Node {
	return Node{ID: fsm.NodeID(id), Zone: zone, Caps: []string{CapEC2, CapEBS}, Alive: true, VCPUs: vcpus, MemoryMiB: memory}
}

func TestPlacementGoesWhereMostMemoryIsFree(t *testing.T) {
	dead, other := host("n-dead", "a", 64, 1<<20), host("n-other", "a", 64, 1<<20)
	dead.Alive, other.Caps = false, []string{"s3"}
	arm := host("n-arm", "a", 8, 1<<15)
	arm.Archs = []string{"arm64"}
	nodes := []Node{dead, other, arm, host("n-1", "a", 4, 4096), host("n-2", "a", 4, 8192), host("n-3", "b", 4, 16384)}
	used := map[fsm.NodeID]fsm.NodeUse{"n-3": {VCPUs: 1, Memory: 1024}}
	for _, x := range []struct {
		name string
		want Request
		n    int
		on   []fsm.NodeID
	}{
		{"the roomiest first", Request{VCPUs: 1, Memory: 1024, Arch: "x86_64", Zones: []string{"a", "b"}}, 1, []fsm.NodeID{"n-3"}},
		{"the zone is honoured", Request{VCPUs: 1, Memory: 1024, Arch: "x86_64", Zones: []string{"a"}}, 1, []fsm.NodeID{"n-2"}},
		{"spreading, until all is given", Request{VCPUs: 2, Memory: 4096, Arch: "x86_64", Zones: []string{"a"}}, 9, []fsm.NodeID{"n-2", "n-1", "n-2"}},
		{"as many vCPUs as there are", Request{VCPUs: 4, Memory: 512, Arch: "x86_64", Zones: []string{"b"}}, 1, nil},
		{"the architecture", Request{VCPUs: 1, Memory: 512, Arch: "arm64", Zones: []string{"a", "b"}}, 1, []fsm.NodeID{"n-arm"}},
		{"no such zone", Request{VCPUs: 1, Memory: 512, Arch: "x86_64", Zones: []string{"c"}}, 1, nil},
	} {
		var got []fsm.NodeID
		for _, n := range Place(nodes, func(id fsm.NodeID) fsm.NodeUse { return used[id] }, x.want, x.n) {
			got = append(got, n.ID)
		}
		if !slices.Equal(got, x.on) {
			t.Errorf("%s: %v, want %v", x.name, got, x.on)
		}
	}
}

func TestCopiesOfALogLieOnItsNodeAndSpread(t *testing.T) {
	var nodes []Node
	for i := range 6 {
		nodes = append(nodes, host(fmt.Sprintf("n-%d", i), "a", 1, 1))
	}
	nodes[5].Alive, nodes[4].Caps = false, []string{CapEC2}
	count := map[fsm.NodeID]int{}
	for i := range 300 {
		got, _ := PlaceReplicas(ReplicaHosts(nodes), fsm.VolumeID(fmt.Sprintf("vol-%d", i)), "n-1", 3)
		if len(got) != 3 || got[0] != "n-1" || slices.Contains(got, "n-4") || slices.Contains(got, "n-5") {
			t.Fatalf("copies on %v", got)
		}
		count[got[1]]++
		count[got[2]]++
	}
	for _, id := range []fsm.NodeID{"n-0", "n-2", "n-3"} {
		if count[id] < 140 || count[id] > 260 {
			t.Errorf("%s has %d of 600 copies", id, count[id])
		}
	}
	if got, alive := PlaceReplicas(ReplicaHosts(nodes), "vol-x", "n-1", 5); len(got) != 5 || alive != 4 || got[4] != "n-5" {
		t.Errorf("a dead node is the last choice: %v", got)
	}
}

func TestTheInstancesOfOneRequestAreInOneZone(t *testing.T) {
	nodes := []Node{
		{ID: "a1", Zone: "a", Caps: []string{CapEC2}, Alive: true, VCPUs: 8, MemoryMiB: 4096},
		{ID: "b1", Zone: "b", Caps: []string{CapEC2}, Alive: true, VCPUs: 8, MemoryMiB: 3072},
		{ID: "b2", Zone: "b", Caps: []string{CapEC2}, Alive: true, VCPUs: 8, MemoryMiB: 3072},
	}
	want := Request{VCPUs: 1, Memory: 1024, Arch: "x86_64", Zones: []string{"a", "b"}}
	for n, zone := range map[int]string{1: "a", 4: "a", 5: "b", 9: "b"} {
		chosen := PlaceInOneZone(nodes, func(fsm.NodeID) fsm.NodeUse { return fsm.NodeUse{} }, want, n)
		if len(chosen) != min(n, 6) {
			t.Errorf("%d of %d instances have a place", len(chosen), n)
		}
		for _, node := range chosen {
			if node.Zone != zone {
				t.Errorf("%d instances: one in zone %s, want all in %s", n, node.Zone, zone)
			}
		}
	}
}

func TestAPlacementGroupDecidesOnNodes(t *testing.T) {
	nodes := []Node{host("n-1", "a", 8, 4096), host("n-2", "a", 8, 8192), host("n-3", "a", 8, 6144)}
	group := func(strategy string, on map[fsm.NodeID]occupancy) Group {
		return Group{PlacementGroup: fsm.PlacementGroup{ID: "pg-1", Strategy: strategy, Partitions: 3}, on: on}
	}
	second := group(fsm.PlacePartition, map[fsm.NodeID]occupancy{"n-2": {partition: 1, count: 1}})
	second.partition = 2
	for _, x := range []struct {
		name string
		with Group
		n    int
		want string // node and partition of each
	}{
		{"no group", Group{}, 4, "n-2/0 n-3/0 n-2/0 n-1/0"},
		{"spread: a node for each", group(fsm.PlaceSpread, nil), 4, "n-2/0 n-3/0 n-1/0"},
		{"spread: not where one is", group(fsm.PlaceSpread, map[fsm.NodeID]occupancy{"n-2": {count: 1}}), 4, "n-3/0 n-1/0"},
		{"cluster: the largest node alone", group(fsm.PlaceCluster, nil), 4, "n-2/0 n-2/0 n-2/0 n-2/0"},
		{"cluster: where one is already", group(fsm.PlaceCluster, map[fsm.NodeID]occupancy{"n-1": {count: 1}}), 3, "n-1/0 n-1/0 n-2/0"},
		{"partitions take turns", group(fsm.PlacePartition, nil), 5, "n-2/1 n-3/2 n-1/3 n-2/1 n-3/2"},
		{"a partition fills its nodes before it takes another", second, 4, "n-3/2 n-3/2 n-3/2 n-1/2"},
	} {
		if x.with.ID != "" && x.with.on == nil {
			x.with.on = map[fsm.NodeID]occupancy{}
		}
		var got []string
		for _, s := range Place(nodes, func(fsm.NodeID) fsm.NodeUse { return fsm.NodeUse{} }, Request{VCPUs: 1, Memory: 2048, Arch: "x86_64", Zones: []string{"a"}, Group: x.with}, x.n) {
			got = append(got, string(s.ID)+"/"+string(rune('0'+s.Partition)))
		}
		if strings.Join(got, " ") != x.want {
			t.Errorf("%s: %v, want %s", x.name, got, x.want)
		}
	}
}

func TestPlacementPrefersKVM(t *testing.T) {
	kvm, tcg, arm, waiting := host("kvm", "a", 1, 1), host("tcg", "a", 1, 3), host("arm", "a", 1, 2), host("waiting", "a", 9, 9)
	kvm.KVM, kvm.NoNesting, waiting.Unready = true, true, "is waiting for KVM"
	arm.KVM, arm.Archs = true, []string{"arm64", "x86_64"}
	for order, want := range map[string]Request{"kvm tcg arm": {}, "tcg arm kvm": {emulated: true}, "tcg arm": {nested: true}} {
		want.VCPUs, want.Memory, want.Arch, want.Zones = 1, 1, "x86_64", []string{"a"}
		var got []string
		for _, p := range Place([]Node{waiting, arm, tcg, kvm}, func(fsm.NodeID) fsm.NodeUse { return fsm.NodeUse{} }, want, 4) {
			got = append(got, string(p.ID))
		}
		if strings.Join(got, " ") != order {
			t.Errorf("got %v, want %s", got, order)
		}
	}
}
