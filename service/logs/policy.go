package logs

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/logs/logsfsm"
)

// AWS's limits on the policies of an account.
const (
	maxPolicies   = 10
	maxPolicyName = 256
)

// policyFor returns the policy that a request names, which has no Revision if it does not exist.
func (s *Service) policyFor(d *fsm.Draft, c *principal.Caller, name, arn, revision *string) (logsfsm.LogPolicy, error) {
	x := logsfsm.LogPolicy{Account: fsm.AccountID(c.Account), Name: aws.ToString(name)}
	if arn != nil {
		g, err := s.find(d.View(), c, *arn)
		if err != nil {
			return x, err
		}
		logsfsm.LogGroups.Read(d, g.Key()) // so that it is not deleted meanwhile
		x.Group, x.Name = g.ID, ""
	} else if x.Name == "" || len(x.Name) > maxPolicyName {
		return x, invalid("Specify a policyName of 1 to 256 characters, or a resourceArn.")
	}
	if old, exists := logsfsm.LogPolicies.Read(d, x.Key()); exists {
		x = old
	}
	if revision != nil && *revision != strconv.FormatInt(x.Revision, 10) {
		return x, errAborted
	}
	return x, nil
}

// PutResourcePolicy creates or replaces a policy of the account, or that of a group.
func (s *Service) PutResourcePolicy(
	ctx context.Context, c *principal.Caller, in *sdk.PutResourcePolicyInput,
) (*sdk.PutResourcePolicyOutput, error) {
	out := &sdk.PutResourcePolicyOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.policyFor(d, c, in.PolicyName, in.ResourceArn, in.ExpectedRevisionId)
		if err != nil {
			return err
		}
		if x.Revision == 0 && len(logsfsm.LogPoliciesOf(d.View(), x.Account, x.Group)) >= maxPolicies {
			return bad("LimitExceededException", "Resource limit exceeded. An account can have %d resource policies.", maxPolicies)
		}
		x.Document, x.Changed, x.Revision = aws.ToString(in.PolicyDocument), s.now(), x.Revision+1
		_, x.Trusted, err = access.ReadResourcePolicy(d.View(), x.Document)
		if syntax, ok := errors.AsType[*policy.MalformedError](err); ok {
			return invalid("Error occurred while parsing accessPolicy. %s", strings.TrimSpace(syntax.Message+" "+syntax.Detail))
		} else if err != nil {
			return err
		}
		logsfsm.LogPolicies.Save(d, x.Key(), x)
		shown := s.policyOut(d.View(), x)
		out.ResourcePolicy, out.RevisionId = &shown, shown.RevisionId
		return nil
	})
}

func (s *Service) policyOut(v *fsm.View, x logsfsm.LogPolicy) types.ResourcePolicy {
	out := types.ResourcePolicy{
		PolicyName: operation.Optional(x.Name), PolicyDocument: aws.String(x.Now(v)), LastUpdatedTime: &x.Changed,
		PolicyScope: types.PolicyScopeAccount,
	}
	if x.Group == "" {
		return out
	}
	for _, g := range logsfsm.LogGroups.By(v, fsm.ByID, string(x.Group)) {
		out.PolicyScope, out.ResourceArn, out.RevisionId = types.PolicyScopeResource, aws.String(s.arn(&g)), aws.String(strconv.FormatInt(x.Revision, 10))
	}
	return out
}

// DeleteResourcePolicy deletes a policy.
func (s *Service) DeleteResourcePolicy(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteResourcePolicyInput,
) (*sdk.DeleteResourcePolicyOutput, error) {
	return &sdk.DeleteResourcePolicyOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.policyFor(d, c, in.PolicyName, in.ResourceArn, in.ExpectedRevisionId)
		if err != nil {
			return err
		}
		if x.Revision == 0 {
			return bad("ResourceNotFoundException", "Policy with name [%s] does not exist", aws.ToString(in.PolicyName)+aws.ToString(in.ResourceArn))
		}
		logsfsm.LogPolicies.Remove(d, x.Key())
		return nil
	})
}

// DescribeResourcePolicies lists the policies of the account, or those of its groups.
func (s *Service) DescribeResourcePolicies(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeResourcePoliciesInput,
) (*sdk.DescribeResourcePoliciesOutput, error) {
	page, err := s.steps.Page(in.NextToken, in.Limit, pageSize)
	if err != nil {
		return nil, err
	}
	out, ofGroups := &sdk.DescribeResourcePoliciesOutput{}, in.PolicyScope == types.PolicyScopeResource || in.ResourceArn != nil
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		prefix := fsm.Key(c.Account, "")
		if in.ResourceArn != nil {
			g, err := s.find(v, c, *in.ResourceArn)
			if err != nil {
				return err
			}
			prefix = fsm.Key(c.Account, string(g.ID), "")
		}
		var all []logsfsm.LogPolicy
		for _, x := range logsfsm.LogPolicies.Scan(v, prefix) {
			if (x.Group != "") == ofGroups {
				all = append(all, x)
			}
		}
		all, out.NextToken = operation.Cut(page, all, func(x logsfsm.LogPolicy) string { return x.Key() })
		out.ResourcePolicies = operation.Each(all, func(x logsfsm.LogPolicy) types.ResourcePolicy { return s.policyOut(v, x) })
		return nil
	})
}
