package operator_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"hive/node/admin"
	"hive/node/operator"
	"hive/node/operator/operatortest"
)

func TestAnAccountIsFoundByNameAndById(t *testing.T) {
	r := operatortest.New(t)
	made, err := r.CreateAccount(t.Context(), admin.NewAccount{Name: " shop "})
	if err != nil || made.Name != "shop" || made.Secret == "" {
		t.Fatalf("%+v, %v", made, err)
	}
	for _, text := range []string{"shop", string(made.AccountID)} {
		a, err := r.Account(t.Context(), text)
		if err != nil || a.ID != made.AccountID || !slices.Equal(a.RootKeys, []string{made.AccessKey}) || len(a.Quotas) == 0 {
			t.Errorf("%s: %+v, %v", text, a, err)
		}
	}
	if all, err := r.Accounts(t.Context()); err != nil || len(all) != 2 {
		t.Errorf("%+v, %v", all, err)
	}
	for name, want := range map[string]string{"": "expected 1 to 50", "shop": "already", "caf\u00e9": "printable ASCII", strings.Repeat("x", 51): "expected 1 to 50"} {
		if _, err := r.CreateAccount(t.Context(), admin.NewAccount{Name: name}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("an account named %q: %v", name, err)
		}
	}
}

func TestEveryChangeOfAnAccountIsOnItsTrailWithTheOperator(t *testing.T) {
	r := operatortest.New(t)
	if _, err := r.CreateAccount(t.Context(), admin.NewAccount{Name: "shop"}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.CreateRootKey(t.Context(), "shop"); err != nil {
		t.Fatal(err)
	}
	if _, err := r.CreateRootKey(t.Context(), "shop"); err == nil || !strings.Contains(err.Error(), "limit of 2 access keys") {
		t.Errorf("a third key: %v", err)
	}
	for range 2 { // the first one makes the account's first key
		if err := r.RotateDataKey(t.Context(), "shop"); err != nil {
			t.Fatal(err)
		}
	}
	off := true
	a, err := r.ChangeAccount(t.Context(), "shop", admin.AccountChange{Suspended: &off, Quotas: map[string]int64{"instances": 3}})
	if err != nil || a.State != "suspended" || !slices.Contains(a.Quotas, admin.Quota{Name: "instances", Limit: 3}) {
		t.Errorf("%+v, %v", a, err)
	}
	if _, err := r.ChangeAccount(t.Context(), "shop", admin.AccountChange{Quotas: map[string]int64{"wishes": 3}}); err == nil || !strings.Contains(err.Error(), "quota wishes=3") {
		t.Errorf("an unknown quota: %v", err)
	}
	for _, rotate := range []bool{false, true} {
		c, err := r.EventCredentials(t.Context(), admin.EventCredentialsRequest{Account: string(a.ID), Rotate: rotate})
		if err != nil || c.User != string(a.ID) {
			t.Errorf("%+v, %v", c, err)
		}
	}
	want := []string{"CreateAccount", "CreateRootAccessKey", "RotateDataKey", "RotateDataKey", "SetQuota", "UpdateAccount", "RotateEventCredentials"}
	if got := r.Changes(t, a.ID); !slices.Equal(got, want) {
		t.Errorf("the trail has %q, want %q", got, want)
	}
	other := r.Service.As(operator.Identity{Name: "ada", From: "192.0.2.1"})
	if _, err := other.CreateAccount(t.Context(), admin.NewAccount{Name: "ada's"}); err != nil {
		t.Fatal(err)
	}
	if got := r.Changes(t, ""); !slices.Equal(got, want) {
		t.Errorf("what ada has done counts as this operator's: %q", got)
	}
}

func TestKeysOfAnUnknownProviderAreRefused(t *testing.T) {
	r := operatortest.New(t)
	_, err := r.PutProviderKeys(t.Context(), string(operatortest.First), admin.ProviderKeys{Provider: "https://id.example", JWKS: `{"keys":[]}`})
	if err == nil {
		t.Error("taken")
	}
}

func TestAnEarlierClockDoesNotMakeATenantTheOperator(t *testing.T) {
	r := operatortest.New(t)
	r.Skew.Store(int64(-2 * time.Hour))
	if _, err := r.CreateAccount(t.Context(), admin.NewAccount{Name: "shop", ID: "000000000001"}); err != nil {
		t.Fatal(err)
	}
	if first, err := r.Service.FirstAccount(); err != nil || first != operatortest.First {
		t.Errorf("the first account is %s (%v)", first, err)
	}
}
