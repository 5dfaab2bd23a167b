package dlm

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/dlm"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/dlm/dlmfsm"
)

// state returns the state of a policy, and the message about it.
func state(x *dlmfsm.SnapshotPolicy) (types.GettablePolicyStateValues, string) {
	switch {
	case !x.Enabled:
		return types.GettablePolicyStateValuesDisabled, string(types.GettablePolicyStateValuesDisabled)
	case x.Failure != "":
		return types.GettablePolicyStateValuesError, x.Failure
	}
	return types.GettablePolicyStateValuesEnabled, string(types.GettablePolicyStateValuesEnabled)
}

// GetLifecyclePolicy describes a policy.
func (s *Service) GetLifecyclePolicy(ctx context.Context, c *principal.Caller, in *sdk.GetLifecyclePolicyInput) (*sdk.GetLifecyclePolicyOutput, error) {
	x, err := s.own(ctx, c, *in.PolicyId)
	if err != nil {
		return nil, err
	}
	details, err := detailsOf(&x)
	if err != nil {
		return nil, err
	}
	is, message := state(&x)
	return &sdk.GetLifecyclePolicyOutput{Policy: &types.LifecyclePolicy{
		PolicyId: aws.String(string(x.ID)), PolicyArn: aws.String(x.ARN(s.cfg.Region)), Description: &x.Description, ExecutionRoleArn: &x.Role, State: is, StatusMessage: &message,
		DateCreated: operation.Time(x.Created), DateModified: operation.Time(x.Modified), PolicyDetails: details, Tags: tagsOut(x.Tags), DefaultPolicy: aws.Bool(x.Default != ""),
	}}, nil
}

// own reads an account's policy.
func (s *Service) own(ctx context.Context, c *principal.Caller, id string) (x dlmfsm.SnapshotPolicy, err error) {
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		x, err = policy(fsm.NewDraft(v), c, id)
		return err
	})
	return x, err
}

// GetLifecyclePolicies lists policies. Of a filter with several values, one is enough.
func (s *Service) GetLifecyclePolicies(ctx context.Context, c *principal.Caller, in *sdk.GetLifecyclePoliciesInput) (*sdk.GetLifecyclePoliciesOutput, error) {
	out := &sdk.GetLifecyclePoliciesOutput{Policies: []types.LifecyclePolicySummary{}}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		for _, id := range in.PolicyIds {
			if _, err := policy(fsm.NewDraft(v), c, id); err != nil {
				return err
			}
		}
		for _, x := range dlmfsm.SnapshotPolicies.By(v, fsm.ByAccount, c.Account) {
			d, err := detailsOf(&x)
			if err != nil {
				return err
			}
			if is, _ := state(&x); matches(in, &x, d) {
				out.Policies = append(out.Policies, types.LifecyclePolicySummary{
					PolicyId: aws.String(string(x.ID)), Description: &x.Description, State: is, PolicyType: d.PolicyType, Tags: tagsOut(x.Tags), DefaultPolicy: aws.Bool(x.Default != ""),
				})
			}
		}
		operation.SortByKey(out.Policies, func(x types.LifecyclePolicySummary) string { return *x.PolicyId })
		return nil
	})
}

// matches tells whether a listing includes a policy.
func matches(in *sdk.GetLifecyclePoliciesInput, x *dlmfsm.SnapshotPolicy, d *types.PolicyDetails) bool {
	is, _ := state(x)
	resources := append(slices.Clone(d.ResourceTypes), d.ResourceType)
	var added []types.Tag
	for _, n := range d.Schedules {
		added = append(added, n.TagsToAdd...)
	}
	named := func(tags []types.Tag) (out []string) {
		for _, t := range tags {
			out = append(out, aws.ToString(t.Key)+"="+aws.ToString(t.Value))
		}
		return out
	}
	return meet(in.PolicyIds, []string{string(x.ID)}) && (in.State == "" || in.State == is) && meet(in.ResourceTypes, resources) &&
		meet(in.TargetTags, named(d.TargetTags)) && meet(in.TagsToAdd, named(added)) &&
		(in.DefaultPolicyType == "" || x.Default != "" && (in.DefaultPolicyType == types.DefaultPoliciesTypeValuesAll || string(in.DefaultPolicyType) == x.Default))
}

// meet tells whether one of the wanted values is there, or none is wanted.
func meet[T comparable](wanted, have []T) bool {
	return len(wanted) == 0 || slices.ContainsFunc(wanted, func(w T) bool { return slices.Contains(have, w) })
}
