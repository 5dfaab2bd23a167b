//lint:file-ignore SA1019 Older clients read and send CustomerMasterKeySpec.

package kms

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

const day = 24 * time.Hour

// Days that a deleted key waits. Source: ScheduleKeyDeletion in the KMS API Reference.
const (
	leastWait = 7
	mostWait  = 30
)

func (s *Service) metadata(x *fsm.CustomerKey, manager types.KeyManagerType) *types.KeyMetadata {
	out := &types.KeyMetadata{
		KeyId: aws.String(string(x.ID)), AWSAccountId: aws.String(string(x.Account)), Arn: s.keyARN(x),
		CreationDate: operation.Time(x.Created), Description: &x.Description, KeyManager: manager,
		KeyUsage: usageOf(x), KeySpec: specOf(x), CustomerMasterKeySpec: types.CustomerMasterKeySpec(specOf(x)),
		Origin: types.OriginTypeAwsKms, MultiRegion: &x.MultiRegion,

		EncryptionAlgorithms:   algorithmsOf[types.EncryptionAlgorithmSpec](x, forEncryption),
		SigningAlgorithms:      algorithmsOf[types.SigningAlgorithmSpec](x, forSigning),
		MacAlgorithms:          algorithmsOf[types.MacAlgorithmSpec](x, forMACs),
		KeyAgreementAlgorithms: algorithmsOf[types.KeyAgreementAlgorithmSpec](x, forAgreement),
	}
	switch {
	case x.Deletion != 0:
		out.KeyState, out.DeletionDate = types.KeyStatePendingDeletion, operation.Time(x.Deletion)
	case x.PendingImport():
		out.KeyState = types.KeyStatePendingImport
	case x.Disabled:
		out.KeyState = types.KeyStateDisabled
	default:
		out.KeyState, out.Enabled = types.KeyStateEnabled, true
	}
	if x.MultiRegion {
		out.MultiRegionConfiguration = &types.MultiRegionConfiguration{
			MultiRegionKeyType: types.MultiRegionKeyTypePrimary, ReplicaKeys: []types.MultiRegionKey{},
			PrimaryKey: &types.MultiRegionKey{Arn: out.Arn, Region: aws.String(s.cfg.Region)},
		}
	}
	if x.External {
		out.Origin, out.CurrentKeyMaterialId = types.OriginTypeExternal, operation.Optional(x.MaterialID)
		if x.ValidTo != 0 {
			out.ExpirationModel, out.ValidTo = types.ExpirationModelTypeKeyMaterialExpires, operation.Time(x.ValidTo)
		} else if !x.PendingImport() {
			out.ExpirationModel = types.ExpirationModelTypeKeyMaterialDoesNotExpire
		}
	}
	return out
}

// CreateKey creates a customer managed key.
func (s *Service) CreateKey(ctx context.Context, c *principal.Caller, in *sdk.CreateKeyInput) (*sdk.CreateKeyOutput, error) {
	x, err := newKey(in)
	if err != nil {
		return nil, err
	}
	x.Account, x.Created = account(c), s.cfg.Clock().UnixMilli()
	if x.Tags, err = s.steps.Retag(nil, adding(in.Tags)); err != nil {
		return nil, err
	}
	bypass := in.BypassPolicyLockoutSafetyCheck
	if x.Policy == "" { // the default policy locks nobody out
		x.Policy, bypass = policy.DefaultForKey(c.Account), true
	}
	if err := s.generate(ctx, &x); err != nil {
		return nil, err
	}
	err = s.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		if err := s.checkPolicy(v, c, &x, bypass); err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		fsm.CustomerKeys.Save(d, x.ID, x)
		return d.Command(), nil
	})
	if err != nil {
		return nil, err
	}
	s.cfg.Log.InfoContext(ctx, "key created", "key", x.ID, "account", c.Account, "by", c.ARN)
	return &sdk.CreateKeyOutput{KeyMetadata: s.metadata(&x, types.KeyManagerTypeCustomer)}, nil
}

// newKey returns the key that a request describes, without its id and material.
func newKey(in *sdk.CreateKeyInput) (fsm.CustomerKey, error) {
	x := fsm.CustomerKey{
		Description: aws.ToString(in.Description), Policy: aws.ToString(in.Policy),
		MultiRegion: aws.ToBool(in.MultiRegion), External: in.Origin == types.OriginTypeExternal,
	}
	name := cmp.Or(in.KeySpec, types.KeySpec(in.CustomerMasterKeySpec), symmetricDefault)
	usage := in.KeyUsage
	if name == symmetricDefault {
		usage = cmp.Or(usage, forEncryption)
	} else {
		x.Spec, x.Usage = string(name), string(usage)
	}
	switch spec, ok := keySpecs[name]; {
	case !ok:
		return x, errSpec(name)
	case in.CustomerMasterKeySpec != "" && types.KeySpec(in.CustomerMasterKeySpec) != name:
		return x, invalid("KeySpec and CustomerMasterKeySpec differ. Specify only KeySpec.")
	case spec.algorithms[usage] == nil:
		return x, invalid("The key spec %s requires a KeyUsage of %v.", name, slices.Sorted(maps.Keys(spec.algorithms)))
	case x.External && isPair(&x):
		return x, bad("UnsupportedOperationException", "Asymmetric key material cannot be imported. Omit Origin.")
	case !x.External && in.Origin != "" && in.Origin != types.OriginTypeAwsKms:
		return x, bad("UnsupportedOperationException",
			"The origin %s is not supported. Omit it to have KMS generate the key material.", in.Origin)
	}
	return x, supports(in, "BypassPolicyLockoutSafetyCheck", "CustomerMasterKeySpec", "Description", "KeySpec",
		"KeyUsage", "MultiRegion", "Origin", "Policy", "Tags")
}

