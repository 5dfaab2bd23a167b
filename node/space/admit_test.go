package space

import (
	"fmt"
	"testing"

	"hive/fsm"
	"hive/gossip"
)

func TestWhatTheNodesPressuresMeanForAccounts(t *testing.T) {
	const reserve = 1 << 30
	for _, c := range []struct {
		peers                 []Pressure
		large, small, backlog bool
	}{
		{[]Pressure{None, None}, true, true, true},
		{[]Pressure{Low, None}, true, true, true},
		{[]Pressure{Critical, None}, false, true, true},
		{[]Pressure{Exhausted, None}, true, true, true}, // it counts as failed
		{[]Pressure{Low, Low}, false, true, true},
		{[]Pressure{Critical, Exhausted}, false, false, false},
	} {
		g := New(Config{Node: "self", Peers: func() (all []gossip.Member) {
			for i, p := range c.peers {
				all = append(all, gossip.Member{Node: fsm.NodeID(fmt.Sprint(i)), Meta: gossip.Meta{Pressure: uint8(p), Reserve: reserve}})
			}
			return all
		}})
		g.survey()
		large := true
		for range 100 {
			large = g.admit("greedy", 1<<20)
		}
		room, limited := g.Backlog(nil)
		if large != c.large || g.admit("modest", 1<<20) != c.small || limited != (c.peers[0] != None) || (!limited || room > 0) != c.backlog {
			t.Errorf("%+v: %t, %d, %t", c, large, room, limited)
		}
		if _, limited := g.Backlog([]fsm.NodeID{"self"}); limited == c.backlog {
			t.Errorf("%+v: a group on other nodes is limited: %t", c, limited)
		}
	}
}
