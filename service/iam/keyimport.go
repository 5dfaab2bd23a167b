package iam

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// importPath is the path of imported users, groups and policies. An import changes no entity with another path.
const importPath = "/imported/"

// ImportedKey is an access key that was issued elsewhere.
type ImportedKey struct {
	ID, Secret string
	User       string // "" for the root user
	Inactive   bool
	NewUser    *Permissions // if set, the user is created
}

// Permissions are those of an imported user. Policies are documents by name.
type Permissions struct {
	Policies map[string]string
	Groups   map[string]map[string]string // with their policies
	Boundary string
}

// ImportKey adds a key with a given ID and secret. It is for operators only, because IDs are unique across accounts.
// The key is created last, so it never works with only some of its policies.
func (s *Service) ImportKey(ctx context.Context, account fsm.AccountID, k ImportedKey) error {
	if !param.IsKeyID(k.ID) {
		return errors.New("invalid access key ID: expected 3 to 128 letters, digits or characters of _+.@-")
	}
	if len(k.Secret) < 8 || len(k.Secret) > 128 || strings.ContainsFunc(k.Secret, unicode.IsControl) {
		return errors.New("invalid secret key: expected 8 to 128 bytes without control characters")
	}
	if done, err := s.hasKey(ctx, account, k); done || err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // an interrupted client leaves no user without a key
	id := string(account)
	root := &principal.Caller{Account: id, ARN: principal.RootARN(id), UserID: id, Root: true}
	if k.NewUser != nil {
		if err := s.importUser(ctx, root, k.User, k.NewUser); err != nil {
			return err
		}
	}
	owner, err := s.keyOwner(ctx, root, keyOwner{name: k.User}.userName())
	if err != nil {
		return err
	}
	key := fsm.AccessKey{
		Account: account, User: owner.id, ID: fsm.AccessKeyID(k.ID), Inactive: k.Inactive, Created: s.cfg.Clock().Unix(),
	}
	if key.Secret, err = s.cfg.Sealer.Seal([]byte(k.Secret), key.ID.SealContext()); err != nil {
		return err
	}
	return s.propose(ctx, root, &fsm.CreateAccessKey{Key: key}, owner.name)
}

// hasKey reports whether a key was imported already. It returns an error if another key has its ID.
func (s *Service) hasKey(ctx context.Context, account fsm.AccountID, k ImportedKey) (found bool, err error) {
	var have fsm.AccessKey
	var user fsm.User
	err = s.read(ctx, func(v *fsm.View) error {
		have, found = fsm.AccessKeyByID(v, fsm.AccessKeyID(k.ID))
		user, _ = fsm.UserByID(v, have.Account, have.User)
		return nil
	})
	if err != nil || !found {
		return false, err
	}
	secret, err := s.cfg.Sealer.Open(have.Secret, have.ID.SealContext())
	if err != nil {
		return false, err
	}
	if have.Account != account || user.Name != k.User || have.Inactive != k.Inactive ||
		subtle.ConstantTimeCompare(secret, []byte(k.Secret)) != 1 {
		return false, fmt.Errorf("access key %s already exists in account %s with another owner, secret or status",
			k.ID, have.Account)
	}
	return true, nil
}

// unlessExists lets a repeated import continue.
func unlessExists[T any](_ T, err error) error {
	if e, ok := errors.AsType[*protocol.Error](err); ok && e.Code == "EntityAlreadyExists" {
		return nil
	}
	return err
}

// importPolicies creates managed policies and returns their ARNs. Names end in a digest, so that they never refer to
// another document.
func (s *Service) importPolicies(ctx context.Context, c *principal.Caller, all map[string]string) ([]string, error) {
	var arns []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		unique := fmt.Sprintf("%s-%.4x", name, sha256.Sum256([]byte(all[name])))
		in := &awsiam.CreatePolicyInput{PolicyName: &unique, Path: new(importPath), PolicyDocument: new(all[name])}
		if err := unlessExists(s.CreatePolicy(ctx, c, in)); err != nil {
			return nil, fmt.Errorf("policy %s: %w", name, err)
		}
		arns = append(arns, "arn:aws:iam::"+c.Account+":policy"+importPath+unique)
	}
	return arns, nil
}

