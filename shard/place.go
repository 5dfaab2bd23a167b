package shard

import (
	"cmp"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"hive/fsm"
)

// Node is a node that can hold shards.
type Node struct {
	ID     fsm.NodeID
	Zone   string
	Weight float64 // share of the data, in the same unit for all nodes (for example bytes of disk); 0 counts as 1
}

// Profile is the number of data and parity shards of a new blob.
type Profile struct{ K, M uint8 }

// String returns the profile in the form "RS(2,1)".
func (p Profile) String() string { return fmt.Sprintf("RS(%d,%d)", p.K, p.M) }

// ProfileFor returns the profile for a number of nodes. It tolerates the loss of two nodes from five nodes on, of one
// from two to four, and of none with a single node.
func ProfileFor(nodes int) Profile {
	switch {
	case nodes < 2:
		return Profile{K: 1}
	case nodes < 3:
		return Profile{K: 1, M: 1}
	case nodes < 5:
		return Profile{K: 2, M: 1}
	default:
		return Profile{K: 3, M: 2}
	}
}

// Partitions is the number of partitions of a new cluster.
const Partitions = 1024

// keyHash is the first half of the SHA-512 of a blob's key.
type keyHash [32]byte

func hashKey(key string) keyHash {
	sum := sha512.Sum512([]byte(key))
	return keyHash(sum[:32])
}

// partition returns the top bits of the hash. count is a power of two.
func (h keyHash) partition(count uint16) uint16 {
	return uint16(uint32(binary.BigEndian.Uint16(h[:])) * uint32(count) >> 16)
}

// PartitionOf returns the partition of a key among count partitions (a power of two): the top bits of the key's
// SHA-512.
func PartitionOf(key string, count uint16) uint16 { return hashKey(key).partition(count) }

