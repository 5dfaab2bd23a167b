package ec2

import (
	"cmp"
	"maps"
	"slices"

	"hive/fsm"
)

// CapEBS is the capability of nodes that keep volumes' logs.
const CapEBS = "ebs"

// demand is what an instance needs of its node.
type demand struct {
	vcpus  int
	memory int64 // MiB
	arch   string
	tpm    bool
	secure bool // firmware with Secure Boot
	gpus   gpuDemand
	zones  []string // that it may be in
	with   company  // its placement group

	reserved reserved // room that is kept for it
}

// room is a node with what it has left.
type room struct {
	*NodeInfo
	gpus   int
	vcpus  int
	memory int64 // MiB
}

// place chooses a node for each of up to n instances of one kind: each goes to where most memory is free then, unless its placement group
// wants it elsewhere. It answers fewer when no more fit. It is a function of its arguments: used says what a node's instances have been
// promised already.
func place(nodes []NodeInfo, used func(fsm.NodeID) fsm.NodeUse, want demand, n int) []spot {
	return placeIn(roomsFor(nodes, used, want), want, n)
}

// placeIn is place among rooms, from which it takes what the instances need.
func placeIn(rooms []room, want demand, n int) []spot {
	var out []spot
	want.with.on, want.reserved.rooms = maps.Clone(want.with.on), slices.Clone(want.reserved.rooms)
	for len(out) < n {
		best, partition := bestRoom(rooms, &want)
		if best < 0 {
			break
		}
		chosen := spot{NodeInfo: *rooms[best].NodeInfo, partition: partition, gpus: want.gpus.of(*rooms[best].NodeInfo)}
		rooms[best].gpus -= want.gpus.count
		if at := want.reserved.on(chosen.ID); at >= 0 {
			want.reserved.rooms[at].free--
			chosen.reservation = want.reserved.rooms[at].id
		} else {
			rooms[best].vcpus -= want.vcpus
			rooms[best].memory -= want.memory
		}
		out = append(out, chosen)
		if id := rooms[best].ID; want.with.on != nil {
			want.with.on[id] = mates{partition: partition, count: want.with.on[id].count + 1}
		}
	}
	return out
}

// roomsFor returns the nodes that can have such instances at all.
func roomsFor(nodes []NodeInfo, used func(fsm.NodeID) fsm.NodeUse, want demand) []room {
	out := make([]room, 0, len(nodes))
	for i := range nodes {
		if node := &nodes[i]; node.hosts() && node.runs(want.arch) && node.lacks(want) == "" && slices.Contains(want.zones, node.Zone) {
			u := used(node.ID)
			out = append(out, room{NodeInfo: node, gpus: want.gpus.left(*node), vcpus: node.VCPUs - u.VCPUs, memory: node.MemoryMiB - u.Memory})
		}
	}
	return out
}

// lacks returns what a node would need for such instances besides their architecture and room, as in "NODE has no swtpm", or "".
func (n NodeInfo) lacks(want demand) string {
	switch {
	case want.tpm && !n.TPM:
		return "has no swtpm for the instance's TPM (install it there, and start the daemon again)"
	case want.secure && !slices.Contains(n.SecureBoot, want.arch):
		return "has no firmware with Secure Boot (hive doctor on that node names the package)"
	case want.gpus.of(n) < want.gpus.count:
		return want.gpus.missing(n)
	}
	return ""
}

// demandOf returns what an instance needs of any node.
func demandOf(v *fsm.View, i fsm.Instance) demand {
	return demand{vcpus: i.VCPUs, memory: i.Memory, arch: i.Arch, tpm: i.TPM, secure: i.SecureBoot, gpus: gpusFor(v, i)}
}

// bestRoom is the index of the node for one instance, and its partition. The index is -1 if none has room.
func bestRoom(rooms []room, want *demand) (best, partition int) {
	for _, partition := range want.with.partitions() {
		best := -1
		for i := range rooms {
			r := &rooms[i]
			if want.fits(r) && want.with.permits(want.with.on[r.ID], partition) && (best < 0 || want.better(r, &rooms[best])) {
				best = i
			}
		}
		if best >= 0 {
			return best, partition
		}
	}
	return -1, 0
}

// fits tells whether a node has room, which may be reserved.
func (d *demand) fits(r *room) bool {
	return d.reserved.on(r.ID) >= 0 || !d.reserved.only && r.vcpus >= d.vcpus && r.memory >= d.memory && r.gpus >= d.gpus.count
}

// better tells whether a node suits an instance better than another: reserved room is used first.
func (d *demand) better(a, b *room) bool {
	if kept := d.reserved.on(a.ID) >= 0; kept != (d.reserved.on(b.ID) >= 0) {
		return kept
	}
	return d.with.better(a, b, d)
}

// placeTogether is place in one zone, as EC2 does with the instances of one request: the zone where most of them fit, of
// equal ones that of the node with most memory free.
func placeTogether(nodes []NodeInfo, used func(fsm.NodeID) fsm.NodeUse, want demand, n int) []spot {
	rooms := roomsFor(nodes, used, want)
	best := placeIn(slices.Clone(rooms), want, 1)
	if len(best) == 0 {
		return nil
	}
	for _, zone := range append([]string{best[0].Zone}, want.zones...) {
		if len(best) == n {
			break
		}
		inZone := slices.DeleteFunc(slices.Clone(rooms), func(r room) bool { return r.Zone != zone })
		if chosen := placeIn(inZone, want, n); len(chosen) > len(best) {
			best = chosen
		}
	}
	return best
}

func roomier(a, b *room) bool {
	if by := cmp.Or(cmp.Compare(a.memory, b.memory), cmp.Compare(a.vcpus, b.vcpus)); by != 0 {
		return by > 0
	}
	return a.ID < b.ID
}

// capacities are those of the chosen nodes, each once.
func capacities(chosen []spot) []fsm.NodeCapacity {
	var out []fsm.NodeCapacity
	for _, n := range chosen {
		c := fsm.NodeCapacity{Node: n.ID, VCPUs: n.VCPUs, Memory: n.MemoryMiB, GPUs: n.gpus}
		if !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out
}
