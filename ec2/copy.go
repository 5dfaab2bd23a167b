package ec2

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// checkRegion refuses a copy from another region: a cluster is one region.
func (s *Service) checkRegion(from *string) error {
	if name := aws.ToString(from); name != "" && name != s.Region {
		return base.Bad("SnapshotCopyUnsupported.InterRegion", "Inter-region snapshot copy is not supported for this AWS Region.")
	}
	return nil
}

// copyWish is what a request says about the copy of a snapshot.
type copyWish struct {
	keyWish
	keys        *keyUser
	description string
	tags        []fsm.Tag
}

// copySnapshot puts a copy of a completed snapshot into a decision. The copy shares all data with the original, and keeps them when the
// original is deleted: data are garbage only when no snapshot or volume of their lineage refers to them. Only a copy that is to be encrypted
// although the original is not gets data of its own.
func (s *Service) copySnapshot(d *fsm.Draft, from fsm.SnapshotID, to copyWish) (_ fsm.SnapshotID, err error) {
	owner := to.keys.account
	x, ok := fsm.Snapshots.Read(d, from)
	switch {
	case !ok:
		return "", base.NotFound(string(from))
	case x.State != fsm.SnapshotCompleted:
		return "", base.Incomplete(x)
	case len(x.Key) == 0 && (to.encrypted || encryptsAll(d.View(), owner)):
		return s.copyEncrypted(d, x, to)
	}
	id, err := s.NewID("snap")
	if err != nil {
		return "", err
	}
	if to.resource = id; len(x.Key) > 0 {
		if x.Key, err = s.inheritKey(d.View(), to.keys, x, to.keyWish); err != nil {
			return "", err
		}
	}
	x.ID, x.Account, x.Volume, x.Direct, x.Timeout = fsm.SnapshotID(id), owner, "", false, 0
	x.Description, x.Started, x.Completed, x.Public, x.Users, x.Lock, x.Recoded, x.Fast = to.description, s.Now(), s.Now(), false, nil, nil, false, nil
	x.KeyName = storedKeyName(d.View(), to.key)
	fsm.Snapshots.Save(d, x.ID, x)
	d.Tag(owner, id, to.tags)
	return x.ID, nil
}

