package access_test

import (
	"testing"
	"time"

	"hive/awsd/auth/access"
	"hive/fsm"
	"hive/fsm/fsmtest"
)

const owner, neighbour = "111111111111", "222222222222"

// bucketWith returns an authorizer for the bucket "b" with a policy.
func bucketWith(t *testing.T, text string) *access.Authorizer {
	t.Helper()
	g := fsmtest.New(t, fsm.Control)
	propose := func(cmd fsm.Command) {
		t.Helper()
		if err := g.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	propose(&fsm.CreateAccount{Account: fsm.Account{ID: owner}})
	propose(&fsm.CreateAccount{Account: fsm.Account{ID: neighbour}})
	propose(&fsm.CreateBucket{Name: "b", Owner: owner})
	var cmd fsm.Command
	if err := g.View(func(v *fsm.View) error {
		read, err := access.ReadBucketPolicy(v, owner, "b", text)
		cmd = &fsm.SetBucketPolicy{Name: "b", Policy: read}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	propose(cmd)
	return access.NewAuthorizer(g, nil, time.Now)
}

func TestABucketPolicyAdmitsAServiceForOneSource(t *testing.T) {
	a := bucketWith(t, `{"Statement":[{"Effect":"Allow","Principal":{"Service":"logging.s3.amazonaws.com"},"Action":"s3:PutObject",
		"Resource":"arn:aws:s3:::b/log/*","Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::src-*"},"StringEquals":{"aws:SourceAccount":"`+owner+`"}}}]}`)
	ask := access.OnBehalf{Service: "logging.s3.amazonaws.com", Action: "s3:PutObject", Resource: "arn:aws:s3:::b/log/x", Source: "arn:aws:s3:::src-1", Account: owner}
	for name, c := range map[string]struct {
		change func(*access.OnBehalf)
		want   bool
	}{
		"as the policy says": {func(*access.OnBehalf) {}, true},
		"another service":    {func(o *access.OnBehalf) { o.Service = "delivery.logs.amazonaws.com" }, false},
		"another action":     {func(o *access.OnBehalf) { o.Action = "s3:GetObject" }, false},
		"another place":      {func(o *access.OnBehalf) { o.Resource = "arn:aws:s3:::b/x" }, false},
		"another source":     {func(o *access.OnBehalf) { o.Source = "arn:aws:s3:::other" }, false},
		"another account":    {func(o *access.OnBehalf) { o.Account = neighbour }, false},
		"another bucket":     {func(o *access.OnBehalf) { o.Resource = "arn:aws:s3:::c/log/x" }, false},
	} {
		ask := ask
		c.change(&ask)
		if got, err := a.ServiceMay(ask); err != nil || got != c.want {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}
