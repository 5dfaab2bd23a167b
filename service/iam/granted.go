package iam

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// oneOrMore is a JSON string or a list of strings, since policies allow both.
type oneOrMore []string

// UnmarshalJSON accepts a string or a list.
func (l *oneOrMore) UnmarshalJSON(raw []byte) error {
	var one string
	if err := json.Unmarshal(raw, &one); err == nil {
		*l = oneOrMore{one}
		return nil
	}
	return json.Unmarshal(raw, (*[]string)(l))
}

// outline is the part of a policy that shows which services it allows.
type outline struct {
	Statement oneOrMoreStatements
}

type outlined struct {
	Effect            string
	Action, NotAction oneOrMore
}

type oneOrMoreStatements []outlined

// UnmarshalJSON accepts a statement or a list.
func (l *oneOrMoreStatements) UnmarshalJSON(raw []byte) error {
	var one outlined
	if err := json.Unmarshal(raw, &one); err == nil {
		*l = oneOrMoreStatements{one}
		return nil
	}
	return json.Unmarshal(raw, (*[]outlined)(l))
}

func outlineOf(doc string) (o outline, err error) {
	if err := json.Unmarshal([]byte(doc), &o); err != nil {
		return o, fmt.Errorf("read a policy's outline: %w", err)
	}
	return o, nil
}

// grants tells whether a policy allows any action of a service. As in AWS, denials, resources and conditions are ignored.
func (o outline) grants(namespace string) bool {
	return slices.ContainsFunc(o.Statement, func(s outlined) bool {
		if s.Effect != "Allow" {
			return false
		}
		if len(s.NotAction) > 0 {
			return !slices.ContainsFunc(s.NotAction, func(a string) bool { return a == "*" || strings.EqualFold(a, namespace+":*") })
		}
		return slices.ContainsFunc(s.Action, func(a string) bool {
			service, _, _ := strings.Cut(strings.ToLower(a), ":")
			return service == "*" || service == namespace
		})
	})
}

// granting is a policy with its entity.
type granting struct {
	entity    fsm.Entity // the entity that has the policy
	name, arn string     // arn is "" for an inline policy
	outline
}

// grantingOf returns the policies of a user, group or role. A user's include those of its groups.
func grantingOf(v *fsm.View, e fsm.Entity) (out []granting, err error) {
	add := func(name, arn, doc string) {
		o, bad := outlineOf(doc)
		out, err = append(out, granting{e, name, arn, o}), errors.Join(err, bad)
	}
	for _, p := range fsm.InlinePoliciesOf(v, e.Account, e.ID) {
		add(p.Name, "", p.Document)
	}
	for _, a := range fsm.AttachedPoliciesOf(v, e.Account, e.ID) {
		if doc, ok := access.ManagedDocument(v, e.Account, a.ARN); ok {
			add(a.ARN[strings.LastIndexByte(a.ARN, '/')+1:], a.ARN, doc)
		}
	}
	if e.ID.Kind() == fsm.UserEntity {
		for _, g := range fsm.GroupsOfUser(v, e.Account, e.ID) {
			more, bad := grantingOf(v, g.Entity())
			out, err = append(out, more...), errors.Join(err, bad)
		}
	}
	return out, err
}

// out converts a policy for ListPoliciesGrantingServiceAccess.
func (g granting) out() types.PolicyGrantingServiceAccess {
	if g.arn != "" {
		return types.PolicyGrantingServiceAccess{PolicyName: aws.String(g.name), PolicyType: types.PolicyTypeManaged, PolicyArn: aws.String(g.arn)}
	}
	kind := types.PolicyOwnerEntityTypeUser
	switch g.entity.ID.Kind() {
	case fsm.GroupEntity:
		kind = types.PolicyOwnerEntityTypeGroup
	case fsm.RoleEntity:
		kind = types.PolicyOwnerEntityTypeRole
	}
	return types.PolicyGrantingServiceAccess{
		PolicyName: aws.String(g.name), PolicyType: types.PolicyTypeInline, EntityName: aws.String(g.entity.Name), EntityType: kind,
	}
}

// ListPoliciesGrantingServiceAccess lists for each requested service the policies that allow a user, group or role to use it. A
// user's policies include those of its groups. Errors: NoSuchEntity, InvalidInput.
func (s *Service) ListPoliciesGrantingServiceAccess(ctx context.Context, c *principal.Caller, in *awsiam.ListPoliciesGrantingServiceAccessInput) (*awsiam.ListPoliciesGrantingServiceAccessOutput, error) {
	if len(in.ServiceNamespaces) == 0 {
		return nil, param.Broken("serviceNamespaces", "Member must not be null")
	}
	p, err := newPage(in.Marker, nil)
	if err != nil {
		return nil, err
	}
	var policies []granting
	err = s.read(ctx, func(v *fsm.View) error {
		from, err := sourceIn(v, c, in.Arn, "arn")
		if err != nil {
			return err
		}
		policies, err = grantingOf(v, from.entity)
		return err
	})
	if err != nil {
		return nil, err
	}
	entries := []types.ListPoliciesGrantingServiceAccessEntry{}
	for _, namespace := range slices.Compact(slices.Sorted(slices.Values(in.ServiceNamespaces))) {
		entry := types.ListPoliciesGrantingServiceAccessEntry{ServiceNamespace: aws.String(namespace), Policies: []types.PolicyGrantingServiceAccess{}}
		for _, g := range policies {
			if g.grants(strings.ToLower(namespace)) {
				entry.Policies = append(entry.Policies, g.out())
			}
		}
		entries = append(entries, entry)
	}
	entries, next := operation.Cut(p, entries, func(e types.ListPoliciesGrantingServiceAccessEntry) string { return *e.ServiceNamespace })
	return &awsiam.ListPoliciesGrantingServiceAccessOutput{PoliciesGrantingServiceAccess: entries, IsTruncated: next != nil, Marker: next}, nil
}