// PlanTable assigns nodes to every partition by weighted rendezvous hashing. It spreads each partition over as many
// zones as possible. Each node gets partitions in proportion to its weight, and adding or removing a node moves no more
// than that node's share.
//
// It returns fsm.ErrInvalid when there are fewer nodes than shards, or when the number of partitions is not a power of
// two.
func PlanTable(nodes []Node, p Profile, partitions int) (*fsm.InstallPartitions, error) {
	width := int(p.K) + int(p.M)
	if p.K == 0 || width > maxShards || len(nodes) < width {
		return nil, fsm.Errorf(fsm.ErrInvalid, "%v on %d nodes", p, len(nodes))
	}
	if partitions <= 0 || partitions > 1<<15 || partitions&(partitions-1) != 0 {
		return nil, fsm.Errorf(fsm.ErrInvalid, "%d partitions: not a power of two up to 32768", partitions)
	}
	sorted := slices.SortedFunc(slices.Values(nodes), func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	cmd := &fsm.InstallPartitions{K: p.K, M: p.M, Rows: make([]uint16, 0, partitions*width)}
	index := make(map[fsm.NodeID]uint16, len(sorted))
	for i, n := range sorted {
		index[n.ID] = uint16(i)
		cmd.Nodes = append(cmd.Nodes, n.ID)
	}
	for part := range partitions {
		for _, id := range rendezvous(sorted, uint16(part), width) {
			cmd.Rows = append(cmd.Rows, index[id])
		}
	}
	return cmd, nil
}

// rendezvous returns the width nodes with the highest scores, taking one node from each zone before a second from any.
// The order determines the shard numbers, so data shards are spread too. The scores are those of weighted rendezvous
// hashing (Schindelhauer and Schomaker 2005): -weight / ln(hash).
func rendezvous(nodes []Node, part uint16, width int) []fsm.NodeID {
	type scored struct {
		Node
		score float64
	}
	all := make([]scored, len(nodes))
	for i, n := range nodes {
		all[i] = scored{n, score(n, part)}
	}
	slices.SortFunc(all, func(a, b scored) int {
		return cmp.Or(cmp.Compare(b.score, a.score), cmp.Compare(a.ID, b.ID))
	})
	out := make([]fsm.NodeID, 0, width)
	used := map[string]int{}
	for round := 0; len(out) < width; round++ {
		for _, n := range all {
			if len(out) < width && used[n.Zone] == round && !slices.Contains(out, n.ID) {
				used[n.Zone]++
				out = append(out, n.ID)
			}
		}
	}
	return out
}

func score(n Node, part uint16) float64 {
	h := sha512.Sum512(binary.BigEndian.AppendUint16([]byte(n.ID+"\x00"), part))
	unit := (float64(binary.BigEndian.Uint64(h[:])>>11) + 0.5) / (1 << 53) // in (0,1)
	weight := n.Weight
	if weight <= 0 {
		weight = 1
	}
	return -weight / math.Log(unit)
}

// PlanFill assigns the places of nodes that have left the cluster to other nodes. See fsm.FillPartitions, also for
// places that nobody can take. free reports which members can take a place now. Each partition gets one new node at a
// time, and that node itself reports when it has its shards. PlanFill returns nil when there is nothing to do.
func PlanFill(t *Table, members []Node, free func(fsm.NodeID) bool) *fsm.FillPartitions {
	f := filler{t: t, members: members, free: free, zones: map[fsm.NodeID]string{}}
	for _, n := range members {
		f.zones[n.ID] = n.Zone
	}
	loads := t.tiers()
	cmd := &fsm.FillPartitions{Epoch: t.Epoch}
	done := map[int]bool{}
	for _, gone := range slices.Sorted(slices.Values(t.nodes)) { // one at a time, so that its hints can then be delivered
		if t.here[gone] {
			continue
		}
		for part, row := range t.Rows {
			place := slices.Index(row.Nodes, gone)
			if place < 0 || done[part] || len(cmd.Fills) == maxFills || f.waits(row) {
				continue
			}
			f.load = loads.of(t, part)
			if fill, ok := f.fill(row, place); ok {
				fill.Partition, done[part] = uint16(part), true
				cmd.Fills = append(cmd.Fills, fill)
			}
		}
	}
	if len(cmd.Fills) == 0 {
		return nil
	}
	return cmd
}

// maxFills limits the size of one command.
const maxFills = 4096

type filler struct {
	t       *Table
	members []Node
	free    func(fsm.NodeID) bool
	load    map[fsm.NodeID]float64 // number of places of each node, in the tier of the present partition
	zones   map[fsm.NodeID]string
}

// waits reports whether a new node of the partition is still getting its shards.
func (f *filler) waits(row fsm.Partition) bool {
	return slices.ContainsFunc(newcomers(row), func(n fsm.NodeID) bool { return f.t.here[n] })
}

// fill assigns a vacant place to the best node. It returns false when nothing would change.
func (f *filler) fill(row fsm.Partition, place int) (fsm.PartitionFill, bool) {
	out := fsm.PartitionFill{Nodes: slices.Clone(row.Nodes)}
	absent := newcomers(row)
	for _, n := range slices.Concat(row.Nodes, row.Old) {
		if f.t.here[n] && !slices.Contains(absent, n) && !slices.Contains(out.Have, n) {
			out.Have = append(out.Have, n)
		}
	}
	to := f.best(row)
	if to == "" {
		noted := slices.Contains(absent, row.Nodes[place])
		return out, !noted && len(out.Have) > 0
	}
	out.Nodes[place] = to
	out.Have = slices.DeleteFunc(out.Have, func(n fsm.NodeID) bool { return n == to })
	f.load[to]++
	return out, true
}

// best returns the best node for a place in the partition. It prefers the zone with the fewest nodes of the partition,
// then the node with the fewest places for its weight.
func (f *filler) best(row fsm.Partition) (best fsm.NodeID) {
	inZone := map[string]int{}
	for _, n := range row.Nodes {
		if f.t.here[n] {
			inZone[f.zones[n]]++
		}
	}
	var least [2]float64
	for _, n := range f.members {
		if slices.Contains(row.Nodes, n.ID) || !f.free(n.ID) {
			continue
		}
		cost := [2]float64{float64(inZone[n.Zone]), f.load[n.ID] / cmp.Or(max(n.Weight, 0), 1)}
		if best == "" || slices.Compare(cost[:], least[:]) < 0 {
			best, least = n.ID, cost
		}
	}
	return best
}