func (s *Service) importGroup(ctx context.Context, c *principal.Caller, name string, policies map[string]string) error {
	arns, err := s.importPolicies(ctx, c, policies)
	if err != nil {
		return err
	}
	err = unlessExists(s.CreateGroup(ctx, c, &awsiam.CreateGroupInput{GroupName: &name, Path: new(importPath)}))
	if err != nil {
		return err
	}
	have, err := s.GetGroup(ctx, c, &awsiam.GetGroupInput{GroupName: &name})
	if err != nil {
		return err
	}
	if *have.Group.Path != importPath || *have.Group.GroupName != name {
		return errors.New("the account already has another group with this name")
	}
	attached, err := s.ListAttachedGroupPolicies(ctx, c, &awsiam.ListAttachedGroupPoliciesInput{GroupName: &name})
	if err != nil {
		return err
	}
	for _, p := range attached.AttachedPolicies {
		if !slices.Contains(arns, *p.PolicyArn) {
			return fmt.Errorf("it already exists with another policy, %s", *p.PolicyName)
		}
	}
	for i := 0; err == nil && i < len(arns); i++ {
		_, err = s.AttachGroupPolicy(ctx, c, &awsiam.AttachGroupPolicyInput{GroupName: &name, PolicyArn: &arns[i]})
	}
	return err
}

func (s *Service) importUser(ctx context.Context, c *principal.Caller, name string, p *Permissions) error {
	if len(p.Policies) > fsm.MaxAttachedPolicies || len(p.Groups) > fsm.MaxGroupsPerUser {
		return fmt.Errorf("a user can have at most %d policies and %d groups", fsm.MaxAttachedPolicies,
			fsm.MaxGroupsPerUser)
	}
	arns, err := s.importPolicies(ctx, c, p.Policies)
	if err != nil {
		return err
	}
	for group, policies := range p.Groups {
		if err := s.importGroup(ctx, c, group, policies); err != nil {
			return fmt.Errorf("group %s: %w", group, err)
		}
	}
	in := &awsiam.CreateUserInput{UserName: &name, Path: new(importPath)}
	if p.Boundary != "" {
		boundary, err := s.importPolicies(ctx, c, map[string]string{"boundary": p.Boundary})
		if err != nil {
			return err
		}
		in.PermissionsBoundary = &boundary[0]
	}
	if _, err := s.CreateUser(ctx, c, in); err != nil { // an existing user may have more permissions
		return err
	}
	for group := range p.Groups {
		if _, err := s.AddUserToGroup(ctx, c, &awsiam.AddUserToGroupInput{UserName: &name, GroupName: &group}); err != nil {
			return err
		}
	}
	for i := 0; err == nil && i < len(arns); i++ {
		_, err = s.AttachUserPolicy(ctx, c, &awsiam.AttachUserPolicyInput{UserName: &name, PolicyArn: &arns[i]})
	}
	return err
}

// keyID returns the parameter accessKeyId. The ID of an imported key need not have AWS's form.
func (s *Service) keyID(ctx context.Context, c *principal.Caller, value *string) (fsm.AccessKeyID, error) {
	id, invalid := param.KeyID(value)
	if invalid == nil || value == nil || !param.IsKeyID(*value) {
		return id, invalid
	}
	var key fsm.AccessKey
	err := s.read(ctx, func(v *fsm.View) error { key, _ = fsm.AccessKeyByID(v, fsm.AccessKeyID(*value)); return nil })
	if err == nil && string(key.Account) != c.Account {
		err = invalid
	}
	return key.ID, err
}
