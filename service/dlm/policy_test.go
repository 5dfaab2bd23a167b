package dlm

import (
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/dlm"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestAPolicyComesBackWithTheDefaultsOfAWS(t *testing.T) {
	r := newRig(t)
	d := &types.PolicyDetails{
		ResourceTypes: []types.ResourceTypeValues{"INSTANCE"}, TargetTags: []types.Tag{{Key: aws.String("a"), Value: aws.String("b")}},
		Parameters: &types.Parameters{ExcludeBootVolume: aws.Bool(true)},
		Schedules: []types.Schedule{
			{Name: aws.String("s"), CreateRule: &types.CreateRule{Interval: aws.Int32(12)}, RetainRule: &types.RetainRule{Count: aws.Int32(3)}},
			{Name: aws.String("t"), CreateRule: &types.CreateRule{CronExpression: aws.String("cron(0 17 ? * FRI *)")}, RetainRule: &types.RetainRule{Interval: aws.Int32(2), IntervalUnit: "WEEKS"}, CopyTags: aws.Bool(true)},
		},
	}
	id := r.create(d)
	d.PolicyType, d.PolicyLanguage, d.ResourceLocations = "EBS_SNAPSHOT_MANAGEMENT", "STANDARD", []types.ResourceLocationValues{"CLOUD"}
	d.Schedules[0].CopyTags, d.Schedules[0].RetainRule.Interval = aws.Bool(false), aws.Int32(0)
	d.Schedules[0].CreateRule = &types.CreateRule{Interval: aws.Int32(12), IntervalUnit: "HOURS", Times: []string{"09:00"}, Location: "CLOUD"}
	d.Schedules[1].CreateRule.Location = "CLOUD"
	p := r.get(id)
	if !reflect.DeepEqual(p.PolicyDetails, d) {
		t.Errorf("details %+v, want %+v", p.PolicyDetails, d)
	}
	if *p.PolicyArn != "arn:aws:dlm:"+ec2test.Region+":"+ec2test.AliceID+":policy/"+id || p.State != "ENABLED" || *p.DefaultPolicy || !p.DateCreated.Equal(r.Now().Truncate(1e6)) || !p.DateModified.Equal(*p.DateCreated) {
		t.Errorf("policy %+v", p)
	}
}

func TestPoliciesAreListedByEachFilter(t *testing.T) {
	r := newRig(t)
	first := daily(count(1))
	first.Schedules[0].TagsToAdd = []types.Tag{{Key: aws.String("by"), Value: aws.String("dlm")}}
	volumes := r.create(first)
	second := daily(count(1))
	second.ResourceTypes, second.TargetTags[0].Value = []types.ResourceTypeValues{"INSTANCE"}, aws.String("no")
	instances := r.create(second)
	if _, err := r.client.UpdateLifecyclePolicy(t.Context(), &sdk.UpdateLifecyclePolicyInput{PolicyId: &instances, State: "DISABLED", Description: aws.String("off")}); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		in   sdk.GetLifecyclePoliciesInput
		want []string
	}{
		"none":            {sdk.GetLifecyclePoliciesInput{}, []string{volumes, instances}},
		"ids":             {sdk.GetLifecyclePoliciesInput{PolicyIds: []string{instances}}, []string{instances}},
		"state":           {sdk.GetLifecyclePoliciesInput{State: "DISABLED"}, []string{instances}},
		"resource types":  {sdk.GetLifecyclePoliciesInput{ResourceTypes: []types.ResourceTypeValues{"VOLUME"}}, []string{volumes}},
		"target tags":     {sdk.GetLifecyclePoliciesInput{TargetTags: []string{"backup=no", "backup=never"}}, []string{instances}},
		"tags to add":     {sdk.GetLifecyclePoliciesInput{TagsToAdd: []string{"by=dlm"}}, []string{volumes}},
		"default policy":  {sdk.GetLifecyclePoliciesInput{DefaultPolicyType: "ALL"}, nil},
		"several filters": {sdk.GetLifecyclePoliciesInput{State: "ENABLED", TargetTags: []string{"backup=no"}}, nil},
	} {
		out, err := r.client.GetLifecyclePolicies(t.Context(), &c.in)
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]bool{}
		for _, p := range out.Policies {
			got[*p.PolicyId] = true
		}
		want := map[string]bool{}
		for _, id := range c.want {
			want[id] = true
		}
		if !maps.Equal(got, want) {
			t.Errorf("filter %s: %v, want %v", name, got, want)
		}
	}
	_, err := r.client.GetLifecyclePolicies(t.Context(), &sdk.GetLifecyclePoliciesInput{PolicyIds: []string{"policy-0123"}})
	ec2test.WantCode(t, err, "ResourceNotFoundException")
}

