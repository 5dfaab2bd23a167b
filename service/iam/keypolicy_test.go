package iam

import (
	"testing"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// A key's policy must allow a request. If it allows the account, the caller's own policies decide.
func TestThePolicyOfAKeyDecidesWhoUsesIt(t *testing.T) {
	r := newRig(t)
	alice, bob := r.user("alice"), r.user("bob")
	key := func(id, principal string) protocol.Access {
		t.Helper()
		text := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + principal + `"},"Action":"kms:*","Resource":"*"}]}`
		x := fsm.CustomerKey{ID: fsm.CustomerKeyID(id), Account: fsm.AccountID(alice.Account), Policy: text, Versions: []fsm.KeyVersion{{Number: 1}}}
		err := r.group.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			fsm.CustomerKeys.Save(d, x.ID, x)
			return r.group.Propose(t.Context(), d.Command())
		})
		if err != nil {
			t.Fatal(err)
		}
		return protocol.Access{Action: "kms:Encrypt", Resource: "arn:aws:kms:r:" + alice.Account + ":key/" + id}
	}
	r.put("bob", "all", allow("*", "*"))
	accounts, alices := key("1", "arn:aws:iam::"+alice.Account+":root"), key("2", alice.ARN)
	for _, c := range []struct {
		name string
		who  *principal.Caller
		need protocol.Access
		may  bool
	}{
		{"the account's key, without a policy of her own", alice, accounts, false},
		{"the account's key, with a policy of his own", bob, accounts, true},
		{"her key", alice, alices, true},
		{"her key, for another user", bob, alices, false},
		{"her key, for the root user", r.root, alices, false},
	} {
		err := r.auth.Authorize(t.Context(), c.who, []protocol.Access{c.need})
		if (err == nil) != c.may {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
