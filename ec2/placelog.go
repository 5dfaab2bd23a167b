package ec2

import (
	"cmp"
	"slices"

	"hive/fsm"
)

// keeper is a node that can keep copies of volumes' logs.
type keeper struct {
	id    fsm.NodeID
	alive bool
	hash  uint64 // of id
}

// keepersOf prepares the choice among nodes. A launch does so once for all of its volumes.
func keepersOf(nodes []NodeInfo) []keeper {
	out := make([]keeper, 0, len(nodes))
	for i := range nodes {
		if node := &nodes[i]; slices.Contains(node.Caps, CapEBS) {
			out = append(out, keeper{node.ID, node.Alive, hashOf(string(node.ID))})
		}
	}
	return out
}

// logNodes chooses the nodes that keep copies of a volume's log: first, if it is one of those that can, then the others in
// an order that is the volume's own (rendezvous hashing), so that volumes spread; nodes that are dead come last, for a copy
// there catches up when they are back. It answers at most n, and how many of them are alive.
func logNodes(keepers []keeper, id fsm.VolumeID, first fsm.NodeID, n int) (out []fsm.NodeID, alive int) {
	type candidate struct {
		*keeper
		rank  int
		score uint64
	}
	before := func(a, b candidate) bool {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(b.score, a.score), cmp.Compare(a.id, b.id)) < 0
	}
	volume, firstHash := hashOf(string(id)), hashOf(string(first))
	best := make([]candidate, 0, n+1) // in order: n is small, and a cluster can have a thousand nodes
	for i := range keepers {
		c := candidate{&keepers[i], 2, mix(volume ^ keepers[i].hash)}
		switch {
		case c.hash == firstHash && c.id == first:
			c.rank = 0
		case c.alive:
			c.rank = 1
		}
		at := len(best)
		if at == n && c.rank >= best[n-1].rank && c.score < best[n-1].score {
			continue // as nearly all do
		}
		for at > 0 && before(c, best[at-1]) {
			at--
		}
		best = slices.Insert(best, at, c)
		best = best[:min(n, len(best))]
	}
	for _, c := range best {
		out = append(out, c.id)
		if c.alive {
			alive++
		}
	}
	return out, alive
}

// hashOf is FNV-1a, mixed.
func hashOf(text string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(text) {
		h = (h ^ uint64(text[i])) * 1099511628211
	}
	return mix(h)
}

// mix lets every bit of the result depend on all bits of x.
func mix(x uint64) uint64 {
	x = (x ^ x>>32) * 0xd6e8feb86659fd93
	x = (x ^ x>>32) * 0xd6e8feb86659fd93
	return x ^ x>>32
}
