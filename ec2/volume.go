package ec2

import (
	"cmp"
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/blockdevice"
	"hive/ec2/scheduler"
	"hive/fsm"
)

// volumeRow is a volume and its tags.
type volumeRow struct {
	fsm.Volume
	tags []fsm.Tag
}

// byAttachment returns a filter that has the values of all attachments.
func byAttachment(values func(fsm.Attachment) []string) func(volumeRow) []string {
	return func(r volumeRow) (out []string) {
		for _, a := range r.Attachments() {
			out = append(out, values(a)...)
		}
		return out
	}
}

// volumeFilters are the filters of DescribeVolumes. Source: DescribeVolumes, Amazon EC2 API Reference.
func (s *Service) volumeFilters() operation.Filters[volumeRow] {
	return operation.Filters[volumeRow]{
		Names: map[string]func(volumeRow) []string{
			"attachment.attach-time": byAttachment(func(a fsm.Attachment) []string { return base.Moment(a.Time) }),
			"attachment.delete-on-termination": byAttachment(func(a fsm.Attachment) []string {
				return base.YesNo(a.DeleteOnTermination)
			}),
			"attachment.device":      byAttachment(func(a fsm.Attachment) []string { return base.One(a.Device) }),
			"attachment.instance-id": byAttachment(func(a fsm.Attachment) []string { return base.One(a.Instance) }),
			"attachment.status":      byAttachment(func(a fsm.Attachment) []string { return base.One(a.State) }),
			"availability-zone":      func(r volumeRow) []string { return base.One(r.Zone) },
			"availability-zone-id":   func(r volumeRow) []string { return base.One(s.ZoneID(r.Zone)) },
			"create-time":            func(r volumeRow) []string { return base.Moment(r.Created) },
			"encrypted":              func(r volumeRow) []string { return base.YesNo(len(r.Key) > 0) },
			"fast-restored":          func(r volumeRow) []string { return base.YesNo(r.Fast) },
			"multi-attach-enabled":   func(r volumeRow) []string { return base.YesNo(r.Multi) },
			"operator.managed":       func(volumeRow) []string { return base.YesNo(false) },
			"operator.principal":     base.None[volumeRow],
			"size":                   func(r volumeRow) []string { return base.Number(r.ReportedSize()) },
			"snapshot-id":            func(r volumeRow) []string { return base.One(r.Snapshot) },
			"status":                 func(r volumeRow) []string { return base.One(r.State()) },
			"volume-id":              func(r volumeRow) []string { return base.One(r.ID) },
			"volume-type":            func(r volumeRow) []string { return base.One(r.Type) },
		},
		Tags: func(r volumeRow) []fsm.Tag { return r.tags },
	}
}

// ownVolume is an account's volume of an id. Those that snapshots are written through are nobody's.
func ownVolume(v *fsm.View, owner fsm.AccountID, id fsm.VolumeID) (fsm.Volume, error) {
	x, ok := fsm.Volumes.Get(v, id)
	if !ok || x.Account != owner || x.Builder != "" {
		return x, base.NotFound(string(id))
	}
	return x, nil
}

// volumeRows are the account's volumes in order of id: those of ids, or all.
func (s *Service) volumeRows(v *fsm.View, owner fsm.AccountID, ids []string) ([]volumeRow, error) {
	var out []volumeRow
	for _, x := range fsm.Volumes.By(v, fsm.ByAccount, string(owner)) {
		if x.Builder == "" && (len(ids) == 0 || slices.Contains(ids, string(x.ID))) {
			x.KeyName = s.volumeKeyName(v, &x)
			out = append(out, volumeRow{x, fsm.TagsOf(v, string(x.ID))})
		}
	}
	var unknown []string
	for _, id := range ids {
		if !slices.ContainsFunc(out, func(r volumeRow) bool { return string(r.ID) == id }) {
			unknown = append(unknown, id)
		}
	}
	if unknown != nil {
		return nil, base.NotFound(unknown...)
	}
	return out, nil
}

