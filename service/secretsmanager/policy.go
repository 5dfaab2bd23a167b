package secretsmanager

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

const (
	publicMessage  = "The resource policy grants broad access to the secret. Name its principals, or add a condition."
	lockoutMessage = "This resource policy will not allow you to manage this secret in the future."
)

// policyFindings are the risks of a well-formed policy.
type policyFindings struct{ public, lockout bool }

// setPolicy gives a secret a policy. An empty record stands for any secret.
func (s *Service) setPolicy(v *fsm.View, c *principal.Caller, x *secretsfsm.Secret, text string) (policyFindings, error) {
	doc, trusted, err := access.ReadResourcePolicy(v, text)
	if syntax := (*policy.MalformedError)(nil); errors.As(err, &syntax) {
		err = bad("MalformedPolicyDocumentException", "The policy cannot be parsed: %s",
			strings.TrimSpace(syntax.Message+" "+syntax.Detail))
	}
	if err != nil {
		return policyFindings{}, err
	}
	x.Policy, x.Trusted = text, trusted
	if x.ARN == "" {
		return policyFindings{public: doc.Public()}, nil
	}
	may, err := s.cfg.MayPutPolicy(v, c, x)
	return policyFindings{public: doc.Public(), lockout: !may}, err
}

// PutResourcePolicy replaces the policy of a secret.
func (s *Service) PutResourcePolicy(
	ctx context.Context, c *principal.Caller, in *sdk.PutResourcePolicyInput,
) (*sdk.PutResourcePolicyOutput, error) {
	x, err := s.update(ctx, c, *in.SecretId, func(d *fsm.Draft, x *secretsfsm.Secret) error {
		found, err := s.setPolicy(d.View(), c, x, *in.ResourcePolicy)
		switch {
		case err != nil:
			return err
		case found.public && aws.ToBool(in.BlockPublicPolicy):
			return bad("PublicPolicyException", publicMessage)
		case found.lockout:
			return bad("MalformedPolicyDocumentException", lockoutMessage)
		}
		return nil
	})
	return &sdk.PutResourcePolicyOutput{ARN: &x.ARN, Name: &x.Name}, err
}

// ValidateResourcePolicy checks a policy without storing it.
func (s *Service) ValidateResourcePolicy(
	ctx context.Context, c *principal.Caller, in *sdk.ValidateResourcePolicyInput,
) (*sdk.ValidateResourcePolicyOutput, error) {
	var found policyFindings
	err := s.steps.Read(ctx, func(v *fsm.View) (err error) {
		var x secretsfsm.Secret
		if in.SecretId != nil {
			if x, err = findActive(v, c, *in.SecretId); err != nil {
				return err
			}
		}
		found, err = s.setPolicy(v, c, &x, *in.ResourcePolicy)
		return err
	})
	failed := []types.ValidationErrorsEntry{}
	add := func(fails bool, check, message string) {
		if fails {
			failed = append(failed, types.ValidationErrorsEntry{CheckName: &check, ErrorMessage: &message})
		}
	}
	add(found.public, "PUBLIC_ACCESS_CHECK", publicMessage)
	add(found.lockout, "LOCKOUT_CHECK", lockoutMessage)
	return &sdk.ValidateResourcePolicyOutput{PolicyValidationPassed: len(failed) == 0, ValidationErrors: failed}, err
}

// GetResourcePolicy returns the policy of a secret, if it has one.
func (s *Service) GetResourcePolicy(
	ctx context.Context, c *principal.Caller, in *sdk.GetResourcePolicyInput,
) (out *sdk.GetResourcePolicyOutput, err error) {
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		x, err := findActive(v, c, *in.SecretId)
		out = &sdk.GetResourcePolicyOutput{ARN: &x.ARN, Name: &x.Name, ResourcePolicy: operation.Optional(x.PolicyNow(v))}
		return err
	})
	return out, err
}

// DeleteResourcePolicy removes the policy of a secret.
func (s *Service) DeleteResourcePolicy(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteResourcePolicyInput,
) (*sdk.DeleteResourcePolicyOutput, error) {
	x, err := s.update(ctx, c, *in.SecretId, func(_ *fsm.Draft, x *secretsfsm.Secret) error {
		x.Policy, x.Trusted = "", nil
		return nil
	})
	return &sdk.DeleteResourcePolicyOutput{ARN: &x.ARN, Name: &x.Name}, err
}
