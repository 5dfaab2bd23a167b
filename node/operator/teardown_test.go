package operator_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"hive/node/admin"
	"hive/node/operator/operatortest"
)

func TestADeletionTakesAllThatTheAccountHas(t *testing.T) {
	r := operatortest.New(t)
	shop, err := r.CreateAccount(t.Context(), admin.NewAccount{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	var steps []string
	say := func(p admin.Progress) { steps = append(steps, p.Step) }
	if err := r.DeleteAccount(t.Context(), "shop", true, say); !errors.Is(err, operatortest.ErrNotYet) || len(steps) > 0 {
		t.Fatalf("before the services run: %v, %q", err, steps)
	}
	r.Tenants.Running = true
	if err := r.DeleteAccount(t.Context(), "shop", true, say); err != nil {
		t.Fatal(err)
	}
	for _, thing := range []string{"instance", "image", "snapshot", "volume", "key pair", "object", "upload", "bucket"} {
		if r.Tenants.Has(thing) {
			t.Errorf("the %s is left", thing)
		}
	}
	if len(r.Tenants.Callers) != 1 || !r.Tenants.Callers[string(shop.AccountID)] {
		t.Errorf("things were deleted as %v, not as the account", r.Tenants.Callers)
	}
	if last := steps[len(steps)-1]; !strings.Contains(last, string(shop.AccountID)+" was deleted") {
		t.Errorf("steps %q", steps)
	}
	if _, err := r.Account(t.Context(), "shop"); err == nil {
		t.Error("the account is there still")
	}
	if got := r.Changes(t, operatortest.First); !slices.Contains(got, "DeleteAccount") {
		t.Errorf("the first account's trail has %q", got)
	}
}

func TestADeletionAcceptsAnInstanceThatIsShuttingDown(t *testing.T) {
	r := operatortest.New(t)
	if _, err := r.CreateAccount(t.Context(), admin.NewAccount{Name: "shop"}); err != nil {
		t.Fatal(err)
	}
	r.Tenants.Running, r.Tenants.ShuttingDown = true, true
	if err := r.DeleteAccount(t.Context(), "shop", true, func(admin.Progress) {}); err != nil {
		t.Fatal(err)
	}
}

func TestTheFirstAccountCannotBeDeleted(t *testing.T) {
	r := operatortest.New(t)
	err := r.DeleteAccount(t.Context(), string(operatortest.First), false, func(p admin.Progress) { t.Errorf("told %+v", p) })
	if err == nil || !strings.Contains(err.Error(), "first account") {
		t.Errorf("got %v", err)
	}
}