// generate gives a new key its id, and its material unless that is to be imported.
func (s *Service) generate(ctx context.Context, x *fsm.CustomerKey) (err error) {
	if x.ID, err = s.cfg.Keys.NewID(); err != nil {
		return err
	}
	if x.MultiRegion {
		x.ID = fsm.CustomerKeyID(fsm.MultiRegionPrefix + strings.ReplaceAll(string(x.ID), "-", ""))
	}
	var material []byte
	switch {
	case x.External:
		return nil
	case isPair(x):
		material, _, err = s.newPair(ctx, specOf(x))
	default:
		material, err = s.draw(keySpecs[specOf(x)].secretSize)
	}
	if err != nil {
		return err
	}
	return s.cfg.Keys.AddVersion(x, material)
}

// DescribeKey describes a key of the account, or the one that services use for it.
func (s *Service) DescribeKey(ctx context.Context, c *principal.Caller, in *sdk.DescribeKeyInput) (*sdk.DescribeKeyOutput, error) {
	if err := checkGrantTokens(in.GrantTokens); err != nil {
		return nil, err
	}
	// As in AWS, this creates the key: Terraform asks before any service has needed it.
	if s.keyScope(account(c)).IsManagedAlias(*in.KeyId) {
		if err := s.cfg.Keys.Create(ctx, account(c)); err != nil {
			return nil, err
		}
	}
	var out *types.KeyMetadata
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		if x, ok := s.serviceKey(v, account(c), *in.KeyId); ok {
			out = s.metadata(&x, types.KeyManagerTypeAws)
			return nil
		}
		x, err := s.find(v, c, in.KeyId)
		out = s.metadata(&x, types.KeyManagerTypeCustomer)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &sdk.DescribeKeyOutput{KeyMetadata: out}, nil
}

