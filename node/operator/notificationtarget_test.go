package operator_test

import (
	"strings"
	"testing"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/operator/operatortest"
)

func TestNotificationTargetsKeepTheirSecrets(t *testing.T) {
	r := operatortest.New(t)
	hook := admin.NotificationTarget{Name: "hook", Kind: fsm.TargetWebhook, URL: "https://user:pass@example.com/services/key?x=query", Token: "token"}
	if _, err := r.AddNotificationTarget(t.Context(), hook); err != nil {
		t.Fatal(err)
	}
	bus := admin.NotificationTarget{Name: "bus", Kind: fsm.TargetNATS, URL: "nats://example.com:4222", Subject: "a.b", Account: operatortest.First}
	if _, err := r.AddNotificationTarget(t.Context(), bus); err != nil {
		t.Fatal(err)
	}
	all, err := r.NotificationTargets(t.Context())
	if err != nil || len(all) != 2 || all[1].URL != "https://example.com/…" || !all[1].Secret || all[1].Token != "" {
		t.Errorf("%+v, %v", all, err)
	}
	if want := "arn:aws:lambda:eu-north-1:" + string(operatortest.First) + ":function:bus"; all[0].ARNs[2] != want {
		t.Errorf("%q, want %s", all[0].ARNs, want)
	}
	if err := r.Control.View(func(v *fsm.View) error {
		for _, n := range fsm.NotificationTargets.From(v, "") {
			for _, secret := range []string{"pass", "key", "query", "token"} {
				if strings.Contains(n.Shown+string(n.URL)+string(n.Token), secret) {
					t.Errorf("the record shows %q", secret)
				}
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		in   func(*admin.NotificationTarget)
		want string
	}{
		{func(*admin.NotificationTarget) {}, "remove it first"},
		{func(x *admin.NotificationTarget) { x.Name = "a b" }, "invalid target name"},
		{func(x *admin.NotificationTarget) { x.Name, x.URL = "n", "example.com" }, "invalid target URL"},
		{func(x *admin.NotificationTarget) { x.Name, x.URL = "n", "file://host/etc" }, "http or https"},
		{func(x *admin.NotificationTarget) { x.Name, x.Kind = "n", "kafka" }, "invalid target kind"},
		{func(x *admin.NotificationTarget) { x.Name, x.Account = "n", "999999999999" }, "account 999999999999 not found"},
		{func(x *admin.NotificationTarget) { x.Name, x.Token = "n", strings.Repeat("x", 9000) }, "exceed"},
		{func(x *admin.NotificationTarget) { x.Name, x.Kind, x.URL, x.Token = "n", "nats", "nats://h", "" }, "subject"},
	} {
		in := hook
		x.in(&in)
		if _, err := r.AddNotificationTarget(t.Context(), in); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%+v: %v", in, err)
		}
	}
	if err := r.RemoveNotificationTarget(t.Context(), "hook"); err != nil {
		t.Error(err)
	}
	if err := r.RemoveNotificationTarget(t.Context(), "hook"); err == nil || !strings.Contains(err.Error(), "not found") {
		t.Errorf("again: %v", err)
	}
}
