package operator_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/operator/operatortest"
)

func TestAStatusIsAnsweredWhileALogAndTheDiskDoNotAnswer(t *testing.T) {
	r := operatortest.New(t)
	r.Groups[1].Silent, r.Nodes.Dead["n-c"], r.Blobs.Refuses = true, true, errors.New("the disk is full")
	s, err := r.Status(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	if s.Node != "n-a" || !s.Formed || len(s.Groups) != 2 || s.Groups[0].State != "Leader" || s.Groups[1].State != admin.StateSilent || s.Groups[1].Group != "index-0" {
		t.Errorf("%+v", s)
	}
	if len(s.Members) != 3 || !s.Members[0].Leader || s.Members[0].Suffrage != "Voter" || s.Members[2].Health != "dead" {
		t.Errorf("members %+v", s.Members)
	}
	if len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], "the disk is full") {
		t.Errorf("warnings %q", s.Warnings)
	}
}

func TestStatusNamesALostKey(t *testing.T) {
	r := operatortest.New(t)
	var damage fsm.Command
	err := r.Control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		fsm.KeyRings.Save(d, operatortest.First, fsm.KeyRing{ID: "id", Versions: []fsm.KeyVersion{{Number: 3, Sealed: []byte("damaged")}}})
		damage = d.Command()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Control.Propose(t.Context(), damage); err != nil {
		t.Fatal(err)
	}
	s, err := r.Status(t.Context(), false)
	want := "key 3 of account " + string(operatortest.First) + " in the key store cannot be decrypted"
	if err != nil || !slices.Contains(s.Warnings, want) {
		t.Errorf("%q, %v", s.Warnings, err)
	}
}

func TestOnlyLivingNodesAreAskedForTheirHealth(t *testing.T) {
	r := operatortest.New(t)
	r.Nodes.Dead["n-b"] = true
	s, err := r.Status(t.Context(), true)
	if err != nil || len(s.Nodes) != 2 || s.Nodes[0].Node != "n-a" || s.Nodes[1].Node != "n-c" {
		t.Errorf("%+v, %v", s.Nodes, err)
	}
}

func TestEveryServerOfEveryGroupIsAskedHowFarItIs(t *testing.T) {
	r := operatortest.New(t)
	r.Nodes.Dead["n-b"] = true
	groups, err := r.Peers(t.Context())
	if err != nil || len(groups) != 2 || len(groups[1].Peers) != 3 {
		t.Fatalf("%+v, %v", groups, err)
	}
	if b, c := groups[1].Peers[1], groups[1].Peers[2]; b.Error == "" || b.Suffrage != "Voter" || c.Lag != 2 {
		t.Errorf("%+v", groups[1])
	}
	digests, err := r.Digests(t.Context())
	if err != nil || len(digests) != 6 {
		t.Errorf("%+v, %v", digests, err)
	}
}
