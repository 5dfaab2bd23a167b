package fsm_test

import (
	"errors"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestKeysAreResolvedOnlyInTheirAccount(t *testing.T) {
	const ours, theirs = "111111111111", "222222222222"
	const arn, foreign = "arn:aws:kms:r:" + ours + ":", "arn:aws:kms:r:" + theirs + ":"
	g := fsmtest.New(t, fsm.Control)
	var cmd fsm.Command
	err := g.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		fsm.CustomerKeys.Save(d, "k", fsm.CustomerKey{ID: "k", Account: ours})
		fsm.CustomerKeys.Save(d, "other", fsm.CustomerKey{ID: "other", Account: theirs})
		fsm.KeyAliases.Save(d, fsm.KeyAliasKey(ours, "alias/a"), fsm.KeyAlias{Account: ours, Name: "alias/a", Key: "k"})
		fsm.KeyRings.Save(d, ours, fsm.KeyRing{ID: "ring"})
		cmd = d.Command()
		return nil
	})
	for _, id := range []fsm.AccountID{ours, theirs} {
		err = errors.Join(err, g.Propose(t.Context(), &fsm.CreateAccount{Account: fsm.Account{ID: id, Name: "a" + string(id)}}))
	}
	if err := errors.Join(err, g.Propose(t.Context(), cmd)); err != nil {
		t.Fatal(err)
	}
	scope := fsm.KeyScope{Region: "r", Account: ours, Managed: "alias/aws/s3"}
	for want, names := range map[string][]string{
		"k":       {"k", "alias/a", arn + "key/k", arn + "alias/a", "arn:aws:kms:elsewhere:" + ours + ":key/k"},
		"managed": {"ring", "alias/aws/s3", arn + "key/ring", arn + "alias/aws/s3"},
		"none": {
			"", "other", "alias/b", "alias/ring", "alias/aws/ebs", arn + "key/other", "arn:aws:s3:r:" + ours + ":key/k",
			foreign + "key/k", foreign + "key/other", foreign + "key/ring", foreign + "alias/aws/s3",
			"arn:aws:kms:elsewhere:" + ours + ":alias/aws/s3",
		},
	} {
		for _, name := range names {
			got := "none"
			err := g.View(func(v *fsm.View) error {
				if x, ok := scope.Resolve(v, name); x != nil {
					got = string(x.ID)
				} else if ok {
					got = "managed"
				}
				return nil
			})
			if err != nil || got != want {
				t.Errorf("%q: got %s, %v; want %s", name, got, err, want)
			}
		}
	}
}