// CreateVolume makes a volume that is not attached.
func (s *Service) CreateVolume(ctx context.Context, c *principal.Caller, in *ec2.CreateVolumeInput) (*ec2.CreateVolumeOutput, error) {
	if err := constants.Supports(in, "AvailabilityZone", "AvailabilityZoneId", "Size", "SnapshotId", "VolumeType", "Iops", "Throughput", "TagSpecifications", "ClientToken", "Encrypted", "KmsKeyId", "MultiAttachEnabled"); err != nil {
		return nil, err
	}
	if err := keyWishOf(in.Encrypted, in.KmsKeyId).check(); err != nil {
		return nil, err
	}
	if aws.ToString(in.AvailabilityZone)+aws.ToString(in.AvailabilityZoneId) == "" {
		return nil, base.Missing("AvailabilityZone")
	}
	if in.Size == nil && aws.ToString(in.SnapshotId) == "" {
		return nil, base.Missing("size/snapshot")
	}
	if id := aws.ToString(in.SnapshotId); id != "" {
		if err := base.CheckID("snap", id); err != nil {
			return nil, err
		}
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeVolume)
	if err != nil {
		return nil, err
	}
	once, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var row volumeRow
	before, keys := false, keyUserOf(c, in.DryRun)
	decide := func(v *fsm.View) (fsm.Command, error) {
		ids, err := s.Steps.Made(v, once)
		if err != nil {
			return nil, err
		}
		if before = len(ids) > 0; before {
			rows, err := s.volumeRows(v, base.Account(c), ids)
			if err == nil {
				row, err = rows[0], operation.DryRun(in.DryRun)
			}
			return nil, err
		}
		cmd, err := s.newCreateVolume(v, c, in)
		if err == nil {
			err = s.encrypt(v, keys, &cmd.Volume, keyWishOf(in.Encrypted, in.KmsKeyId))
		}
		if err != nil {
			return nil, err
		}
		cmd.Tags, cmd.Once = tags[types.ResourceTypeVolume], once
		if once != nil {
			once.IDs = []string{string(cmd.Volume.ID)}
		}
		row = volumeRow{cmd.Volume, cmd.Tags}
		row.KeyName = s.volumeKeyName(v, &row.Volume)
		return cmd, operation.DryRun(in.DryRun)
	}
	err = s.withKeys(ctx, keys, func() error { return s.Steps.Decide(ctx, decide) })
	if err != nil {
		return nil, err
	}
	if !before {
		s.Changed(ctx, c, "volume created", "volume", row.ID, "size_gib", row.Size, "replicas", row.Replicas)
	}
	made := s.volumeOut(row)
	made.Tags = base.TagsOut(row.tags)
	return createdVolume(made), nil
}

// createdVolume is a volume as CreateVolume answers it.
func createdVolume(x types.Volume) *ec2.CreateVolumeOutput {
	return &ec2.CreateVolumeOutput{
		AvailabilityZone: x.AvailabilityZone, CreateTime: x.CreateTime, Encrypted: x.Encrypted, KmsKeyId: x.KmsKeyId, Iops: x.Iops,
		MultiAttachEnabled: x.MultiAttachEnabled, Size: x.Size, SnapshotId: x.SnapshotId, State: types.VolumeStateCreating,
		Tags: x.Tags, Throughput: x.Throughput, VolumeId: x.VolumeId, VolumeType: x.VolumeType, Attachments: x.Attachments,
	}
}

func (s *Service) newCreateVolume(v *fsm.View, c *principal.Caller, in *ec2.CreateVolumeInput) (*fsm.CreateVolume, error) {
	zone, err := s.zoneAsked(v, aws.ToString(in.AvailabilityZone), aws.ToString(in.AvailabilityZoneId))
	if err != nil {
		return nil, base.Bad("InvalidZone.NotFound", "The zone '%s' does not exist. %s",
			cmp.Or(aws.ToString(in.AvailabilityZone), aws.ToString(in.AvailabilityZoneId)), fsm.ZoneHint)
	}
	var from *fsm.Snapshot
	var least int64
	if id := aws.ToString(in.SnapshotId); id != "" {
		snap, err := usableSnapshot(v, base.Account(c), fsm.SnapshotID(id))
		if err != nil {
			return nil, err
		}
		from, least = &snap, snap.Size
	}
	x, err := s.newVolume(base.Account(c), zone, from)
	if err != nil {
		return nil, err
	}
	shape := blockdevice.Shape{Type: string(in.VolumeType), Size: in.Size, IOPS: in.Iops, Throughput: in.Throughput}
	if err := shapeVolume(&x, shape, least); err != nil {
		return nil, err
	}
	if x.Multi = aws.ToBool(in.MultiAttachEnabled); x.Multi && x.Type != "io1" && x.Type != "io2" {
		return nil, base.Bad(base.CodeCombination, "The parameter MultiAttachEnabled is not supported for %s volumes. Use the type io2 or io1.", x.Type)
	}
	if err := s.placeVolume(scheduler.ReplicaHosts(s.cfg.Nodes()), &x, ""); err != nil {
		return nil, err
	}
	return &fsm.CreateVolume{Volume: x}, nil
}

