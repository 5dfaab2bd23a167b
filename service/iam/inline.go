package iam

import (
	"context"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/awsd/auth/param"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// encodeDocument returns a policy document URL-encoded by RFC 3986, as IAM's answers contain it.
func encodeDocument(doc string) *string {
	return aws.String(strings.ReplaceAll(url.QueryEscape(doc), "+", "%20"))
}

// putInline sets an inline policy of an entity and replaces one with the same name. Errors: MalformedPolicyDocument for a document
// that could not be enforced completely, LimitExceeded, NoSuchEntity, UnmodifiableEntity.
func (s *Service) putInline(ctx context.Context, c *principal.Caller, into named, policyName, document *string) error {
	name, err := param.Name(policyName, "policyName", maxPolicyName)
	if err != nil {
		return err
	}
	doc, err := param.Required(document, "policyDocument", maxDocument)
	if err != nil {
		return err
	}
	if err := checkPolicy(doc, policy.Identity); err != nil {
		return err
	}
	return s.decide(ctx, c, text(into.name), func(v *fsm.View) (fsm.Command, error) {
		owner, err := into.changeable(v, c)
		return &fsm.PutInlinePolicy{Account: owner.Account, Owner: owner.ID, Policy: fsm.InlinePolicy{Name: name, Document: doc}}, err
	})
}

// inline returns an inline policy: the names of entity and policy as they were created, and the URL-encoded document.
func (s *Service) inline(ctx context.Context, c *principal.Caller, of named, policyName *string) (owner, name, doc *string, err error) {
	wanted, err := param.Name(policyName, "policyName", maxPolicyName)
	if err != nil {
		return nil, nil, nil, err
	}
	err = s.read(ctx, func(v *fsm.View) error {
		e, err := of.in(v, c)
		if err != nil {
			return err
		}
		found, ok := fsm.InlinePolicyOf(v, e.Account, e.ID, wanted)
		if !ok {
			return fsm.Refuse(fsm.ErrNotFound, string(of.kind)+"-policy", wanted)
		}
		owner, name, doc = aws.String(e.Name), aws.String(found.Name), encodeDocument(found.Document)
		return nil
	})
	return owner, name, doc, err
}

// inlineNames returns a page of the names of an entity's inline policies.
func (s *Service) inlineNames(ctx context.Context, c *principal.Caller, of named, after *string, items *int32) (names []string, next *string, err error) {
	p, err := newPage(after, items)
	if err != nil {
		return nil, nil, err
	}
	names = []string{}
	err = s.read(ctx, func(v *fsm.View) error {
		e, err := of.in(v, c)
		if err != nil {
			return err
		}
		for _, found := range fsm.InlinePoliciesOf(v, e.Account, e.ID) {
			names = append(names, found.Name)
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	names, next = operation.Cut(p, names, func(name string) string { return name })
	return names, next, nil
}

// deleteInline deletes an inline policy. Errors: NoSuchEntity, UnmodifiableEntity.
func (s *Service) deleteInline(ctx context.Context, c *principal.Caller, from named, policyName *string) error {
	name, err := param.Name(policyName, "policyName", maxPolicyName)
	if err != nil {
		return err
	}
	return s.decide(ctx, c, text(from.name), func(v *fsm.View) (fsm.Command, error) {
		owner, err := from.changeable(v, c)
		if _, ok := fsm.InlinePolicyOf(v, owner.Account, owner.ID, name); err == nil && !ok {
			err = fsm.Refuse(fsm.ErrNotFound, string(from.kind)+"-policy", name)
		}
		return &fsm.DeleteInlinePolicy{Account: owner.Account, Owner: owner.ID, Name: name}, err
	})
}

// PutUserPolicy sets an inline policy of a user.
func (s *Service) PutUserPolicy(ctx context.Context, c *principal.Caller, in *awsiam.PutUserPolicyInput) (*awsiam.PutUserPolicyOutput, error) {
	return done[awsiam.PutUserPolicyOutput](s.putInline(ctx, c, aUser(in.UserName), in.PolicyName, in.PolicyDocument))
}

// PutGroupPolicy sets an inline policy of a group.
func (s *Service) PutGroupPolicy(ctx context.Context, c *principal.Caller, in *awsiam.PutGroupPolicyInput) (*awsiam.PutGroupPolicyOutput, error) {
	return done[awsiam.PutGroupPolicyOutput](s.putInline(ctx, c, aGroup(in.GroupName), in.PolicyName, in.PolicyDocument))
}

// PutRolePolicy sets an inline policy of a role.
func (s *Service) PutRolePolicy(ctx context.Context, c *principal.Caller, in *awsiam.PutRolePolicyInput) (*awsiam.PutRolePolicyOutput, error) {
	return done[awsiam.PutRolePolicyOutput](s.putInline(ctx, c, aRole(in.RoleName), in.PolicyName, in.PolicyDocument))
}

// GetUserPolicy returns an inline policy of a user.
func (s *Service) GetUserPolicy(ctx context.Context, c *principal.Caller, in *awsiam.GetUserPolicyInput) (*awsiam.GetUserPolicyOutput, error) {
	owner, name, doc, err := s.inline(ctx, c, aUser(in.UserName), in.PolicyName)
	if err != nil {
		return nil, err
	}
	return &awsiam.GetUserPolicyOutput{UserName: owner, PolicyName: name, PolicyDocument: doc}, nil
}

// GetGroupPolicy returns an inline policy of a group.
func (s *Service) GetGroupPolicy(ctx context.Context, c *principal.Caller, in *awsiam.GetGroupPolicyInput) (*awsiam.GetGroupPolicyOutput, error) {
	owner, name, doc, err := s.inline(ctx, c, aGroup(in.GroupName), in.PolicyName)
	if err != nil {
		return nil, err
	}
	return &awsiam.GetGroupPolicyOutput{GroupName: owner, PolicyName: name, PolicyDocument: doc}, nil
}

// GetRolePolicy returns an inline policy of a role.
func (s *Service) GetRolePolicy(ctx context.Context, c *principal.Caller, in *awsiam.GetRolePolicyInput) (*awsiam.GetRolePolicyOutput, error) {
	owner, name, doc, err := s.inline(ctx, c, aRole(in.RoleName), in.PolicyName)
	if err != nil {
		return nil, err
	}
	return &awsiam.GetRolePolicyOutput{RoleName: owner, PolicyName: name, PolicyDocument: doc}, nil
}

// ListUserPolicies lists the names of a user's inline policies.
func (s *Service) ListUserPolicies(ctx context.Context, c *principal.Caller, in *awsiam.ListUserPoliciesInput) (*awsiam.ListUserPoliciesOutput, error) {
	names, next, err := s.inlineNames(ctx, c, aUser(in.UserName), in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	return &awsiam.ListUserPoliciesOutput{PolicyNames: names, IsTruncated: next != nil, Marker: next}, nil
}

// ListGroupPolicies lists the names of a group's inline policies.
func (s *Service) ListGroupPolicies(ctx context.Context, c *principal.Caller, in *awsiam.ListGroupPoliciesInput) (*awsiam.ListGroupPoliciesOutput, error) {
	names, next, err := s.inlineNames(ctx, c, aGroup(in.GroupName), in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	return &awsiam.ListGroupPoliciesOutput{PolicyNames: names, IsTruncated: next != nil, Marker: next}, nil
}

// ListRolePolicies lists the names of a role's inline policies.
func (s *Service) ListRolePolicies(ctx context.Context, c *principal.Caller, in *awsiam.ListRolePoliciesInput) (*awsiam.ListRolePoliciesOutput, error) {
	names, next, err := s.inlineNames(ctx, c, aRole(in.RoleName), in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	return &awsiam.ListRolePoliciesOutput{PolicyNames: names, IsTruncated: next != nil, Marker: next}, nil
}

// DeleteUserPolicy deletes an inline policy of a user.
func (s *Service) DeleteUserPolicy(ctx context.Context, c *principal.Caller, in *awsiam.DeleteUserPolicyInput) (*awsiam.DeleteUserPolicyOutput, error) {
	return done[awsiam.DeleteUserPolicyOutput](s.deleteInline(ctx, c, aUser(in.UserName), in.PolicyName))
}

// DeleteGroupPolicy deletes an inline policy of a group.
func (s *Service) DeleteGroupPolicy(ctx context.Context, c *principal.Caller, in *awsiam.DeleteGroupPolicyInput) (*awsiam.DeleteGroupPolicyOutput, error) {
	return done[awsiam.DeleteGroupPolicyOutput](s.deleteInline(ctx, c, aGroup(in.GroupName), in.PolicyName))
}

// DeleteRolePolicy deletes an inline policy of a role.
func (s *Service) DeleteRolePolicy(ctx context.Context, c *principal.Caller, in *awsiam.DeleteRolePolicyInput) (*awsiam.DeleteRolePolicyOutput, error) {
	return done[awsiam.DeleteRolePolicyOutput](s.deleteInline(ctx, c, aRole(in.RoleName), in.PolicyName))
}
