package ec2

import (
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/blockdevice"
	"hive/fsm"
)

// CreateImage makes an image of an instance: of snapshots of its volumes, all as after a loss of power at one moment.
// The instance runs on in any case: with or without NoReboot it is not rebooted. Stop it first for an image that was
// shut down cleanly.
func (s *Service) CreateImage(ctx context.Context, c *principal.Caller, in *ec2.CreateImageInput) (*ec2.CreateImageOutput, error) {
	instance, err := base.RequiredID("i", "instanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	if err := base.CheckImageName(in.Name); err != nil {
		return nil, err
	}
	if err := constants.Supports(in, "InstanceId", "Name", "Description", "NoReboot", "TagSpecifications"); err != nil {
		return nil, err
	}
	if err := base.CheckDescription(in.Description); err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeImage, types.ResourceTypeSnapshot)
	if err != nil {
		return nil, err
	}
	id, err := s.NewID("ami")
	if err != nil {
		return nil, err
	}
	image, volumes, err := s.imageOfInstance(ctx, c, fsm.InstanceID(instance), *in.Name)
	if err != nil {
		return nil, err
	}
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	image.ID, image.Description, image.Created = fsm.ImageID(id), aws.ToString(in.Description), s.Now()
	choose := func(v *fsm.View) (rows []snapshotRow, err error) {
		for _, x := range volumes {
			if _, err := ownVolume(v, image.Account, x.ID); err != nil {
				return nil, err
			}
			rows = append(rows, snapshotRow{
				fsm.Snapshot{Account: image.Account, Volume: x.ID, Description: "Created by CreateImage(" + instance + ") for " + id}, tags[types.ResourceTypeSnapshot],
			})
		}
		return rows, nil
	}
	rows, err := s.freezeTogether(ctx, nil, nil, choose)
	if errors.Is(err, fsm.ErrNewer) { // a node of the first release cannot do that
		rows, err = s.freezeEach(ctx, len(volumes), choose)
	}
	if err != nil {
		return nil, err
	}
	for i, x := range volumes {
		image.Mappings = append(image.Mappings, fsm.BlockMapping{
			Device: x.Attachment.Device, Snapshot: rows[i].ID, Size: x.Size, Type: x.Type, DeleteOnTermination: x.Attachment.DeleteOnTermination,
			IOPS: chosenIOPS(x), Throughput: x.Throughput,
		})
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		return &fsm.RegisterImage{Image: image, Tags: tags[types.ResourceTypeImage]}, base.CheckImageNameFree(v, image.Account, image.Name)
	}, fsm.ErrExists)
	if err != nil {
		return nil, errors.Join(err, s.dropMappings(ctx, image))
	}
	s.Changed(ctx, c, "image created", "image", id, "instance", instance, "name", image.Name)
	return &ec2.CreateImageOutput{ImageId: &id}, nil
}

// chosenIOPS is what a volume's type lets choose: gp2's follow from the size.
func chosenIOPS(x fsm.Volume) int32 {
	if t, _ := blockdevice.TypeNamed(x.Type); t.MaxIOPS == 0 {
		return 0
	}
	return x.IOPS
}

// imageOfInstance is the image that an instance makes, without its devices, and the volumes that it has.
func (s *Service) imageOfInstance(ctx context.Context, c *principal.Caller, id fsm.InstanceID, name string) (image fsm.Image, volumes []fsm.Volume, err error) {
	var i fsm.Instance
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		var ok bool
		if i, ok = fsm.Instances.Get(v, id); !ok || i.Account != base.Account(c) {
			return base.NotFound(string(id))
		}
		if i.State != fsm.InstanceRunning && i.State != fsm.InstanceStopped {
			return base.Bad("IncorrectInstanceState", "The instance '%s' is in state '%s': it must be running or stopped.", id, i.State)
		}
		volumes = fsm.VolumesOf(v, id)
		if !slices.ContainsFunc(volumes, func(x fsm.Volume) bool { return x.Attachment.Device == i.RootDevice }) {
			return base.Bad("IncorrectInstanceState", "The instance '%s' has no root volume.", id)
		}
		from, _ := fsm.Images.Get(v, i.Image)
		image = fsm.Image{
			Account: base.Account(c), Name: name, Arch: i.Arch, BootMode: i.BootMode, RootDevice: i.RootDevice, Source: id, TokensOnly: from.TokensOnly,
			NoENA: from.NoENA, TPM: i.TPM,
		}
		return base.CheckImageNameFree(v, image.Account, name)
	})
	if err == nil {
		image.Variables, err = s.variablesForImage(ctx, i)
	}
	return image, volumes, err
}

// dropMappings deletes the snapshots of an image that did not come to be.
func (s *Service) dropMappings(ctx context.Context, image fsm.Image) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), operation.Deadline)
	defer cancel()
	var errs []error
	for _, m := range image.Mappings {
		errs = append(errs, s.cfg.Control.Propose(ctx, &fsm.DeleteSnapshot{ID: m.Snapshot, Account: image.Account}))
	}
	return errors.Join(errs...)
}
