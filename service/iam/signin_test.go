package iam

import (
	"errors"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
)

func TestAUserSignsInWithThePassword(t *testing.T) {
	r := newRig(t)
	r.user("alice")
	if err := r.login("alice", goodPassword); err != nil {
		t.Fatal(err)
	}
	ask := SignIn{Account: account, User: "alice", Password: goodPassword}
	got, err := r.SignIn(t.Context(), ask)
	if err != nil || got.Account != account || got.User == "" || !got.MFA.IsZero() {
		t.Fatalf("%+v, %v", got, err)
	}
	must(r.CreateAccountAlias(t.Context(), r.root, &awsiam.CreateAccountAliasInput{AccountAlias: aws.String("acme")}))(t)
	if _, err := r.SignIn(t.Context(), SignIn{Account: "acme", User: "alice", Password: goodPassword}); err != nil {
		t.Errorf("by the alias: %v", err)
	}
	for name, wrong := range map[string]SignIn{
		"password": {Account: account, User: "alice", Password: goodPassword + "x"},
		"user":     {Account: account, User: "bob", Password: goodPassword},
		"account":  {Account: "999999999999", User: "alice", Password: goodPassword},
		"nothing":  {},
	} {
		if _, err := r.SignIn(t.Context(), wrong); !errors.Is(err, ErrSignIn) {
			t.Errorf("a wrong %s: %v", name, err)
		}
	}
}

func TestWrongPasswordsAreLimited(t *testing.T) {
	r := newRig(t)
	r.user("alice")
	if err := r.login("alice", goodPassword); err != nil {
		t.Fatal(err)
	}
	for range triesPerStep {
		if _, err := r.SignIn(t.Context(), SignIn{Account: account, User: "alice", Password: "guess"}); !errors.Is(err, ErrSignIn) {
			t.Fatal(err)
		}
	}
	ask := SignIn{Account: account, User: "alice", Password: goodPassword}
	if _, err := r.SignIn(t.Context(), ask); !errors.Is(err, ErrTooManyTries) {
		t.Errorf("after %d wrong ones: %v", triesPerStep, err)
	}
	if _, err := r.at(started.Add(time.Minute)).SignIn(t.Context(), ask); err != nil {
		t.Errorf("a minute later: %v", err)
	}
}

func TestAPasswordThatWasSetForOnceIsReplacedAtTheSignIn(t *testing.T) {
	r := newRig(t)
	r.user("alice")
	must(r.CreateLoginProfile(t.Context(), r.root, &awsiam.CreateLoginProfileInput{
		UserName: aws.String("alice"), Password: aws.String(goodPassword), PasswordResetRequired: true,
	}))(t)
	ask := SignIn{Account: account, User: "alice", Password: goodPassword}
	if _, err := r.SignIn(t.Context(), ask); !errors.Is(err, ErrNewPassword) {
		t.Fatalf("without a new one: %v", err)
	}
	ask.NewPassword = "weak"
	_, err := r.SignIn(t.Context(), ask)
	wantCode(t, err, 400, "PasswordPolicyViolation")
	ask.NewPassword = goodPassword + "2"
	if _, err := r.SignIn(t.Context(), ask); err != nil {
		t.Fatal(err)
	}
	if _, err := r.SignIn(t.Context(), ask); !errors.Is(err, ErrSignIn) {
		t.Errorf("the old one again: %v", err)
	}
	if _, err := r.SignIn(t.Context(), SignIn{Account: account, User: "alice", Password: goodPassword + "2"}); err != nil {
		t.Errorf("the new one: %v", err)
	}
}
