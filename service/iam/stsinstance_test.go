package iam_test

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/service/sts"
)

// cutOff is a group that a node has lost while down is set.
type cutOff struct {
	*fsmtest.Group
	down error
}

func (g *cutOff) ReadIndex(ctx context.Context) error {
	if g.down != nil {
		return g.down
	}
	return g.Group.ReadIndex(ctx)
}

const trustEC2 = `{"Service":"ec2.amazonaws.com"}`

// instance is an instance with a profile that has the role of that name.
func (w *wire) instance(role string) fsm.Instance {
	w.t.Helper()
	var found fsm.Role
	if err := w.group.View(func(v *fsm.View) error { found, _ = fsm.RoleByName(v, home, role); return nil }); err != nil {
		w.t.Fatal(err)
	}
	w.propose(
		&fsm.CreateInstanceProfile{Profile: fsm.InstanceProfile{Account: home, ID: "AIPAAAAAAAAAAAAAAAAAA", Name: "p", Path: "/"}},
		&fsm.AddRoleToInstanceProfile{Account: home, Profile: "AIPAAAAAAAAAAAAAAAAAA", Role: found.ID},
	)
	return fsm.Instance{ID: "i-00000000000000001", Account: home, VPC: "vpc-1", Address: "172.31.0.5", Profile: "AIPAAAAAAAAAAAAAAAAAA"}
}

func TestInstanceHasItsRolesCredentialsAndNewOnesInTime(t *testing.T) {
	w := newWire(t)
	ctx := t.Context()
	group := &cutOff{Group: w.group}
	node := sts.New(sts.Config{Group: group, Sealer: w.box, Authorizer: w.auth.Authorizer, Clock: w.clock, Rand: rand.Reader, Log: slog.New(slog.DiscardHandler)})
	w.role(home, "web", trusts(trustEC2, `"sts:AssumeRole"`, ""), func(r *fsm.Role) { r.MaxSession = 3600 })
	w.put("AROA", "web", "p", allows("iam:ListUsers", "*"))
	i := w.instance("web")
	first := ok(node.InstanceCredentials(ctx, i, "2.0"))(t)
	if first.Refused != "" || first.Expires.Sub(first.Updated) != 6*time.Hour || !first.Updated.Equal(w.now) || !strings.HasPrefix(first.AccessKeyID, "ASIA") {
		t.Fatalf("%+v", first)
	}
	creds := aws.Credentials{AccessKeyID: first.AccessKeyID, SecretAccessKey: first.SecretAccessKey, SessionToken: first.Token}
	if who := w.identity(creds); *who.Arn != "arn:aws:sts::123456789012:assumed-role/web/i-00000000000000001" {
		t.Errorf("%v", *who.Arn)
	}
	ok(w.iamOf(creds).ListUsers(ctx, nil))(t)
	if s := w.caller(creds).Session; s.Instance != string(i.ID) || s.InstanceVPC != "vpc-1" || s.InstanceIP != "172.31.0.5" || s.Delivery != "2.0" {
		t.Errorf("%+v", s)
	}
	old := ok(node.InstanceCredentials(ctx, i, "1.0"))(t)
	if s := w.caller(aws.Credentials{AccessKeyID: old.AccessKeyID, SecretAccessKey: old.SecretAccessKey, SessionToken: old.Token}).Session; s.Delivery != "1.0" {
		t.Errorf("by version 1: %+v", s)
	}
	w.pass(3*time.Hour - time.Second)
	if again := ok(node.InstanceCredentials(ctx, i, "2.0"))(t); again != first {
		t.Error("new ones before half of the life is over")
	}
	w.pass(time.Second)
	group.down = errors.New("no quorum")
	if kept := ok(node.InstanceCredentials(ctx, i, "2.0"))(t); kept != first {
		t.Error("without a quorum what is good still is not given")
	}
	group.down = nil
	second := ok(node.InstanceCredentials(ctx, i, "2.0"))(t)
	if second.AccessKeyID == first.AccessKeyID || second.Expires.Sub(w.now) != 6*time.Hour {
		t.Errorf("%+v", second)
	}
	w.identity(creds) // the old ones last beside the new
	w.pass(6 * time.Hour)
	group.down = errors.New("no quorum")
	if _, err := node.InstanceCredentials(ctx, i, "2.0"); !errors.Is(err, group.down) {
		t.Errorf("credentials that are over: %v", err)
	}
}

func TestInstanceGetsNoCredentialsOfARoleThatIsNotItsOwn(t *testing.T) {
	w := newWire(t)
	ctx := t.Context()
	w.role(home, "web", trusts(trustEC2, `"sts:AssumeRole"`, ""), nil)
	w.role(home, "people", trusts(trustHome, `"sts:AssumeRole"`, ""), nil)
	i := w.instance("web")
	first := ok(w.sts.InstanceCredentials(ctx, i, "2.0"))(t)
	swap := func(from, to fsm.EntityID) {
		t.Helper()
		w.propose(&fsm.RemoveRoleFromInstanceProfile{Account: home, Profile: i.Profile, Role: from})
		if to != "" {
			w.propose(&fsm.AddRoleToInstanceProfile{Account: home, Profile: i.Profile, Role: to})
		}
	}
	var people fsm.Role
	if err := w.group.View(func(v *fsm.View) error { people, _ = fsm.RoleByName(v, home, "people"); return nil }); err != nil {
		t.Fatal(err)
	}
	swap(first.Role, people.ID)
	got := ok(w.sts.InstanceCredentials(ctx, i, "2.0"))(t)
	if got.Token != "" || !strings.Contains(got.Refused, "EC2 cannot assume the role people") {
		t.Errorf("%+v", got)
	}
	swap(people.ID, "")
	for name, i := range map[string]fsm.Instance{
		"empty profile": i, "no profile": {ID: "i-1", Account: home}, "another account's": {ID: "i-1", Account: abroad, Profile: i.Profile},
	} {
		if _, err := w.sts.InstanceCredentials(ctx, i, "2.0"); !errors.Is(err, sts.ErrNoRole) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
