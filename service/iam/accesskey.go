package iam

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// keyOwner is the user or root user whose access keys an operation concerns.
type keyOwner struct {
	account fsm.AccountID
	id      fsm.EntityID // empty for the root user
	name    string       // empty for the root user
}

// keyOwner returns the user with that name. Without a name it returns the owner of the key that signed the request.
func (s *Service) keyOwner(ctx context.Context, c *principal.Caller, name *string) (keyOwner, error) {
	if name == nil && c.Root {
		return keyOwner{account: fsm.AccountID(c.Account)}, nil
	}
	if name == nil {
		if err := mustBeUser(c); err != nil {
			return keyOwner{}, err
		}
		return keyOwner{fsm.AccountID(c.Account), fsm.EntityID(c.UserID), c.UserName}, nil
	}
	user, err := s.user(ctx, c, name)
	return keyOwner{user.Account, user.ID, user.Name}, err
}

// mustBeUser refuses an operation on the caller's own user if the caller is not a user.
func mustBeUser(c *principal.Caller) error {
	if c.UserName == "" {
		return param.Invalid("Must specify userName when calling with non-User credentials")
	}
	return nil
}

func (o keyOwner) userName() *string {
	if o.name == "" {
		return nil
	}
	return aws.String(o.name)
}

func status(inactive bool) types.StatusType {
	if inactive {
		return types.StatusTypeInactive
	}
	return types.StatusTypeActive
}

// CreateAccessKey creates an access key. Only this answer contains the secret. Errors: NoSuchEntity, LimitExceeded.
func (s *Service) CreateAccessKey(ctx context.Context, c *principal.Caller, in *awsiam.CreateAccessKeyInput) (*awsiam.CreateAccessKeyOutput, error) {
	owner, err := s.keyOwner(ctx, c, in.UserName)
	if err != nil {
		return nil, err
	}
	id, err := s.newID("AKIA", keyIDLength)
	if err != nil {
		return nil, err
	}
	secret, err := s.newSecret()
	if err != nil {
		return nil, err
	}
	key := fsm.AccessKey{Account: owner.account, User: owner.id, ID: fsm.AccessKeyID(id), Created: s.cfg.Clock().Unix()}
	if key.Secret, err = s.cfg.Sealer.Seal([]byte(secret), key.ID.SealContext()); err != nil {
		return nil, err
	}
	if err := s.propose(ctx, c, &fsm.CreateAccessKey{Key: key}, owner.name); err != nil {
		return nil, err
	}
	return &awsiam.CreateAccessKeyOutput{AccessKey: &types.AccessKey{
		AccessKeyId: aws.String(id), SecretAccessKey: aws.String(secret), Status: status(false),
		UserName: owner.userName(), CreateDate: date(key.Created),
	}}, nil
}

// ListAccessKeys lists the keys of a user or of the caller, without their secrets.
func (s *Service) ListAccessKeys(ctx context.Context, c *principal.Caller, in *awsiam.ListAccessKeysInput) (*awsiam.ListAccessKeysOutput, error) {
	p, err := newPage(in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	owner, err := s.keyOwner(ctx, c, in.UserName)
	if err != nil {
		return nil, err
	}
	var keys []fsm.AccessKey
	err = s.read(ctx, func(v *fsm.View) error {
		keys = fsm.AccessKeysOf(v, owner.account, owner.id)
		return nil
	})
	if err != nil {
		return nil, err
	}
	keys, next := operation.Cut(p, keys, func(k fsm.AccessKey) string { return string(k.ID) })
	out := &awsiam.ListAccessKeysOutput{AccessKeyMetadata: []types.AccessKeyMetadata{}, IsTruncated: next != nil, Marker: next}
	for _, k := range keys {
		out.AccessKeyMetadata = append(out.AccessKeyMetadata, types.AccessKeyMetadata{
			AccessKeyId: aws.String(string(k.ID)), Status: status(k.Inactive), UserName: owner.userName(), CreateDate: date(k.Created),
		})
	}
	return out, nil
}

// UpdateAccessKey activates or deactivates a key.
func (s *Service) UpdateAccessKey(ctx context.Context, c *principal.Caller, in *awsiam.UpdateAccessKeyInput) (*awsiam.UpdateAccessKeyOutput, error) {
	id, err := s.keyID(ctx, c, in.AccessKeyId)
	if err != nil {
		return nil, err
	}
	if in.Status != types.StatusTypeActive && in.Status != types.StatusTypeInactive {
		return nil, param.Broken("status", "Member must satisfy enum value set")
	}
	owner, err := s.keyOwner(ctx, c, in.UserName)
	if err != nil {
		return nil, err
	}
	err = s.propose(ctx, c, &fsm.UpdateAccessKey{
		Account: owner.account, User: owner.id, ID: id, Inactive: in.Status == types.StatusTypeInactive,
	}, owner.name)
	if err != nil {
		return nil, err
	}
	return &awsiam.UpdateAccessKeyOutput{}, nil
}

// DeleteAccessKey deletes a key of a user or of the caller. Errors: NoSuchEntity.
func (s *Service) DeleteAccessKey(ctx context.Context, c *principal.Caller, in *awsiam.DeleteAccessKeyInput) (*awsiam.DeleteAccessKeyOutput, error) {
	id, err := s.keyID(ctx, c, in.AccessKeyId)
	if err != nil {
		return nil, err
	}
	owner, err := s.keyOwner(ctx, c, in.UserName)
	if err != nil {
		return nil, err
	}
	err = s.propose(ctx, c, &fsm.DeleteAccessKey{Account: owner.account, User: owner.id, ID: id}, owner.name)
	if err != nil {
		return nil, err
	}
	return &awsiam.DeleteAccessKeyOutput{}, nil
}

// notAvailable is AWS's text for an unknown region or service.
const notAvailable = "N/A"

// GetAccessKeyLastUsed returns when a key of the caller's account was last used, accurate to about a minute. Errors: NoSuchEntity.
func (s *Service) GetAccessKeyLastUsed(ctx context.Context, c *principal.Caller, in *awsiam.GetAccessKeyLastUsedInput) (*awsiam.GetAccessKeyLastUsedOutput, error) {
	id, err := s.keyID(ctx, c, in.AccessKeyId)
	if err != nil {
		return nil, err
	}
	out := &awsiam.GetAccessKeyLastUsedOutput{AccessKeyLastUsed: &types.AccessKeyLastUsed{Region: aws.String(notAvailable), ServiceName: aws.String(notAvailable)}}
	err = s.read(ctx, func(v *fsm.View) error {
		key, ok := fsm.AccessKeyByID(v, id)
		if !ok || string(key.Account) != c.Account {
			return fsm.Refuse(fsm.ErrNotFound, "access-key", string(id))
		}
		if user, ok := fsm.UserByID(v, key.Account, key.User); ok {
			out.UserName = aws.String(user.Name)
		}
		if last, ok := fsm.KeyLastUsed(v, key.Account, id); ok {
			out.AccessKeyLastUsed = &types.AccessKeyLastUsed{LastUsedDate: date(last.Time), Region: aws.String(last.Region), ServiceName: aws.String(last.Service)}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}