// DescribeVolumes tells of volumes.
func (s *Service) DescribeVolumes(ctx context.Context, c *principal.Caller, in *ec2.DescribeVolumesInput) (*ec2.DescribeVolumesOutput, error) {
	rows, next, err := s.listVolumes(ctx, c, in, in.VolumeIds, s.volumeFilters())
	return &ec2.DescribeVolumesOutput{Volumes: operation.Each(rows, s.volumeOut), NextToken: next}, err
}

// listVolumes answers the page of volumes that a describe asks for, of the named ones or of all.
func (s *Service) listVolumes(ctx context.Context, c *principal.Caller, in any, ids []string, filters operation.Filters[volumeRow]) ([]volumeRow, *string, error) {
	if err := base.CheckIDs("vol", ids); err != nil {
		return nil, nil, err
	}
	return operation.List(ctx, s.Steps, in, operation.Listing[volumeRow]{
		Filters: filters, Key: func(r volumeRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]volumeRow, error) { return s.volumeRows(v, base.Account(c), ids) },
	})
}

// volumeOut is a volume as EC2 tells of it.
func (s *Service) volumeOut(r volumeRow) types.Volume {
	out := types.Volume{
		VolumeId: aws.String(string(r.ID)), AvailabilityZone: aws.String(r.Zone), CreateTime: base.Time(r.Created), Encrypted: aws.Bool(len(r.Key) > 0),
		KmsKeyId: operation.Optional(r.KeyName),
		Size:     aws.Int32(int32(r.ReportedSize())), SnapshotId: aws.String(string(r.Snapshot)), State: types.VolumeState(r.State()),
		VolumeType: types.VolumeType(r.Type), Iops: ptr32(r.IOPS), Throughput: ptr32(r.Throughput), MultiAttachEnabled: aws.Bool(r.Multi), FastRestored: fastRestored(r.Fast),
		Tags: base.TagsHeld(r.tags), Attachments: []types.VolumeAttachment{},
	}
	for _, a := range r.Attachments() {
		out.Attachments = append(out.Attachments, attachmentOut(r.ID, a))
	}
	return out
}

// fastRestored is left out of answers for volumes without.
func fastRestored(yes bool) *bool {
	if !yes {
		return nil
	}
	return &yes
}

func attachmentOut(id fsm.VolumeID, a fsm.Attachment) types.VolumeAttachment {
	return types.VolumeAttachment{
		AttachTime: base.Time(a.Time), DeleteOnTermination: aws.Bool(a.DeleteOnTermination), Device: aws.String(a.Device),
		InstanceId: aws.String(string(a.Instance)), State: types.VolumeAttachmentState(a.State), VolumeId: aws.String(string(id)),
	}
}

// DeleteVolume removes a volume and its content.
func (s *Service) DeleteVolume(ctx context.Context, c *principal.Caller, in *ec2.DeleteVolumeInput) (*ec2.DeleteVolumeOutput, error) {
	id, err := base.RequiredID("vol", "volumeId", in.VolumeId)
	if err != nil {
		return nil, err
	}
	if err := constants.Supports(in, "VolumeId"); err != nil {
		return nil, err
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		x, err := ownVolume(v, base.Account(c), fsm.VolumeID(id))
		if err != nil {
			return nil, err
		}
		if x.Attachment != nil {
			return nil, base.Bad("VolumeInUse", "Volume %s is currently attached to %s", id, x.Attachment.Instance)
		}
		for _, snap := range fsm.Snapshots.By(v, fsm.ByVolume, id) {
			if snap.State == fsm.SnapshotPending {
				return nil, base.Bad("VolumeInUse", "Volume %s is being copied into %s: try again when that snapshot is completed", id, snap.ID)
			}
		}
		return &fsm.DeleteVolume{ID: x.ID, Account: base.Account(c), Recycle: s.recycleTime(v, c, id)}, operation.DryRun(in.DryRun)
	}, fsm.ErrInUse)
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "volume deleted", "volume", id)
	return &ec2.DeleteVolumeOutput{}, nil
}
