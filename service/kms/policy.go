package kms

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/kms"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/fsm"
)

// policyName is the only name that the policy of a key can have.
const policyName = "default"

// maxPolicy is the largest policy in bytes.
const maxPolicy = 32 << 10

// managedPolicy describes who may use the AWS managed key. Its arguments are the account and the region.
const managedPolicy = `{
  "Version" : "2012-10-17",
  "Statement" : [ {
    "Effect" : "Allow",
    "Principal" : { "AWS" : "*" },
    "Action" : [ "kms:Encrypt", "kms:Decrypt", "kms:GenerateDataKey*" ],
    "Resource" : "*",
    "Condition" : { "StringEquals" : {
      "kms:CallerAccount" : "%[1]s",
      "kms:ViaService" : [ "ec2.%[2]s.amazonaws.com", "s3.%[2]s.amazonaws.com", "ssm.%[2]s.amazonaws.com" ]
    } }
  }, {
    "Effect" : "Allow",
    "Principal" : { "AWS" : "arn:aws:iam::%[1]s:root" },
    "Action" : [ "kms:Describe*", "kms:Get*", "kms:List*" ],
    "Resource" : "*"
  } ]
}`

// checkPolicy checks the new policy of a key and records the users and roles that it names. Unless bypass is set, it
// refuses a policy that the caller could not replace.
func (s *Service) checkPolicy(v *fsm.View, c *principal.Caller, x *fsm.CustomerKey, bypass bool) (err error) {
	if len(x.Policy) > maxPolicy {
		return bad("LimitExceededException", "The policy has more than %d bytes.", maxPolicy)
	}
	x.Trusted, err = s.cfg.ReadPolicy(v, x.Policy)
	if syntax := (*policy.MalformedError)(nil); errors.As(err, &syntax) {
		return bad("MalformedPolicyDocumentException", "The policy cannot be parsed: %s", strings.TrimSpace(syntax.Message+" "+syntax.Detail))
	}
	if err != nil || bypass {
		return err
	}
	if may, err := s.cfg.MayPutPolicy(v, c, x); err != nil || may {
		return err
	}
	return bad("MalformedPolicyDocumentException",
		"The new key policy will not allow you to update the key policy in the future.")
}

// PutKeyPolicy replaces the policy of a key, in any state: cancelling a deletion may need a new policy first.
func (s *Service) PutKeyPolicy(ctx context.Context, c *principal.Caller, in *sdk.PutKeyPolicyInput) (*sdk.PutKeyPolicyOutput, error) {
	if err := checkPolicyName(in.PolicyName); err != nil {
		return nil, err
	}
	_, err := s.change(ctx, c, in.KeyId, func(d *fsm.Draft, x *fsm.CustomerKey) (bool, error) {
		x.Policy = *in.Policy
		return true, s.checkPolicy(d.View(), c, x, in.BypassPolicyLockoutSafetyCheck)
	})
	return &sdk.PutKeyPolicyOutput{}, err
}

func checkPolicyName(name *string) error {
	if n := aws.ToString(name); n != "" && n != policyName {
		return bad("NotFoundException", "No such policy exists: the only valid policy name is %s.", policyName)
	}
	return nil
}

// GetKeyPolicy returns the policy of a key.
func (s *Service) GetKeyPolicy(ctx context.Context, c *principal.Caller, in *sdk.GetKeyPolicyInput) (*sdk.GetKeyPolicyOutput, error) {
	if err := checkPolicyName(in.PolicyName); err != nil {
		return nil, err
	}
	out := &sdk.GetKeyPolicyOutput{PolicyName: aws.String(policyName)}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		x, err := s.inspect(v, c, in.KeyId)
		out.Policy = aws.String(x.PolicyNow(v))
		return err
	})
}

// ListKeyPolicies returns the name of the only policy.
func (s *Service) ListKeyPolicies(ctx context.Context, c *principal.Caller, in *sdk.ListKeyPoliciesInput) (*sdk.ListKeyPoliciesOutput, error) {
	return &sdk.ListKeyPoliciesOutput{PolicyNames: []string{policyName}}, s.steps.Read(ctx, func(v *fsm.View) error {
		_, err := s.inspect(v, c, in.KeyId)
		return err
	})
}
