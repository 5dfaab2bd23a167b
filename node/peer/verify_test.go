package peer_test

import (
	"testing"
	"time"

	"hive/fsm"
)

func TestOnlyTheEndOfACertificateCounts(t *testing.T) {
	const year = 365 * 24 * time.Hour
	n := newNetwork(t)
	a, _ := n.start(t, "n-a", n.ca, everyone)
	for node, issued := range map[fsm.NodeID]time.Duration{"n-future": 20 * year, "n-expired": -2 * year} {
		n.skew = issued
		other, _ := n.start(t, node, n.ca, everyone)
		_, _, asServer := get(t, a, "https://"+string(node)+"/x")
		_, _, asClient := get(t, other, "https://n-a/x")
		if want := issued > 0; (asServer == nil) != want || (asClient == nil) != want {
			t.Errorf("%s as a server: %v; as a client: %v", node, asServer, asClient)
		}
	}
}
