package operator_test

import (
	"strings"
	"testing"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/operator/operatortest"
)

func TestPublicNamesOfImages(t *testing.T) {
	r, ctx := operatortest.New(t), t.Context()
	const name = "/aws/service/debian/release/13/latest/amd64"
	if _, err := r.SetImageAlias(ctx, admin.ImageAlias{Name: name, Image: "ami-9"}); err == nil || !strings.Contains(err.Error(), "image ami-9 not found") {
		t.Errorf("an image that is not there: %v", err)
	}
	if _, err := r.SetImageAlias(ctx, admin.ImageAlias{Name: "/debian", Image: "ami-9"}); err == nil || !strings.Contains(err.Error(), "start with /aws/service/") {
		t.Errorf("a name that an account could have: %v", err)
	}
	if err := r.Control.Propose(ctx, &fsm.RegisterImage{Image: fsm.Image{ID: "ami-9", Account: operatortest.First, Name: "debian", Public: true}}); err != nil {
		t.Fatal(err)
	}
	want := admin.ImageAlias{Name: name, Image: "ami-9", Public: true}
	for range 2 {
		if got, err := r.SetImageAlias(ctx, admin.ImageAlias{Name: name, Image: "ami-9"}); err != nil || got != want {
			t.Errorf("%+v, %v", got, err)
		}
	}
	if all, err := r.ImageAliases(ctx); err != nil || len(all) != 1 || all[0] != want {
		t.Errorf("%+v, %v", all, err)
	}
	if err := r.RemoveImageAlias(ctx, name); err != nil {
		t.Error(err)
	}
	if err := r.RemoveImageAlias(ctx, name); err == nil || !strings.Contains(err.Error(), "not found") {
		t.Errorf("again: %v", err)
	}
}