// CopySnapshot copies a snapshot that the account may use.
func (s *Service) CopySnapshot(ctx context.Context, c *principal.Caller, in *sdk.CopySnapshotInput) (*sdk.CopySnapshotOutput, error) {
	// The SDK adds a PresignedUrl to each request. Only a copy from another region would need it.
	if err := constants.Supports(in, "Description", "Encrypted", "KmsKeyId", "PresignedUrl", "SourceRegion", "SourceSnapshotId", "TagSpecifications"); err != nil {
		return nil, err
	}
	from, err := base.RequiredID("snap", "SourceSnapshotId", in.SourceSnapshotId)
	if err != nil {
		return nil, err
	}
	for _, err := range []error{s.checkRegion(in.SourceRegion), base.CheckDescription(in.Description), keyWishOf(in.Encrypted, in.KmsKeyId).check()} {
		if err != nil {
			return nil, err
		}
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeSnapshot)
	if err != nil {
		return nil, err
	}
	var made fsm.SnapshotID
	to := copyWish{keyWishOf(in.Encrypted, in.KmsKeyId), keyUserOf(c, in.DryRun), aws.ToString(in.Description), tags[types.ResourceTypeSnapshot]}
	err = s.withKeys(ctx, to.keys, func() error {
		return s.Decide(ctx, in.DryRun, func(d *fsm.Draft) (err error) {
			if _, err := usableSnapshot(d.View(), base.Account(c), fsm.SnapshotID(from)); err != nil {
				return err
			}
			made, err = s.copySnapshot(d, fsm.SnapshotID(from), to)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "snapshot copied", "snapshot", made, "from", from)
	return &sdk.CopySnapshotOutput{SnapshotId: aws.String(string(made)), Tags: base.TagsOut(tags[types.ResourceTypeSnapshot])}, nil
}

// CopyImage copies an image that the account may launch, with its snapshots.
func (s *Service) CopyImage(ctx context.Context, c *principal.Caller, in *sdk.CopyImageInput) (*sdk.CopyImageOutput, error) {
	if err := constants.Supports(in, "ClientToken", "CopyImageTags", "Description", "Encrypted", "KmsKeyId", "Name", "SourceImageId", "SourceRegion", "TagSpecifications"); err != nil {
		return nil, err
	}
	from, err := base.RequiredID("ami", "SourceImageId", in.SourceImageId)
	if err != nil {
		return nil, err
	}
	for _, err := range []error{base.CheckImageName(in.Name), s.checkRegion(in.SourceRegion), base.CheckDescription(in.Description), keyWishOf(in.Encrypted, in.KmsKeyId).check()} {
		if err != nil {
			return nil, err
		}
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeImage, types.ResourceTypeSnapshot)
	if err != nil {
		return nil, err
	}
	once, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	id, err := s.NewID("ami")
	if err != nil {
		return nil, err
	}
	var (
		made  []string
		image fsm.Image
		all   []fsm.Tag
	)
	to := copyWish{keyWish: keyWishOf(in.Encrypted, in.KmsKeyId), keys: keyUserOf(c, in.DryRun), tags: tags[types.ResourceTypeSnapshot]}
	err = s.withKeys(ctx, to.keys, func() error {
		return s.Decide(ctx, in.DryRun, func(d *fsm.Draft) (err error) {
			if made, err = s.Steps.Made(d.View(), once); err != nil || made != nil {
				return err
			}
			if image, err = s.copiedImage(d, c, in, fsm.ImageID(id), to); err != nil {
				return err
			}
			all, err = copiedTags(d.View(), image, tags[types.ResourceTypeImage], aws.ToBool(in.CopyImageTags))
			return err
		})
	})
	if err != nil || made != nil {
		if made != nil {
			id = made[0]
		}
		return &sdk.CopyImageOutput{ImageId: &id}, err
	}
	if once != nil {
		once.IDs = []string{id}
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		// Unlike a new image, a copy can have the name of another image of the account.
		_, taken := fsm.ImageNamed(v, image.Account, image.Name)
		return &fsm.RegisterImage{Image: image, Tags: all, Once: once, Copy: taken}, nil
	}, fsm.ErrExists)
	if err != nil {
		return nil, errors.Join(err, s.dropMappings(ctx, image))
	}
	s.Changed(ctx, c, "image copied", "image", id, "from", from, "name", image.Name)
	return &sdk.CopyImageOutput{ImageId: &id}, nil
}

// copiedImage returns the copy of an image, whose snapshots it puts into a decision.
func (s *Service) copiedImage(d *fsm.Draft, c *principal.Caller, in *sdk.CopyImageInput, id fsm.ImageID, to copyWish) (fsm.Image, error) {
	x, err := base.VisibleImage(d.View(), base.Account(c), fsm.ImageID(*in.SourceImageId))
	if err != nil {
		return x, err
	}
	if state := stateOfImage(d.View(), x); state != types.ImageStateAvailable {
		return x, base.Bad("InvalidAMIID.Unavailable", "The image ID '%s' is not available: it is %s.", x.ID, state)
	}
	out := fsm.Image{
		ID: id, Account: base.Account(c), Name: *in.Name, Description: aws.ToString(in.Description), Arch: x.Arch, BootMode: x.BootMode, RootDevice: x.RootDevice,
		Created: s.Now(), TokensOnly: x.TokensOnly, NoENA: x.NoENA, Stores: x.Stores, CopyOf: x.ID, TPM: x.TPM, Variables: x.Variables,
	}
	if in.Description == nil {
		out.Description = x.Description
	}
	for _, m := range x.Mappings {
		if m.Snapshot != "" {
			to.description = fmt.Sprintf("Copied for DestinationAmi %s from SourceAmi %s for SourceSnapshot %s.", id, x.ID, m.Snapshot)
			if m.Snapshot, err = s.copySnapshot(d, m.Snapshot, to); err != nil {
				return out, err
			}
		}
		out.Mappings = append(out.Mappings, m)
	}
	return out, nil
}

// copiedTags returns the tags of an image's copy. Those that select its devices are copied even without all.
func copiedTags(v *fsm.View, image fsm.Image, tags []fsm.Tag, all bool) ([]fsm.Tag, error) {
	original, _ := fsm.Images.Get(v, image.CopyOf)
	source, err := imageHardware(v, original)
	if err != nil {
		return nil, err
	}
	if all {
		tags = joinTags(tags, fsm.TagsBy(v, image.Account, string(image.CopyOf)))
	}
	return inheritHardware(image.Arch, tags, source)
}

// joinTags returns tags, and those of more whose key none of them has.
func joinTags(tags, more []fsm.Tag) []fsm.Tag {
	out, has := append([]fsm.Tag(nil), tags...), map[string]bool{}
	for _, t := range tags {
		has[t.Key] = true
	}
	for _, t := range more {
		if !has[t.Key] {
			out = append(out, t)
		}
	}
	return out
}
