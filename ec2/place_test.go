package ec2

import (
	"fmt"
	"slices"
	"testing"

	"hive/fsm"
)

func host(id, zone string, vcpus int, memory int64) NodeInfo {
	return NodeInfo{ID: fsm.NodeID(id), Zone: zone, Caps: []string{CapEC2, CapEBS}, Alive: true, VCPUs: vcpus, MemoryMiB: memory}
}

func TestPlacementGoesWhereMostMemoryIsFree(t *testing.T) {
	dead, other := host("n-dead", "a", 64, 1<<20), host("n-other", "a", 64, 1<<20)
	dead.Alive, other.Caps = false, []string{"s3"}
	arm := host("n-arm", "a", 8, 1<<15)
	arm.Archs = []string{archARM}
	nodes := []NodeInfo{dead, other, arm, host("n-1", "a", 4, 4096), host("n-2", "a", 4, 8192), host("n-3", "b", 4, 16384)}
	used := map[fsm.NodeID]fsm.NodeUse{"n-3": {VCPUs: 1, Memory: 1024}}
	for _, x := range []struct {
		name string
		want demand
		n    int
		on   []fsm.NodeID
	}{
		{"the roomiest first", demand{vcpus: 1, memory: 1024, arch: archX86, zones: []string{"a", "b"}}, 1, []fsm.NodeID{"n-3"}},
		{"the zone is honoured", demand{vcpus: 1, memory: 1024, arch: archX86, zones: []string{"a"}}, 1, []fsm.NodeID{"n-2"}},
		{"spreading, until all is given", demand{vcpus: 2, memory: 4096, arch: archX86, zones: []string{"a"}}, 9, []fsm.NodeID{"n-2", "n-1", "n-2"}},
		{"as many vCPUs as there are", demand{vcpus: 4, memory: 512, arch: archX86, zones: []string{"b"}}, 1, nil},
		{"the architecture", demand{vcpus: 1, memory: 512, arch: archARM, zones: []string{"a", "b"}}, 1, []fsm.NodeID{"n-arm"}},
		{"no such zone", demand{vcpus: 1, memory: 512, arch: archX86, zones: []string{"c"}}, 1, nil},
	} {
		var got []fsm.NodeID
		for _, n := range place(nodes, func(id fsm.NodeID) fsm.NodeUse { return used[id] }, x.want, x.n) {
			got = append(got, n.ID)
		}
		if !slices.Equal(got, x.on) {
			t.Errorf("%s: %v, want %v", x.name, got, x.on)
		}
	}
}

func TestCopiesOfALogLieOnItsNodeAndSpread(t *testing.T) {
	var nodes []NodeInfo
	for i := range 6 {
		nodes = append(nodes, host(fmt.Sprintf("n-%d", i), "a", 1, 1))
	}
	nodes[5].Alive, nodes[4].Caps = false, []string{CapEC2}
	count := map[fsm.NodeID]int{}
	for i := range 300 {
		got, _ := logNodes(keepersOf(nodes), fsm.VolumeID(fmt.Sprintf("vol-%d", i)), "n-1", 3)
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
	if got, alive := logNodes(keepersOf(nodes), "vol-x", "n-1", 5); len(got) != 5 || alive != 4 || got[4] != "n-5" {
		t.Errorf("a dead node is the last choice: %v", got)
	}
}

func TestTheInstancesOfOneRequestAreInOneZone(t *testing.T) {
	nodes := []NodeInfo{
		{ID: "a1", Zone: "a", Caps: []string{CapEC2}, Alive: true, VCPUs: 8, MemoryMiB: 4096},
		{ID: "b1", Zone: "b", Caps: []string{CapEC2}, Alive: true, VCPUs: 8, MemoryMiB: 3072},
		{ID: "b2", Zone: "b", Caps: []string{CapEC2}, Alive: true, VCPUs: 8, MemoryMiB: 3072},
	}
	want := demand{vcpus: 1, memory: 1024, arch: archX86, zones: []string{"a", "b"}}
	for n, zone := range map[int]string{1: "a", 4: "a", 5: "b", 9: "b"} {
		chosen := placeTogether(nodes, func(fsm.NodeID) fsm.NodeUse { return fsm.NodeUse{} }, want, n)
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

func TestTheRecordsOfALaunchLieSideBySide(t *testing.T) {
	r := newRig(t)
	first, all := map[string]bool{}, map[string]bool{}
	for _, i := range describe(t, r, r.run(r.image(), "t3.nano", 3)...) {
		for _, id := range []string{*i.InstanceId, *i.NetworkInterfaces[0].NetworkInterfaceId, *i.BlockDeviceMappings[0].Ebs.VolumeId} {
			digits := id[len(id)-17:]
			first[digits[:sharedDigits]], all[digits] = true, true
		}
	}
	if len(first) != 1 || len(all) != 9 {
		t.Errorf("the ids have the digits %v", all)
	}
}
