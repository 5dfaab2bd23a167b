// Package scheduler chooses the nodes of instances and of volumes' log replicas, and explains why a node does not fit.
// It is a pure function of the state and of gossip. It reserves nothing: the state machine checks the capacity again
// when it applies the command.
package scheduler

import (
	"cmp"
	"maps"
	"slices"

	"hive/fsm"
)

// Request is what an instance needs of its node.
type Request struct {
	VCPUs        int
	Memory       int64 // MiB
	Arch         string
	Zones        []string // permitted zones
	Group        Group
	Reservations Reservations

	tpm    bool
	secure bool // firmware with Secure Boot
	nested bool
	gpus   gpuRequest
	// emulated prefers nodes without KVM, because a running guest cannot change its accelerator.
	emulated bool
}

// Placement is the node chosen for an instance, with its partition and capacity reservation, if any.
type Placement struct {
	Node
	Zone        string // of a new instance: that of the node, or a virtual zone
	gpus        int    // total of the node for the instance type
	Partition   int
	Reservation fsm.CapacityReservationID
}

// candidate is a feasible node with its free capacity.
type candidate struct {
	*Node
	gpus   int
	vcpus  int
	memory int64 // MiB
}

// Place chooses nodes for up to n identical instances, and returns fewer if no more fit. Each goes to the node with the
// most free memory, unless a reservation, KVM or a placement group decides otherwise. used returns a node's
// allocations.
func Place(nodes []Node, used func(fsm.NodeID) fsm.NodeUse, want Request, n int) []Placement {
	return placeIn(feasible(nodes, used, want), want, n)
}

// placeIn places instances on candidates, and deducts their capacity.
func placeIn(candidates []candidate, want Request, n int) []Placement {
	var out []Placement
	want.Group.on, want.Reservations.slots = maps.Clone(want.Group.on), slices.Clone(want.Reservations.slots)
	want.Reservations.slots = slices.DeleteFunc(want.Reservations.slots, func(s slot) bool {
		return !slices.Contains(want.Zones, s.zone)
	})
	for len(out) < n {
		best, partition := bestCandidate(candidates, &want)
		if best < 0 {
			break
		}
		chosen := Placement{Node: *candidates[best].Node, Partition: partition, gpus: want.gpus.of(*candidates[best].Node)}
		candidates[best].gpus -= want.gpus.count
		if at := want.Reservations.on(chosen.ID); at >= 0 {
			want.Reservations.slots[at].free--
			chosen.Reservation, chosen.Zone = want.Reservations.slots[at].id, want.Reservations.slots[at].zone
		} else {
			chosen.Zone, _ = want.zoneOn(&chosen.Node)
			candidates[best].vcpus -= want.VCPUs
			candidates[best].memory -= want.Memory
		}
		out = append(out, chosen)
		if id := candidates[best].ID; want.Group.on != nil {
			want.Group.on[id] = occupancy{partition: partition, count: want.Group.on[id].count + 1}
		}
	}
	return out
}

// feasible returns the nodes that could run the instance if they were empty.
func feasible(nodes []Node, used func(fsm.NodeID) fsm.NodeUse, want Request) []candidate {
	out := make([]candidate, 0, len(nodes))
	for i := range nodes {
		node := &nodes[i]
		// A reservation stays on its node when its virtual zone gets nodes of its own.
		if _, ok := want.zoneOn(node); !ok && want.Reservations.on(node.ID) < 0 {
			continue
		}
		if node.Schedulable() && node.Unready == "" && node.Supports(want.Arch) && node.Lacks(want) == "" {
			u := used(node.ID)
			out = append(out, candidate{
				Node: node, gpus: want.gpus.left(*node), vcpus: node.VCPUs - u.VCPUs, memory: node.MemoryMiB - u.Memory,
			})
		}
	}
	return out
}

// zoneOn returns a permitted zone that a node serves, preferably its own.
func (d *Request) zoneOn(n *Node) (string, bool) {
	if slices.Contains(d.Zones, n.Zone) {
		return n.Zone, true
	}
	for _, zone := range n.VirtualZones {
		if slices.Contains(d.Zones, zone) {
			return zone, true
		}
	}
	return "", false
}

// RequestFor returns what an instance needs of any node.
func RequestFor(v *fsm.View, i fsm.Instance) Request {
	return Request{
		VCPUs: i.VCPUs, Memory: i.Memory, Arch: i.Arch,
		tpm: i.TPM, secure: i.SecureBoot, nested: i.Nests(), gpus: gpusFor(v, i),
	}
}

// bestCandidate returns the index of the node for one instance, or -1, and the instance's partition.
func bestCandidate(candidates []candidate, want *Request) (best, partition int) {
	for _, partition := range want.Group.PartitionOrder() {
		best := -1
		for i := range candidates {
			r := &candidates[i]
			if want.fits(r) && want.Group.permits(want.Group.on[r.ID], partition) &&
				(best < 0 || want.better(r, &candidates[best])) {
				best = i
			}
		}
		if best >= 0 {
			return best, partition
		}
	}
	return -1, 0
}

// fits reports whether a node has free or reserved capacity.
func (d *Request) fits(r *candidate) bool {
	if d.Reservations.on(r.ID) >= 0 {
		return true
	}
	_, serves := d.zoneOn(r.Node)
	return serves && !d.Reservations.Only && r.vcpus >= d.VCPUs && r.memory >= d.Memory && r.gpus >= d.gpus.count
}

// better reports whether a ranks above b. Reserved capacity comes first, then the accelerator.
func (d *Request) better(a, b *candidate) bool {
	if kept := d.Reservations.on(a.ID) >= 0; kept != (d.Reservations.on(b.ID) >= 0) {
		return kept
	}
	if kvm := a.accelerates(d.Arch); kvm != b.accelerates(d.Arch) {
		return kvm != d.emulated
	}
	return d.Group.better(a, b, d)
}

// PlaceInOneZone is Place within the zone where most instances fit, as EC2 does for one request. A tie goes to the zone
// of the best node.
func PlaceInOneZone(nodes []Node, used func(fsm.NodeID) fsm.NodeUse, want Request, n int) []Placement {
	candidates := feasible(nodes, used, want)
	best := placeIn(slices.Clone(candidates), want, 1)
	if len(best) == 0 {
		return nil
	}
	for _, zone := range append([]string{best[0].Zone}, want.Zones...) {
		if len(best) == n {
			break
		}
		want.Zones = []string{zone}
		inZone := slices.DeleteFunc(slices.Clone(candidates), func(r candidate) bool {
			return !r.Serves(zone) && want.Reservations.on(r.ID) < 0
		})
		if chosen := placeIn(inZone, want, n); len(chosen) > len(best) {
			best = chosen
		}
	}
	return best
}

func hasMoreFree(a, b *candidate) bool {
	if by := cmp.Or(cmp.Compare(a.memory, b.memory), cmp.Compare(a.vcpus, b.vcpus)); by != 0 {
		return by > 0
	}
	return a.ID < b.ID
}

// Capacities returns the total capacity of each chosen node.
func Capacities(chosen []Placement) []fsm.NodeCapacity {
	var out []fsm.NodeCapacity
	for _, n := range chosen {
		c := fsm.NodeCapacity{Node: n.ID, VCPUs: n.VCPUs, Memory: n.MemoryMiB, GPUs: n.gpus}
		if !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out
}
