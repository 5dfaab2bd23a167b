package keystore_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/internal/seal"
	"hive/service/kms/keystore"
)

const (
	alice = fsm.AccountID("111111111111")
	bob   = fsm.AccountID("222222222222")
	use   = "volume/vol-1"
)

type rig struct {
	t     *testing.T
	group *fsmtest.Group
	*keystore.Store
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{t: t, group: fsmtest.New(t, fsm.Control)}
	for _, account := range []fsm.AccountID{alice, bob} {
		r.propose(&fsm.CreateAccount{Account: fsm.Account{ID: account}})
	}
	r.Store = r.store(1)
	return r
}

// store returns the key store as a cluster with another seal key has it.
func (r *rig) store(sealKey byte) *keystore.Store {
	r.t.Helper()
	box, err := seal.New(bytes.Repeat([]byte{sealKey}, seal.KeySize), rand.Reader)
	r.ok(err)
	return keystore.New(keystore.Config{Group: r.group, Sealer: box, Clock: time.Now, Rand: rand.Reader})
}

func (r *rig) ok(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) propose(cmd fsm.Command) {
	r.t.Helper()
	r.ok(r.group.Propose(r.t.Context(), cmd))
}

func (r *rig) view(fn func(*fsm.View)) {
	r.t.Helper()
	r.ok(r.group.View(func(v *fsm.View) error { fn(v); return nil }))
}

func (r *rig) newKey(account fsm.AccountID) (sealed []byte) {
	r.t.Helper()
	r.view(func(v *fsm.View) {
		var err error
		sealed, err = r.NewKey(v, account, use, 64)
		r.ok(err)
	})
	return sealed
}

func (r *rig) open(account fsm.AccountID, use string, sealed []byte) (key []byte, err error) {
	r.view(func(v *fsm.View) { key, err = r.Open(v, account, use, sealed) })
	return key, err
}

func TestADataKeyOpensForItsAccountAndUseOnly(t *testing.T) {
	r := newRig(t)
	r.view(func(v *fsm.View) {
		if _, err := r.NewKey(v, alice, use, 64); !errors.Is(err, keystore.ErrNone) {
			t.Errorf("before there is a key: %v", err)
		}
	})
	for range 2 { // the second one changes nothing
		r.ok(r.Create(t.Context(), alice))
	}
	r.ok(r.Create(t.Context(), bob))
	sealed := r.newKey(alice)
	key, err := r.open(alice, use, sealed)
	if err != nil || len(key) != 64 || bytes.Contains(sealed, key[:16]) {
		t.Fatalf("%d bytes, %v", len(key), err)
	}
	if again, err := r.open(alice, use, r.newKey(alice)); err != nil || bytes.Equal(again, key) {
		t.Errorf("two data keys are the same, %v", err)
	}
	for name, c := range map[string]struct {
		account fsm.AccountID
		use     string
		sealed  []byte
	}{
		"another account": {bob, use, sealed}, "another use": {alice, "volume/vol-2", sealed}, "cut": {alice, use, sealed[:20]}, "empty": {alice, use, nil},
		"altered": {alice, use, append(bytes.Clone(sealed[:len(sealed)-1]), sealed[len(sealed)-1]^1)},
	} {
		if _, err := r.open(c.account, c.use, c.sealed); !errors.Is(err, keystore.ErrLost) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOlderKeysOpenTheirsAfterARotation(t *testing.T) {
	r := newRig(t)
	r.ok(r.Create(t.Context(), alice))
	before := r.newKey(alice)
	want, err := r.open(alice, use, before)
	r.ok(err)
	var rotation fsm.Command
	r.view(func(v *fsm.View) { rotation, err = r.Rotation(v, alice) })
	r.ok(err)
	r.propose(rotation)
	after := r.newKey(alice)
	if bytes.Equal(before[:5], after[:5]) {
		t.Error("a data key was sealed with the old key")
	}
	if got, err := r.open(alice, use, before); err != nil || !bytes.Equal(got, want) {
		t.Errorf("an older data key: %v", err)
	}
	_, err = r.open(alice, use, after)
	r.ok(err)
}

func TestALostKeyIsNamedWithWhatNeedsIt(t *testing.T) {
	r := newRig(t)
	r.ok(r.Create(t.Context(), alice))
	r.propose(&fsm.CreateVolume{Volume: fsm.Volume{
		ID: "vol-1", Account: alice, Zone: "a", Size: 1, Lineage: "vol-1", Replicas: []fsm.NodeID{"n-a"}, Key: r.newKey(alice),
	}})
	r.propose(&fsm.CreateSnapshot{Snapshot: fsm.Snapshot{ID: "snap-1", Account: alice, Volume: "vol-1"}})
	trouble := func(s *keystore.Store) (text string) {
		r.view(func(v *fsm.View) { text = strings.Join(s.Trouble(v), "\n") })
		return text
	}
	if got := trouble(r.Store); got != "" {
		t.Errorf("nothing is wrong: %s", got)
	}
	if got := trouble(r.store(2)); !strings.Contains(got, "key 1 of account 111111111111 in the key store cannot be decrypted") {
		t.Errorf("under another seal key: %s", got)
	}
	var lose fsm.Command
	r.view(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		fsm.KeyRings.Remove(d, alice)
		lose = d.Command()
	})
	r.propose(lose)
	for _, want := range []string{"vol-1 cannot be read", "snap-1 cannot be read", "key 1 of account 111111111111 is missing"} {
		if got := trouble(r.Store); !strings.Contains(got, want) {
			t.Errorf("%q is not in %s", want, got)
		}
	}
}