func TestTagsOfPolicies(t *testing.T) {
	r := newRig(t)
	arn := r.get(r.create(daily(count(1)))).PolicyArn
	if _, err := r.client.TagResource(t.Context(), &sdk.TagResourceInput{ResourceArn: arn, Tags: map[string]string{"a": "1", "b": "2"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.client.UntagResource(t.Context(), &sdk.UntagResourceInput{ResourceArn: arn, TagKeys: []string{"a"}}); err != nil {
		t.Fatal(err)
	}
	out, err := r.client.ListTagsForResource(t.Context(), &sdk.ListTagsForResourceInput{ResourceArn: arn})
	if err != nil || !maps.Equal(out.Tags, map[string]string{"b": "2"}) {
		t.Errorf("%v, %v", out, err)
	}
	_, err = r.client.TagResource(t.Context(), &sdk.TagResourceInput{ResourceArn: arn, Tags: map[string]string{"aws:a": "1"}})
	ec2test.WantCode(t, err, "InvalidRequestException")
	_, err = r.client.ListTagsForResource(t.Context(), &sdk.ListTagsForResourceInput{ResourceArn: aws.String(strings.Replace(*arn, ec2test.Region, "us-east-1", 1))})
	ec2test.WantCode(t, err, "ResourceNotFoundException")
}

func TestADeletedPolicyLeavesItsSnapshots(t *testing.T) {
	r := newRig(t)
	r.volume(vol, "backup=yes")
	id := r.create(daily(count(1)))
	r.look(60 * 60 * 1e9)
	_, err := r.bob.DeleteLifecyclePolicy(t.Context(), &sdk.DeleteLifecyclePolicyInput{PolicyId: &id})
	ec2test.WantCode(t, err, "ResourceNotFoundException")
	if _, err := r.client.DeleteLifecyclePolicy(t.Context(), &sdk.DeleteLifecyclePolicyInput{PolicyId: &id}); err != nil {
		t.Fatal(err)
	}
	_, err = r.client.GetLifecyclePolicy(t.Context(), &sdk.GetLifecyclePolicyInput{PolicyId: &id})
	ec2test.WantCode(t, err, "ResourceNotFoundException")
	r.look(24 * 60 * 60 * 1e9)
	r.want(vol, "02 04:04")
}

func TestAnAccountHasALimitOfPolicies(t *testing.T) {
	r := newRig(t)
	r.Must(&fsm.SetQuota{Account: ec2test.AliceID, Name: "lifecycle-policies", Limit: 1})
	r.create(daily(count(1)))
	_, err := r.client.CreateLifecyclePolicy(t.Context(), &sdk.CreateLifecyclePolicyInput{Description: aws.String("a"), ExecutionRoleArn: aws.String(role), State: "ENABLED", PolicyDetails: daily(count(1))})
	ec2test.WantCode(t, err, "LimitExceededException")
}

func TestWhatCannotBeDoneIsRefusedByName(t *testing.T) {
	r := newRig(t)
	tags := func(key, value string) []types.Tag { return []types.Tag{{Key: &key, Value: &value}} }
	for _, c := range []struct {
		says   string
		change func(*types.PolicyDetails, *types.Schedule)
	}{
		{"IMAGE_MANAGEMENT", func(d *types.PolicyDetails, _ *types.Schedule) { d.PolicyType = "IMAGE_MANAGEMENT" }},
		{"EVENT_BASED_POLICY", func(d *types.PolicyDetails, _ *types.Schedule) { d.PolicyType = "EVENT_BASED_POLICY" }},
		{"SIMPLIFIED", func(d *types.PolicyDetails, _ *types.Schedule) { d.PolicyLanguage = "SIMPLIFIED" }},
		{"OUTPOST", func(d *types.PolicyDetails, _ *types.Schedule) {
			d.ResourceLocations = []types.ResourceLocationValues{"OUTPOST"}
		}},
		{"ResourceTypes", func(d *types.PolicyDetails, _ *types.Schedule) { d.ResourceTypes = nil }},
		{"TargetTags", func(d *types.PolicyDetails, _ *types.Schedule) { d.TargetTags = nil }},
		{"TargetTags", func(d *types.PolicyDetails, _ *types.Schedule) { d.TargetTags = tags("a=b", "c") }},
		{"NoReboot", func(d *types.PolicyDetails, _ *types.Schedule) {
			d.Parameters = &types.Parameters{NoReboot: aws.Bool(true)}
		}},
		{"ExcludeBootVolume", func(d *types.PolicyDetails, _ *types.Schedule) {
			d.Parameters = &types.Parameters{ExcludeBootVolume: aws.Bool(true)}
		}},
		{"CreateInterval", func(d *types.PolicyDetails, _ *types.Schedule) { d.CreateInterval = aws.Int32(1) }},
		{"schedule", func(d *types.PolicyDetails, _ *types.Schedule) { d.Schedules = nil }},
		{"Two schedules", func(d *types.PolicyDetails, s *types.Schedule) { d.Schedules = append(d.Schedules, *s) }},
		{"Name", func(_ *types.PolicyDetails, s *types.Schedule) { s.Name = nil }},
		{"CrossRegionCopyRules", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.CrossRegionCopyRules = []types.CrossRegionCopyRule{{Encrypted: aws.Bool(false), TargetRegion: aws.String("us-east-1")}}
		}},
		{"ArchiveRule", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.ArchiveRule = &types.ArchiveRule{RetainRule: &types.ArchiveRetainRule{RetentionArchiveTier: &types.RetentionArchiveTier{Count: aws.Int32(1)}}}
		}},
		{"DeprecateRule", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.DeprecateRule = &types.DeprecateRule{Count: aws.Int32(1)}
		}},
		{"VariableTags", func(_ *types.PolicyDetails, s *types.Schedule) { s.VariableTags = tags("a", "$(instance-id)") }},
		{"$(color)", func(d *types.PolicyDetails, s *types.Schedule) {
			d.ResourceTypes, s.VariableTags = []types.ResourceTypeValues{"INSTANCE"}, tags("a", "$(color)")
		}},
		{"CreateRule", func(_ *types.PolicyDetails, s *types.Schedule) { s.CreateRule = nil }},
		{"Scripts", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.CreateRule.Scripts = []types.Script{{ExecutionHandler: aws.String("AWS_VSS_BACKUP")}}
		}},
		{"LOCAL_ZONE", func(_ *types.PolicyDetails, s *types.Schedule) { s.CreateRule.Location = "LOCAL_ZONE" }},
		{"hours", func(_ *types.PolicyDetails, s *types.Schedule) { s.CreateRule.Interval = aws.Int32(5) }},
		{"24:00", func(_ *types.PolicyDetails, s *types.Schedule) { s.CreateRule.Times = []string{"24:00"} }},
		{"9:00", func(_ *types.PolicyDetails, s *types.Schedule) { s.CreateRule.Times = []string{"9:00"} }},
		{"Interval", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.CreateRule.CronExpression = aws.String("cron(0 17 ? * FRI *)")
		}},
		{"for one of the day fields", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.CreateRule = &types.CreateRule{CronExpression: aws.String("cron(0 17 * * FRI *)")}
		}},
		{"never run", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.CreateRule = &types.CreateRule{CronExpression: aws.String("cron(0 17 1 1 ? 2020)")}
		}},
		{"RetainRule", func(_ *types.PolicyDetails, s *types.Schedule) { s.RetainRule = nil }},
		{"RetainRule", func(_ *types.PolicyDetails, s *types.Schedule) { s.RetainRule = &types.RetainRule{Count: aws.Int32(0)} }},
		{"RetainRule", func(_ *types.PolicyDetails, s *types.Schedule) { s.RetainRule.Interval = aws.Int32(1) }},
		{"IntervalUnit", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.RetainRule = &types.RetainRule{Interval: aws.Int32(1)}
		}},
		{"100 years", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.RetainRule = &types.RetainRule{Interval: aws.Int32(101), IntervalUnit: "YEARS"}
		}},
		{"more than once in TagsToAdd", func(_ *types.PolicyDetails, s *types.Schedule) {
			s.TagsToAdd = append(tags("a", "b"), tags("a", "c")...)
		}},
		{"aws:", func(_ *types.PolicyDetails, s *types.Schedule) { s.TagsToAdd = tags("aws:a", "b") }},
	} {
		d := daily(count(1))
		c.change(d, &d.Schedules[0])
		_, err := r.client.CreateLifecyclePolicy(t.Context(), &sdk.CreateLifecyclePolicyInput{Description: aws.String("a"), ExecutionRoleArn: aws.String(role), State: "ENABLED", PolicyDetails: d})
		ec2test.WantCode(t, err, "InvalidRequestException")
		if err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%q is not in: %v", c.says, err)
		}
	}
	for says, in := range map[string]*sdk.CreateLifecyclePolicyInput{
		"PolicyDetails":  {ExecutionRoleArn: aws.String(role)},
		"account":        {ExecutionRoleArn: aws.String("arn:aws:iam::" + ec2test.BobID + ":role/dlm"), PolicyDetails: daily(count(1))},
		"CreateInterval": {ExecutionRoleArn: aws.String(role), PolicyDetails: daily(count(1)), CreateInterval: aws.Int32(1)},
		"description":    {ExecutionRoleArn: aws.String(role), PolicyDetails: daily(count(1)), Description: aws.String("a.b")},
	} {
		if in.State = "ENABLED"; in.Description == nil {
			in.Description = aws.String("a")
		}
		_, err := r.client.CreateLifecyclePolicy(t.Context(), in)
		ec2test.WantCode(t, err, "InvalidRequestException")
		if err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("%q is not in: %v", says, err)
		}
	}
}