// ListKeys lists the keys of the account by id, with the one that services use for it.
func (s *Service) ListKeys(ctx context.Context, c *principal.Caller, in *sdk.ListKeysInput) (*sdk.ListKeysOutput, error) {
	var ids []string
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		if x, ok := s.serviceKey(v, account(c), fsm.ManagedAliases[0]); ok {
			ids = append(ids, string(x.ID))
		}
		for id := range fsm.CustomerKeys.KeysBy(v, fsm.ByAccount, c.Account) {
			ids = append(ids, string(id))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(ids)
	ids, next, err := page(s, ids, in.Limit, in.Marker, func(id string) string { return id })
	return &sdk.ListKeysOutput{NextMarker: next, Truncated: next != nil, Keys: operation.Each(ids, func(id string) types.KeyListEntry {
		return types.KeyListEntry{KeyId: &id, KeyArn: s.arn(account(c), "key/"+id)}
	})}, err
}

// UpdateKeyDescription replaces the description of a key.
func (s *Service) UpdateKeyDescription(ctx context.Context, c *principal.Caller, in *sdk.UpdateKeyDescriptionInput) (*sdk.UpdateKeyDescriptionOutput, error) {
	_, err := s.change(ctx, c, in.KeyId, func(_ *fsm.Draft, x *fsm.CustomerKey) (bool, error) {
		changed := x.Description != *in.Description
		x.Description = *in.Description
		return changed, s.notPending(x)
	})
	return &sdk.UpdateKeyDescriptionOutput{}, err
}

func (s *Service) setDisabled(ctx context.Context, c *principal.Caller, id *string, disabled bool) error {
	_, err := s.change(ctx, c, id, func(_ *fsm.Draft, x *fsm.CustomerKey) (bool, error) {
		changed := x.Disabled != disabled
		x.Disabled = disabled
		return changed, s.hasMaterial(x)
	})
	return err
}

// EnableKey lets a disabled key encrypt and decrypt again.
func (s *Service) EnableKey(ctx context.Context, c *principal.Caller, in *sdk.EnableKeyInput) (*sdk.EnableKeyOutput, error) {
	return &sdk.EnableKeyOutput{}, s.setDisabled(ctx, c, in.KeyId, false)
}

// DisableKey makes a key refuse to encrypt and decrypt.
func (s *Service) DisableKey(ctx context.Context, c *principal.Caller, in *sdk.DisableKeyInput) (*sdk.DisableKeyOutput, error) {
	return &sdk.DisableKeyOutput{}, s.setDisabled(ctx, c, in.KeyId, true)
}

// ScheduleKeyDeletion deletes a key after a time in which the deletion can be cancelled. Run removes it.
func (s *Service) ScheduleKeyDeletion(ctx context.Context, c *principal.Caller, in *sdk.ScheduleKeyDeletionInput) (*sdk.ScheduleKeyDeletionOutput, error) {
	days := int32(mostWait)
	if in.PendingWindowInDays != nil {
		days = *in.PendingWindowInDays
	}
	if days < leastWait || days > mostWait {
		return nil, invalid("The waiting period must be between %d and %d days.", leastWait, mostWait)
	}
	x, err := s.change(ctx, c, in.KeyId, func(_ *fsm.Draft, x *fsm.CustomerKey) (bool, error) {
		if err := s.notPending(x); err != nil {
			return false, err
		}
		x.Deletion = s.cfg.Clock().Add(time.Duration(days) * day).UnixMilli()
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	s.cfg.Log.InfoContext(ctx, "key deletion scheduled", "key", x.ID, "account", c.Account, "by", c.ARN, "days", days)
	return &sdk.ScheduleKeyDeletionOutput{KeyId: s.keyARN(&x), DeletionDate: operation.Time(x.Deletion), KeyState: types.KeyStatePendingDeletion, PendingWindowInDays: &days}, nil
}

// CancelKeyDeletion keeps a key whose deletion is scheduled. The key is disabled afterwards, as in AWS.
func (s *Service) CancelKeyDeletion(ctx context.Context, c *principal.Caller, in *sdk.CancelKeyDeletionInput) (*sdk.CancelKeyDeletionOutput, error) {
	x, err := s.change(ctx, c, in.KeyId, func(_ *fsm.Draft, x *fsm.CustomerKey) (bool, error) {
		if x.Deletion == 0 {
			return false, bad("KMSInvalidStateException", "%s is not pending deletion.", *s.keyARN(x))
		}
		x.Deletion, x.Disabled = 0, true
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	return &sdk.CancelKeyDeletionOutput{KeyId: s.keyARN(&x)}, nil
}

func tagIn(t types.Tag) fsm.Tag {
	return fsm.Tag{Key: aws.ToString(t.TagKey), Value: aws.ToString(t.TagValue)}
}

func adding(tags []types.Tag) operation.TagChange {
	return operation.TagChange{Add: operation.Each(tags, tagIn)}
}

func (s *Service) changeTags(ctx context.Context, c *principal.Caller, id *string, change operation.TagChange) error {
	_, err := s.change(ctx, c, id, func(_ *fsm.Draft, x *fsm.CustomerKey) (_ bool, err error) {
		x.Tags, err = s.steps.Retag(x.Tags, change)
		return true, cmp.Or(err, s.notPending(x))
	})
	return err
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range fsm.CustomerKeys.By(v, fsm.ByAccount, string(owner)) {
		visit(*s.keyARN(&x), x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	id := strings.TrimPrefix(arn, *s.arn(account(c), "key/"))
	if strings.ContainsAny(id, ":/") { // an alias would bypass the key's policy
		return s.notFound(c, arn)
	}
	return s.changeTags(ctx, c, &id, change)
}

// TagResource gives tags to a key.
func (s *Service) TagResource(ctx context.Context, c *principal.Caller, in *sdk.TagResourceInput) (*sdk.TagResourceOutput, error) {
	return &sdk.TagResourceOutput{}, s.changeTags(ctx, c, in.KeyId, adding(in.Tags))
}

// UntagResource takes tags from a key.
func (s *Service) UntagResource(ctx context.Context, c *principal.Caller, in *sdk.UntagResourceInput) (*sdk.UntagResourceOutput, error) {
	return &sdk.UntagResourceOutput{}, s.changeTags(ctx, c, in.KeyId, operation.TagChange{Remove: in.TagKeys})
}

// ListResourceTags lists the tags of a key.
func (s *Service) ListResourceTags(ctx context.Context, c *principal.Caller, in *sdk.ListResourceTagsInput) (*sdk.ListResourceTagsOutput, error) {
	var tags []fsm.Tag
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		x, err := s.inspect(v, c, in.KeyId)
		tags = slices.Clone(x.Tags)
		return err
	})
	if err != nil {
		return nil, err
	}
	name := func(t fsm.Tag) string { return t.Key }
	operation.SortByKey(tags, name)
	tags, next, err := page(s, tags, in.Limit, in.Marker, name)
	return &sdk.ListResourceTagsOutput{NextMarker: next, Truncated: next != nil, Tags: operation.Each(tags, func(t fsm.Tag) types.Tag {
		return types.Tag{TagKey: &t.Key, TagValue: &t.Value}
	})}, err
}
