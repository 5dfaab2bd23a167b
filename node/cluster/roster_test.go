package cluster

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"testing"

	"hive/fsm"
)

func TestARosterIsTrustedForwardAlongTheChainOnly(t *testing.T) {
	const id = "c-0123abcd"
	var public [4]ed25519.PublicKey // three successive keys, and that of another cluster
	var private [4]ed25519.PrivateKey
	for i := range public {
		var err error
		if public[i], private[i], err = ed25519.GenerateKey(rand.Reader); err != nil {
			t.Fatal(err)
		}
	}
	link := func(from, to int) fsm.KeyLink {
		return fsm.KeyLink{Key: public[to], Signature: ed25519.Sign(private[from], vouchFor(id, public[to]))}
	}
	sign := func(by int, chain ...fsm.KeyLink) SignedRoster {
		s := SignedRoster{Body: []byte(`{"cluster_id":"` + id + `","epoch":7}`), Chain: chain}
		s.Signature = ed25519.Sign(private[by], s.message())
		return s
	}
	current := sign(2, link(0, 1), link(1, 2))
	for trusted := range 3 {
		if r, err := current.Verify(id, public[trusted], nil); err != nil || r.Epoch != 7 {
			t.Errorf("with key %d: %+v, %v", trusted, r, err)
		}
	}
	changed := current
	changed.Body = bytes.Replace(current.Body, []byte("7"), []byte("8"), 1)
	for name, s := range map[string]SignedRoster{
		"empty": {}, "changed": changed, "retired key": sign(0, link(0, 1)), "missing link": sign(2),
		"foreign key": sign(3, link(3, 3)), "successor of a retired key": sign(3, link(0, 3)),
	} {
		if _, err := s.Verify(id, public[1], nil); !errors.Is(err, ErrBadRoster) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := current.Verify("c-ffffffff", public[2]); !errors.Is(err, ErrBadRoster) {
		t.Errorf("another cluster: %v", err)
	}
}

func TestOnlyACurrentRosterEvicts(t *testing.T) {
	same, replaced := map[fsm.NodeID][]byte{"n-a": {1}}, map[fsm.NodeID][]byte{"n-a": {2}}
	known := Roster{"c", 5, 10, same}
	for name, c := range map[string]struct {
		roster, known Roster
		want          bool
	}{
		"member":                  {Roster{"c", 5, 11, same}, known, false},
		"survivor":                {Roster{"c", 6, 11, same}, known, false},
		"from before the join":    {Roster{"c", 5, 9, nil}, known, false},
		"from a superseded node":  {Roster{"c", 4, 99, nil}, known, false},
		"of another cluster":      {Roster{"d", 6, 11, nil}, known, false},
		"own epoch unknown":       {Roster{"c", 5, 3, nil}, Roster{"c", 5, 0, nil}, false},
		"own key unknown":         {Roster{"c", 5, 11, same}, Roster{"c", 5, 10, nil}, false},
		"removed":                 {Roster{"c", 5, 11, nil}, known, true},
		"replaced under its name": {Roster{"c", 5, 12, replaced}, known, true},
		"later era, lower epoch":  {Roster{"c", 6, 3, nil}, known, true},
	} {
		if got := c.roster.Evicts("n-a", c.known); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
