package scheduler

import (
	"cmp"
	"slices"

	"hive/fsm"
)

// ReplicaHost is a node that can store replicas of volume logs.
type ReplicaHost struct {
	id    fsm.NodeID
	alive bool
	hash  uint64 // of id
}

// ReplicaHosts precomputes the input of PlaceReplicas. A launch does so once for all its volumes.
func ReplicaHosts(nodes []Node) []ReplicaHost {
	out := make([]ReplicaHost, 0, len(nodes))
	for i := range nodes {
		if node := &nodes[i]; slices.Contains(node.Caps, CapEBS) {
			out = append(out, ReplicaHost{node.ID, node.Alive, hashOf(string(node.ID))})
		}
	}
	return out
}

// PlaceReplicas chooses up to n nodes for a volume's log, and counts the live ones. It prefers first, then live nodes
// by rendezvous hashing. Dead nodes come last: their replicas catch up when they return.
func PlaceReplicas(hosts []ReplicaHost, id fsm.VolumeID, first fsm.NodeID, n int) (out []fsm.NodeID, alive int) {
	type ranked struct {
		*ReplicaHost
		rank  int
		score uint64
	}
	before := func(a, b ranked) bool {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(b.score, a.score), cmp.Compare(a.id, b.id)) < 0
	}
	volume, firstHash := hashOf(string(id)), hashOf(string(first))
	best := make([]ranked, 0, n+1) // in order: n is small, and a cluster can have a thousand nodes
	for i := range hosts {
		c := ranked{&hosts[i], 2, mix(volume ^ hosts[i].hash)}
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
