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

// CreateImage creates an image from snapshots of an instance's disks. Unless NoReboot is set, a running instance is
// rebooted and the snapshots are taken while it is down.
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
	plan, err := s.imageOfInstance(ctx, c, fsm.InstanceID(instance), *in.Name)
	if err != nil {
		return nil, err
	}
	if plan.tags, err = inheritHardware(plan.Arch, tags[types.ResourceTypeImage], plan.hardware); err != nil {
		return nil, err
	}
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	plan.ID, plan.Description, plan.Created = fsm.ImageID(id), aws.ToString(in.Description), s.Now()
	plan.snapshotTags = tags[types.ResourceTypeSnapshot]
	create, reboot := s.createImageNow, plan.canReboot && !aws.ToBool(in.NoReboot)
	if reboot {
		create = s.createImageByReboot
	}
	if err := create(ctx, plan); err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "image created", "image", id, "instance", instance, "name", plan.Name, "reboot", reboot)
	return &ec2.CreateImageOutput{ImageId: &id}, nil
}

// imagePlan is an image of an instance that has no snapshots yet.
type imagePlan struct {
	fsm.Image
	volumes            []fsm.Volume
	hardware           fsm.Hardware
	canReboot          bool // the instance runs, and all nodes know deferred snapshots
	tags, snapshotTags []fsm.Tag
}

// snapshots returns a snapshot without an id for each volume.
func (p imagePlan) snapshots(v *fsm.View) (rows []snapshotRow, err error) {
	description := "Created by CreateImage(" + string(p.Source) + ") for " + string(p.ID)
	for _, x := range p.volumes {
		if _, err := ownVolume(v, p.Account, x.ID); err != nil {
			return nil, err
		}
		snapshot := fsm.Snapshot{Account: p.Account, Volume: x.ID, Description: description}
		rows = append(rows, snapshotRow{snapshot, p.snapshotTags})
	}
	return rows, nil
}

// with returns the image with its snapshots.
func (p imagePlan) with(rows []snapshotRow) fsm.Image {
	for i, x := range p.volumes {
		p.Mappings = append(p.Mappings, fsm.BlockMapping{
			Device: x.Attachment.Device, Snapshot: rows[i].ID, Size: x.Size, Type: x.Type,
			DeleteOnTermination: x.Attachment.DeleteOnTermination, IOPS: chosenIOPS(x), Throughput: x.Throughput,
		})
	}
	return p.Image
}

// createImageNow takes the snapshots and registers the image.
func (s *Service) createImageNow(ctx context.Context, p imagePlan) error {
	rows, err := s.freezeTogether(ctx, nil, nil, p.snapshots)
	if errors.Is(err, fsm.ErrNewer) { // a node of the first release cannot do that
		rows, err = s.freezeEach(ctx, len(p.volumes), p.snapshots)
	}
	if err != nil {
		return err
	}
	image := p.with(rows)
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		return &fsm.RegisterImage{Image: image, Tags: p.tags}, base.CheckImageNameFree(v, image.Account, image.Name)
	}, fsm.ErrExists)
	if err != nil {
		return errors.Join(err, s.dropMappings(ctx, image))
	}
	return nil
}

// createImageByReboot records the image, its deferred snapshots and the reboot atomically. The instance's node does
// the rest, so nothing depends on this daemon afterwards.
func (s *Service) createImageByReboot(ctx context.Context, p imagePlan) error {
	return s.Steps.Change(ctx, func(d *fsm.Draft) error {
		i, _ := fsm.Instances.Read(d, p.Source)
		if i.State != fsm.InstanceRunning {
			return errImageState(i)
		}
		rows, err := p.snapshots(d.View())
		if err != nil {
			return err
		}
		for n := range rows {
			rows[n].AfterShutdown = i.ID
		}
		snapshots, err := s.nameSnapshots(d, rows)
		if err != nil {
			return err
		}
		i.Reboots, i.Events = i.Reboots+1, nil
		fsm.Instances.Save(d, i.ID, i)
		fsm.SaveSnapshots(d, snapshots)
		fsm.SaveImage(d, p.with(rows))
		d.Tag(p.Account, string(p.ID), p.tags)
		return base.CheckImageNameFree(d.View(), p.Account, p.Name)
	})
}

func errImageState(i fsm.Instance) error {
	return base.Bad("IncorrectInstanceState", "The instance '%s' is in state '%s': it must be running or stopped.",
		i.ID, i.State)
}

// chosenIOPS is what a volume's type lets choose: gp2's follow from the size.
func chosenIOPS(x fsm.Volume) int32 {
	if t, _ := blockdevice.TypeNamed(x.Type); t.MaxIOPS == 0 {
		return 0
	}
	return x.IOPS
}

// imageOfInstance plans an image of an instance's disks. The media in its CD-ROM drives are left out.
func (s *Service) imageOfInstance(ctx context.Context, c *principal.Caller, id fsm.InstanceID, name string) (p imagePlan, err error) {
	var i fsm.Instance
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		var ok bool
		if i, ok = fsm.Instances.Get(v, id); !ok || i.Account != base.Account(c) {
			return base.NotFound(string(id))
		}
		if i.State != fsm.InstanceRunning && i.State != fsm.InstanceStopped {
			return errImageState(i)
		}
		p.hardware, p.canReboot = i.Hardware, i.Runs() && fsm.LevelReached(v, 3)
		p.volumes = slices.DeleteFunc(fsm.VolumesOf(v, id), fsm.Volume.InCDROM)
		if !slices.ContainsFunc(p.volumes, func(x fsm.Volume) bool { return x.Attachment.Device == i.RootDevice }) {
			return base.Bad("IncorrectInstanceState", "The instance '%s' has no root volume.", id)
		}
		from, _ := fsm.Images.Get(v, i.Image)
		p.Image = fsm.Image{
			Account: base.Account(c), Name: name, Arch: i.Arch, BootMode: i.BootMode, RootDevice: i.RootDevice, Source: id, TokensOnly: from.TokensOnly,
			NoENA: from.NoENA, TPM: i.TPM,
		}
		return base.CheckImageNameFree(v, p.Account, name)
	})
	if err == nil {
		p.Variables, err = s.variablesForImage(ctx, i)
	}
	return p, err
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
