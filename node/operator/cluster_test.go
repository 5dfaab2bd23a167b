package operator_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/operator"
	"hive/node/operator/operatortest"
)

func TestAJoinTokenIsShownOnceAndCanBeRevoked(t *testing.T) {
	r := operatortest.New(t)
	made, err := r.CreateToken(t.Context(), admin.TokenRequest{})
	if err != nil || made.JoinCommand != "join "+made.Token || made.Info.UsesLeft != 1 || made.Info.Expires.Sub(made.Info.Created) != 24*time.Hour {
		t.Fatalf("%+v, %v", made, err)
	}
	if err := r.RevokeToken(t.Context(), made.Info.ID); err != nil {
		t.Fatal(err)
	}
	all, err := r.Tokens(t.Context())
	if i := slices.IndexFunc(all, func(x admin.Token) bool { return x.ID == made.Info.ID }); err != nil || i < 0 || all[i].State != "revoked" {
		t.Errorf("%+v, %v", all, err)
	}
	if err := r.RevokeToken(t.Context(), "nope"); err == nil || !strings.Contains(err.Error(), `token "nope" not found`) {
		t.Errorf("got %v", err)
	}
	if got, want := r.Changes(t, operatortest.First), []string{"CreateJoinToken", "RevokeJoinToken"}; !slices.Equal(got, want) {
		t.Errorf("the trail has %q, want %q", got, want)
	}
}

func TestSettingsAreChangedAllOrNoneAndShownWithoutSecrets(t *testing.T) {
	r := operatortest.New(t)
	before, err := r.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.ChangeSettings(t.Context(), []admin.Setting{{Key: "audit.days", Value: "7"}, {Key: "audit.keep", Value: "many"}}); err == nil {
		t.Error("taken")
	}
	now, err := r.ChangeSettings(t.Context(), []admin.Setting{{Key: "nats.url", Value: "tls://me:s3cr3t@h:4222"}})
	if err != nil || now.Epoch != before.Epoch+1 || !slices.Contains(now.Values, admin.Setting{Key: "nats.url", Value: "tls://me:xxxxx@h:4222"}) ||
		!slices.Contains(now.Values, admin.Setting{Key: "audit.days"}) {
		t.Errorf("%+v, %v", now, err)
	}
	if got, want := r.Changes(t, operatortest.First), []string{"ChangeSettings"}; !slices.Equal(got, want) {
		t.Errorf("the trail has %q, want %q", got, want)
	}
}

func TestOpenVSwitchIsRefusedWhileANodeDoesNotHaveIt(t *testing.T) {
	r := operatortest.New(t)
	change := []admin.Setting{{Key: "network.driver", Value: "openvswitch"}}
	if _, err := r.ChangeSettings(t.Context(), change); !errors.Is(err, cluster.ErrBadInput) || !strings.Contains(err.Error(), "on n-a; install the openvswitch-switch package") {
		t.Errorf("without it: %v", err)
	}
	r.Nodes.Switched = map[fsm.NodeID]bool{"n-a": true}
	if now, err := r.ChangeSettings(t.Context(), change); err != nil || !slices.Contains(now.Values, change[0]) {
		t.Errorf("%+v, %v", now, err)
	}
}

func TestTheAuditTrailIsFollowedUntilTheReaderGoes(t *testing.T) {
	r := operatortest.New(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	names, done := make(chan string), make(chan error, 1)
	go func() {
		done <- r.Audit(ctx, operator.AuditQuery{Follow: true}, func(events []json.RawMessage) error {
			for _, raw := range events {
				var e struct{ EventName string }
				if err := json.Unmarshal(raw, &e); err != nil {
					return err
				}
				names <- e.EventName
			}
			return nil
		})
	}()
	for range 2 {
		if _, err := r.CreateToken(t.Context(), admin.TokenRequest{}); err != nil {
			t.Fatal(err)
		}
		if name := <-names; name != "CreateJoinToken" {
			t.Errorf("got %s", name)
		}
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if err := r.Audit(t.Context(), operator.AuditQuery{Account: "nobody"}, nil); err == nil || !strings.Contains(err.Error(), `account "nobody" not found`) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyARunningInstanceIsConnectedTo(t *testing.T) {
	r := operatortest.New(t)
	if _, err := r.Connect(t.Context(), "i-1", 22); err == nil || !strings.Contains(err.Error(), `instance "i-1" not found`) {
		t.Errorf("got %v", err)
	}
	const id = "i-00000000000000001"
	r.Launch(t, id)
	if _, err := r.Connect(t.Context(), id, 22); err == nil || !strings.Contains(err.Error(), "is pending") {
		t.Errorf("got %v", err)
	}
	r.Run(t, id)
	conn, err := r.Connect(t.Context(), id, 22)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(conn); err != nil || string(got) != id+":22" {
		t.Errorf("got %q, %v", got, err)
	}
	if all, err := r.Instances(); err != nil || len(all) != 1 || all[0].Name != "web" || all[0].Node != "n-b" {
		t.Errorf("%+v, %v", all, err)
	}
}
