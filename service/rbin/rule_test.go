package rbin

import (
	"net/http/httptest"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/rbin"
	"github.com/aws/aws-sdk-go-v2/service/rbin/types"

	"hive/awsd"
	"hive/awsd/api/rbinapi"
	"hive/awsd/catalogue/cataloguetest"
	"hive/ec2/ec2test"
	"hive/service/iam/actions"
)

// rig is the service behind the front door.
type rig struct {
	*ec2test.Rig
	alice, bob *sdk.Client
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{Rig: ec2test.New(t)}
	service := New(r.Env())
	door := httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{}, Services: []awsd.Service{
		{API: rbinapi.API(), Handlers: rbinapi.Bind(service), Access: actions.New(ec2test.Region, r.Group.View).Access("rbin")},
	}})))
	t.Cleanup(door.Close)
	as := func(key string) *sdk.Client {
		return sdk.New(sdk.Options{
			Region: ec2test.Region, BaseEndpoint: &door.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{}, Credentials: credentials.NewStaticCredentialsProvider(key, "secret", ""),
		})
	}
	r.alice, r.bob = as("AKIAALICE"), as("AKIABOB")
	return r
}

func (r *rig) ok(_ any, err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

func (r *rig) create(in sdk.CreateRuleInput) *sdk.CreateRuleOutput {
	r.T.Helper()
	out, err := r.alice.CreateRule(r.T.Context(), &in)
	r.ok(out, err)
	return out
}

func (r *rig) get(id *string) *sdk.GetRuleOutput {
	r.T.Helper()
	out, err := r.alice.GetRule(r.T.Context(), &sdk.GetRuleInput{Identifier: id})
	r.ok(out, err)
	return out
}

func refused(t *testing.T, code string) func(any, error) {
	return func(_ any, err error) { t.Helper(); ec2test.WantCode(t, err, code) }
}

func days(n int32) *types.RetentionPeriod {
	return &types.RetentionPeriod{RetentionPeriodValue: &n, RetentionPeriodUnit: types.RetentionPeriodUnitDays}
}

func delay(n int32) *types.LockConfiguration {
	return &types.LockConfiguration{UnlockDelay: &types.UnlockDelay{UnlockDelayValue: &n, UnlockDelayUnit: types.UnlockDelayUnitDays}}
}

var prod = []types.ResourceTag{{ResourceTagKey: aws.String("env"), ResourceTagValue: aws.String("prod")}}

func TestARuleIsCreatedChangedAndDeleted(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	made := r.create(sdk.CreateRuleInput{
		ResourceType: "EBS_SNAPSHOT", RetentionPeriod: days(3), Description: aws.String("d"), ResourceTags: prod, Tags: []types.Tag{{Key: aws.String("a"), Value: aws.String("1")}},
	})
	id := made.Identifier
	if want := "arn:aws:rbin:" + ec2test.Region + ":" + ec2test.AliceID + ":rule/" + *id; len(*id) != 11 || *made.RuleArn != want || made.Status != "available" || made.LockState != "" {
		t.Errorf("%s, %s: %+v", *id, *made.RuleArn, made)
	}
	r.ok(r.alice.UpdateRule(ctx, &sdk.UpdateRuleInput{Identifier: id, RetentionPeriod: days(365)}))
	if x := r.get(id); *x.RetentionPeriod.RetentionPeriodValue != 365 || *x.Description != "d" || len(x.ResourceTags) != 1 {
		t.Errorf("with another period: %+v", x)
	}
	r.ok(r.alice.UpdateRule(ctx, &sdk.UpdateRuleInput{Identifier: id, ResourceTags: []types.ResourceTag{}, ExcludeResourceTags: prod}))
	if x := r.get(id); len(x.ResourceTags) != 0 || len(x.ExcludeResourceTags) != 1 {
		t.Errorf("for the whole region: %+v", x)
	}

	r.ok(r.alice.TagResource(ctx, &sdk.TagResourceInput{ResourceArn: made.RuleArn, Tags: []types.Tag{{Key: aws.String("b"), Value: aws.String("2")}}}))
	r.ok(r.alice.UntagResource(ctx, &sdk.UntagResourceInput{ResourceArn: made.RuleArn, TagKeys: []string{"a"}}))
	tags, err := r.alice.ListTagsForResource(ctx, &sdk.ListTagsForResourceInput{ResourceArn: made.RuleArn})
	if r.ok(tags, err); len(tags.Tags) != 1 || *tags.Tags[0].Key != "b" {
		t.Errorf("tags: %+v", tags.Tags)
	}

	missing := refused(t, "ResourceNotFoundException")
	missing(r.bob.DeleteRule(ctx, &sdk.DeleteRuleInput{Identifier: id}))
	r.ok(r.alice.DeleteRule(ctx, &sdk.DeleteRuleInput{Identifier: id}))
	missing(r.alice.GetRule(ctx, &sdk.GetRuleInput{Identifier: id}))
}

func TestBadRulesAreRefused(t *testing.T) {
	r, ctx, bad := newRig(t), t.Context(), refused(t, "ValidationException")
	for _, in := range []sdk.CreateRuleInput{
		{ResourceType: "EBS_VOLUME", RetentionPeriod: days(8)},
		{ResourceType: "EC2_IMAGE", RetentionPeriod: days(366)},
		{ResourceType: "EC2_IMAGE", RetentionPeriod: days(0)},
		{ResourceType: "BUCKET", RetentionPeriod: days(1)},
		{ResourceType: "EC2_IMAGE", RetentionPeriod: days(1), ResourceTags: prod, ExcludeResourceTags: prod},
		{ResourceType: "EC2_IMAGE", RetentionPeriod: days(1), ResourceTags: prod, LockConfiguration: delay(7)},
		{ResourceType: "EC2_IMAGE", RetentionPeriod: days(1), ExcludeResourceTags: prod, LockConfiguration: delay(7)},
		{ResourceType: "EC2_IMAGE", RetentionPeriod: days(1), LockConfiguration: delay(6)},
		{ResourceType: "EC2_IMAGE", RetentionPeriod: days(1), Tags: []types.Tag{{Key: aws.String("aws:a"), Value: aws.String("")}}},
	} {
		bad(r.alice.CreateRule(ctx, &in))
	}
	good := sdk.CreateRuleInput{ResourceType: "EBS_VOLUME", RetentionPeriod: days(7), ResourceTags: prod}
	var id *string
	for range maxRulesOfTag {
		id = r.create(good).Identifier
	}
	refused(t, "ServiceQuotaExceededException")(r.alice.CreateRule(ctx, &good))
	r.ok(r.alice.UpdateRule(ctx, &sdk.UpdateRuleInput{Identifier: id, ResourceTags: prod})) // it is one of the five
	bad(r.alice.UpdateRule(ctx, &sdk.UpdateRuleInput{Identifier: id, ResourceType: "EC2_IMAGE"}))
	bad(r.alice.UpdateRule(ctx, &sdk.UpdateRuleInput{Identifier: id, RetentionPeriod: days(8)}))
}

func TestRulesAreListedByTypeTagsAndLockState(t *testing.T) {
	r := newRig(t)
	r.create(sdk.CreateRuleInput{ResourceType: "EBS_VOLUME", RetentionPeriod: days(1)})
	r.create(sdk.CreateRuleInput{ResourceType: "EC2_IMAGE", RetentionPeriod: days(1), ResourceTags: prod})
	r.create(sdk.CreateRuleInput{ResourceType: "EC2_IMAGE", RetentionPeriod: days(2), ExcludeResourceTags: prod})
	r.create(sdk.CreateRuleInput{ResourceType: "EC2_IMAGE", RetentionPeriod: days(4), LockConfiguration: delay(7)})
	for want, in := range map[int32]sdk.ListRulesInput{7: {}, 1: {ResourceTags: prod}, 2: {ExcludeResourceTags: prod}, 4: {LockState: "locked"}, 0: {LockState: "unlocked"}} {
		in.ResourceType, in.MaxResults = "EC2_IMAGE", aws.Int32(1)
		var got int32
		for pages := sdk.NewListRulesPaginator(r.alice, &in); pages.HasMorePages(); {
			page, err := pages.NextPage(t.Context())
			r.ok(page, err)
			for _, x := range page.Rules {
				got += *x.RetentionPeriod.RetentionPeriodValue
			}
		}
		if got != want {
			t.Errorf("%+v: the periods add up to %d, want %d", in, got, want)
		}
	}
}

func TestALockedRuleStaysUntilItsDelayHasPassed(t *testing.T) {
	r, ctx, conflicts := newRig(t), t.Context(), refused(t, "ConflictException")
	id := r.create(sdk.CreateRuleInput{ResourceType: "EBS_SNAPSHOT", RetentionPeriod: days(1)}).Identifier
	unlock := &sdk.UnlockRuleInput{Identifier: id}
	holds := func(want types.LockState) {
		t.Helper()
		if got := r.get(id).LockState; got != want {
			t.Errorf("%q, want %q", got, want)
		}
		conflicts(r.alice.DeleteRule(ctx, &sdk.DeleteRuleInput{Identifier: id}))
		conflicts(r.alice.UpdateRule(ctx, &sdk.UpdateRuleInput{Identifier: id, ExcludeResourceTags: prod}))
		conflicts(r.alice.LockRule(ctx, &sdk.LockRuleInput{Identifier: id, LockConfiguration: delay(7)}))
	}
	conflicts(r.alice.UnlockRule(ctx, unlock))
	for range 2 { // the second lock takes the first unlock back
		r.ok(r.alice.LockRule(ctx, &sdk.LockRuleInput{Identifier: id, LockConfiguration: delay(10)}))
		r.Pass(30 * 24 * time.Hour)
		holds("locked")
		r.ok(r.alice.UnlockRule(ctx, unlock))
		r.Pass(10*24*time.Hour - time.Second)
		holds("pending_unlock")
	}
	if end := r.get(id).LockEndTime; end == nil || !end.Equal(r.Now().Add(time.Second)) {
		t.Errorf("the lock ends at %v", end)
	}
	r.Pass(time.Second)
	if got := r.get(id).LockState; got != "unlocked" {
		t.Errorf("after the delay: %q", got)
	}
	r.ok(r.alice.DeleteRule(ctx, &sdk.DeleteRuleInput{Identifier: id}))
}