func TestAnUpdateChangesWhatItNames(t *testing.T) {
	r := newRig(t)
	id := r.create(daily(count(1)))
	before := r.get(id)
	r.Pass(1e9)
	_, err := r.client.UpdateLifecyclePolicy(t.Context(), &sdk.UpdateLifecyclePolicyInput{PolicyId: &id, CopyTags: aws.Bool(false), Description: aws.String("new")})
	if err != nil {
		t.Fatal(err)
	}
	after := r.get(id)
	if *after.Description != "new" || !after.DateModified.After(*before.DateModified) {
		t.Errorf("%s of %s", *after.Description, after.DateModified)
	}
	after.Description, after.DateModified = before.Description, before.DateModified
	if !reflect.DeepEqual(after, before) {
		t.Errorf("%+v, want %+v", after, before)
	}
	for says, in := range map[string]*sdk.UpdateLifecyclePolicyInput{
		"CopyTags": {CopyTags: aws.Bool(true)},
		"account":  {ExecutionRoleArn: aws.String("arn:aws:iam::" + ec2test.BobID + ":role/dlm")},
		"schedule": {PolicyDetails: &types.PolicyDetails{ResourceTypes: []types.ResourceTypeValues{"VOLUME"}, TargetTags: daily(count(1)).TargetTags}},
	} {
		in.PolicyId = &id
		_, err := r.client.UpdateLifecyclePolicy(t.Context(), in)
		ec2test.WantCode(t, err, "InvalidRequestException")
		if err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("%q is not in: %v", says, err)
		}
	}
}
