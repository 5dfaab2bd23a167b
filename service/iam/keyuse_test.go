package iam

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/awsd/auth/access"
	"hive/fsm"
)

func TestLastUseOfAKeyIsToldOnceItIsRecorded(t *testing.T) {
	r := newRig(t)
	alice := r.user("alice")
	behind := newFollower(t, r.group)
	now := started
	uses := access.NewUses(access.UsesConfig{Group: r.group, Region: "eu-north-1", Clock: func() time.Time { return now }, Log: slog.New(slog.DiscardHandler)})
	ask := func() (date *time.Time, region, service string) {
		t.Helper()
		got := must(r.GetAccessKeyLastUsed(t.Context(), r.root, &awsiam.GetAccessKeyLastUsedInput{AccessKeyId: &alice.AccessKey}))(t)
		if aws.ToString(got.UserName) != "alice" {
			t.Errorf("user %v", got.UserName)
		}
		u := got.AccessKeyLastUsed
		return u.LastUsedDate, *u.Region, *u.ServiceName
	}
	if date, region, service := ask(); date != nil || region != "N/A" || service != "N/A" {
		t.Errorf("never used: %v %s %s", date, region, service)
	}
	uses.Note(alice, "s3")
	now = now.Add(time.Minute)
	uses.Note(alice, "ec2")
	if date, _, _ := ask(); date != nil {
		t.Error("a request has cost a write")
	}
	uses.Tell(t.Context())
	if date, region, service := ask(); !date.Equal(now) || region != "eu-north-1" || service != "ec2" {
		t.Errorf("%v %s %s", date, region, service)
	}
	// What cannot be recorded is kept.
	behind.down = errors.New("no leader")
	lost := access.NewUses(access.UsesConfig{Group: unreachable{behind}, Region: "r", Clock: func() time.Time { return now }, Log: slog.New(slog.DiscardHandler)})
	now = now.Add(time.Minute)
	lost.Note(alice, "s3")
	lost.Tell(t.Context())
	behind.down = nil
	lost.Tell(t.Context())
	if date, region, service := ask(); !date.Equal(now) || region != "r" || service != "s3" {
		t.Errorf("what could not be recorded at first: %v %s %s", date, region, service)
	}
	_, err := r.GetAccessKeyLastUsed(t.Context(), r.root, &awsiam.GetAccessKeyLastUsedInput{AccessKeyId: aws.String("AKIANOSUCHKEY0000000")})
	wantCode(t, err, 404, "NoSuchEntity")
}

// unreachable is a group that records nothing while it is down.
type unreachable struct{ *follower }

func (u unreachable) Propose(ctx context.Context, cmd fsm.Command) error {
	if u.down != nil {
		return u.down
	}
	return u.leader.Propose(ctx, cmd)
}
