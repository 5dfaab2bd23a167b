package ec2

import (
	"cmp"
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// AttachVolume gives a volume to an instance.
func (s *Service) AttachVolume(ctx context.Context, c *principal.Caller, in *ec2.AttachVolumeInput) (*ec2.AttachVolumeOutput, error) {
	id, err := base.RequiredID("vol", "volumeId", in.VolumeId)
	if err != nil {
		return nil, err
	}
	instance, err := base.RequiredID("i", "instanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	device := aws.ToString(in.Device)
	if device == "" {
		return nil, base.Missing("device")
	}
	if !validDevice(device) {
		return nil, base.Invalid("Value (%s) for parameter device is invalid. %s is not a valid EBS device name.", device, device)
	}
	if err := constants.Supports(in, "VolumeId", "InstanceId", "Device"); err != nil {
		return nil, err
	}
	keys := keyUserOf(c, in.DryRun)
	decide := func(v *fsm.View) (fsm.Command, error) {
		x, err := ownVolume(v, base.Account(c), fsm.VolumeID(id))
		if err != nil {
			return nil, err
		}
		if err := attachable(v, x, fsm.InstanceID(instance), device); err != nil {
			return nil, err
		}
		if err := s.mayOpen(v, keys, x.Key, string(x.ID)); err != nil {
			return nil, err
		}
		return &fsm.AttachVolume{ID: x.ID, Account: base.Account(c), Instance: fsm.InstanceID(instance), Device: device, Now: s.Now()}, operation.DryRun(in.DryRun)
	}
	err = s.withKeys(ctx, keys, func() error { return s.Steps.Decide(ctx, decide, fsm.ErrExists, fsm.ErrInUse) })
	if err != nil {
		return nil, err
	}
	x, err := s.volumeNow(ctx, fsm.VolumeID(id))
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "volume attached", "volume", id, "instance", instance, "device", device)
	out := &ec2.AttachVolumeOutput{VolumeId: &id, InstanceId: &instance, Device: &device, State: types.VolumeAttachmentStateAttaching,
		DeleteOnTermination: aws.Bool(false), AttachTime: base.Time(s.Now())}
	if x, ok := x.For(fsm.InstanceID(instance)); ok {
		out.AttachTime, out.State = base.Time(x.Attachment.Time), types.VolumeAttachmentState(x.Attachment.State)
	}
	return out, nil
}

// volumeNow is the record of a volume, empty when there is none any more.
func (s *Service) volumeNow(ctx context.Context, id fsm.VolumeID) (x fsm.Volume, err error) {
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		x, _ = fsm.Volumes.Get(v, id)
		return nil
	})
	return x, err
}

// attachable says why a volume cannot be given to an instance under a device's name.
func attachable(v *fsm.View, x fsm.Volume, instance fsm.InstanceID, device string) error {
	i, ok := fsm.Instances.Get(v, instance)
	_, has := x.For(instance)
	switch {
	case !ok || i.Account != x.Account || i.State == fsm.InstanceTerminated:
		return base.NotFound(string(instance))
	case has, x.Attachment != nil && !x.Multi:
		return base.Bad("VolumeInUse", "%s is already attached to an instance", x.ID)
	case len(x.Attachments()) >= fsm.MaxAttachments:
		return base.Bad("AttachmentLimitExceeded", "Volume '%s' is attached to %d instances, which is the limit. Detach it from one of them first.", x.ID, fsm.MaxAttachments)
	case x.Multi && device == i.RootDevice:
		return base.Bad(base.CodeCombination, "Volume '%s' has Multi-Attach enabled and cannot be a boot volume. Choose a device other than %s.", x.ID, device)
	case x.Zone != i.Zone:
		return base.Bad("InvalidVolume.ZoneMismatch", "The volume '%s' is not in the same availability zone as instance '%s'", x.ID, instance)
	case i.State != fsm.InstanceRunning && i.State != fsm.InstanceStopped:
		return base.Bad("IncorrectState", "Instance '%s' is not 'running'.", instance)
	}
	for _, other := range fsm.VolumesOf(v, instance) {
		if other.Attachment.Device == device {
			return base.Invalid("Invalid value '%s' for unixDevice. Attachment point %s is already in use", device, device)
		}
	}
	if len(fsm.VolumesOf(v, instance)) >= maxAttachments {
		return errAttachments()
	}
	if err := checkCDROM(v, i.Arch); fsm.IsCDROM(device) && err != nil {
		return err
	}
	return checkHotPlug(i, device)
}

// DetachVolume takes a volume from an instance.
func (s *Service) DetachVolume(ctx context.Context, c *principal.Caller, in *ec2.DetachVolumeInput) (*ec2.DetachVolumeOutput, error) {
	id, err := base.RequiredID("vol", "volumeId", in.VolumeId)
	if err != nil {
		return nil, err
	}
	if instance := aws.ToString(in.InstanceId); instance != "" {
		if err := base.CheckID("i", instance); err != nil {
			return nil, err
		}
	}
	if err := constants.Supports(in, "VolumeId", "InstanceId", "Device", "Force"); err != nil {
		return nil, err
	}
	var x fsm.Volume
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		if x, err = ownVolume(v, base.Account(c), fsm.VolumeID(id)); err != nil {
			return nil, err
		}
		x, _ = x.For(fsm.InstanceID(aws.ToString(in.InstanceId)))
		if err := detachable(v, x, in); err != nil {
			return nil, err
		}
		if a := x.Attachment; a.State == fsm.Detaching && (a.Force || !aws.ToBool(in.Force)) {
			return nil, operation.DryRun(in.DryRun) // it is asked for already
		}
		cmd := &fsm.DetachVolume{ID: x.ID, Account: base.Account(c), Force: aws.ToBool(in.Force), Rev: x.Rev}
		if x.Multi {
			cmd.Instance = x.Attachment.Instance
		}
		return cmd, operation.DryRun(in.DryRun)
	})
	if err != nil {
		return nil, err
	}
	a := *x.Attachment
	s.Changed(ctx, c, "volume detached", "volume", id, "instance", a.Instance, "force", aws.ToBool(in.Force))
	return &ec2.DetachVolumeOutput{
		VolumeId: &id, InstanceId: aws.String(string(a.Instance)), Device: aws.String(a.Device), State: types.VolumeAttachmentStateDetaching,
		AttachTime: base.Time(a.Time), DeleteOnTermination: aws.Bool(a.DeleteOnTermination),
	}, nil
}

// detachable says why a request to detach a volume does not fit.
func detachable(v *fsm.View, x fsm.Volume, in *ec2.DetachVolumeInput) error {
	a := x.Attachment
	if a == nil {
		return base.Bad("IncorrectState", "Volume '%s' is in the 'available' state.", x.ID)
	}
	instance, device := aws.ToString(in.InstanceId), aws.ToString(in.Device)
	if x.Multi && instance == "" {
		return base.Bad("MissingParameter", "The request must contain the parameter instanceId, because volume '%s' has Multi-Attach enabled.", x.ID)
	}
	if instance != "" && instance != string(a.Instance) || device != "" && device != a.Device {
		if instance == "" {
			instance = string(a.Instance)
		}
		return base.Bad("InvalidAttachment.NotFound", "The volume '%s' is not attached to instance '%s' as device '%s'", x.ID, instance, cmp.Or(device, a.Device))
	}
	i, ok := fsm.Instances.Get(v, a.Instance)
	if ok && i.Runs() && a.Device == i.RootDevice {
		return base.Bad("OperationNotPermitted", "Unable to detach root volume '%s' from instance '%s'", x.ID, a.Instance)
	}
	return checkHotPlug(i, a.Device)
}
