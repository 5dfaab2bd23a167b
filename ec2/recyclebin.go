package ec2

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// recycleTime returns the member Recycle of a command that deletes a resource for its owner. It is 0 unless a rule keeps the resource, so that
// nodes of an earlier version can still read the command.
func (s *Service) recycleTime(v *fsm.View, c *principal.Caller, id string) int64 {
	if fsm.RetentionDays(v, base.Account(c), id) == 0 {
		return 0
	}
	return s.Now()
}

// expireRecycled deletes the resources whose retention has ended.
func (s *Service) expireRecycled(ctx context.Context) error {
	return s.ProposeAll(ctx, func(v *fsm.View) []fsm.Command {
		cmd := &fsm.ExpireRecycled{Now: s.cfg.ExpiryClock().UnixMilli()}
		for id := range fsm.RecycledUntil(v, cmd.Now) {
			if cmd.IDs = append(cmd.IDs, id); len(cmd.IDs) == pruneMost {
				break
			}
		}
		if cmd.IDs == nil {
			return nil
		}
		return []fsm.Command{cmd}
	})
}

// recycledRow is an entry of the recycle bin, with the record of its volume or its snapshot.
type recycledRow struct {
	fsm.Recycled
	volume   fsm.Volume
	snapshot fsm.Snapshot
}

func rowOfRecycled(v *fsm.View, x fsm.Recycled) *recycledRow {
	r := &recycledRow{Recycled: x}
	r.volume, _ = fsm.Volumes.Get(v, fsm.VolumeID(x.ID))
	r.snapshot, _ = fsm.Snapshots.Get(v, fsm.SnapshotID(x.ID))
	return r
}

// listRecycled returns a page of the caller's retained resources whose ids have a prefix.
func (s *Service) listRecycled(ctx context.Context, c *principal.Caller, in any, prefix string, ids []string) ([]*recycledRow, *string, error) {
	return operation.List(ctx, s.Steps, in, operation.Listing[*recycledRow]{
		Kind: prefix, IDs: ids, Key: func(r *recycledRow) string { return r.ID },
		Rows: func(v *fsm.View) (out []*recycledRow, _ error) {
			now := s.Now()
			for id, x := range fsm.RecycleBin.By(v, fsm.ByAccount, c.Account) {
				if strings.HasPrefix(id, prefix+"-") && now < x.Until {
					out = append(out, rowOfRecycled(v, x))
				}
			}
			return out, nil
		},
	})
}

// ListVolumesInRecycleBin lists the caller's retained volumes.
func (s *Service) ListVolumesInRecycleBin(ctx context.Context, c *principal.Caller, in *ec2.ListVolumesInRecycleBinInput) (*ec2.ListVolumesInRecycleBinOutput, error) {
	rows, next, err := s.listRecycled(ctx, c, in, "vol", in.VolumeIds)
	return &ec2.ListVolumesInRecycleBinOutput{NextToken: next, Volumes: operation.Each(rows, func(r *recycledRow) types.VolumeRecycleBinInfo {
		x := s.volumeOut(volumeRow{Volume: r.volume})
		return types.VolumeRecycleBinInfo{
			VolumeId: x.VolumeId, VolumeType: x.VolumeType, State: x.State, Size: x.Size, Iops: x.Iops, Throughput: x.Throughput, SnapshotId: x.SnapshotId,
			AvailabilityZone: x.AvailabilityZone, AvailabilityZoneId: aws.String(s.ZoneID(r.volume.Zone)), CreateTime: x.CreateTime,
			RecycleBinEnterTime: base.Time(r.Entered), RecycleBinExitTime: base.Time(r.Until),
		}
	})}, err
}

// ListSnapshotsInRecycleBin lists the caller's retained snapshots.
func (s *Service) ListSnapshotsInRecycleBin(ctx context.Context, c *principal.Caller, in *ec2.ListSnapshotsInRecycleBinInput) (*ec2.ListSnapshotsInRecycleBinOutput, error) {
	rows, next, err := s.listRecycled(ctx, c, in, "snap", in.SnapshotIds)
	return &ec2.ListSnapshotsInRecycleBinOutput{NextToken: next, Snapshots: operation.Each(rows, func(r *recycledRow) types.SnapshotRecycleBinInfo {
		return types.SnapshotRecycleBinInfo{
			SnapshotId: &r.ID, Description: &r.snapshot.Description, VolumeId: aws.String(snapshotRow{Snapshot: r.snapshot}.volume()),
			RecycleBinEnterTime: base.Time(r.Entered), RecycleBinExitTime: base.Time(r.Until),
		}
	})}, err
}

// ListImagesInRecycleBin lists the caller's retained images.
func (s *Service) ListImagesInRecycleBin(ctx context.Context, c *principal.Caller, in *ec2.ListImagesInRecycleBinInput) (*ec2.ListImagesInRecycleBinOutput, error) {
	rows, next, err := s.listRecycled(ctx, c, in, "ami", in.ImageIds)
	return &ec2.ListImagesInRecycleBinOutput{NextToken: next, Images: operation.Each(rows, func(r *recycledRow) types.ImageRecycleBinInfo {
		return types.ImageRecycleBinInfo{
			ImageId: &r.ID, Name: &r.Image.Name, Description: &r.Image.Description, RecycleBinEnterTime: base.Time(r.Entered), RecycleBinExitTime: base.Time(r.Until),
		}
	})}, err
}

// restore takes a resource out of the caller's recycle bin, and returns it as it was there.
func (s *Service) restore(ctx context.Context, c *principal.Caller, id string, dry *bool) (row *recycledRow, err error) {
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		cmd := &fsm.RestoreRecycled{ID: id, Account: base.Account(c), Now: s.Now()}
		x, ok := fsm.RecycledOf(v, cmd.Account, id, cmd.Now)
		if !ok {
			return nil, base.NotFound(id)
		}
		if err := cmd.Check(v); err != nil {
			return nil, errUnrestorable(v, x, err)
		}
		row = rowOfRecycled(v, x)
		return cmd, operation.DryRun(dry)
	}, fsm.ErrInvalid, fsm.ErrExists)
	if err == nil {
		s.Changed(ctx, c, "restored from the recycle bin", "resource", id)
	}
	return row, err
}

// errUnrestorable says why a retained image cannot be restored.
func errUnrestorable(v *fsm.View, x fsm.Recycled, err error) error {
	var refused *fsm.Error
	switch {
	case !errors.As(err, &refused):
		return err
	case errors.Is(err, fsm.ErrExists):
		return base.CheckImageNameFree(v, x.Account, x.Image.Name)
	case fsm.RecycleBin.Has(v, refused.ID):
		return base.Bad("IncorrectState", "The snapshot %s of the image %s is in the Recycle Bin. Restore it first.", refused.ID, x.ID)
	}
	return base.Bad("IncorrectState", "The image %s cannot be restored: its snapshot %s is permanently deleted.", x.ID, refused.ID)
}

// RestoreVolumeFromRecycleBin gives a volume back, not attached.
func (s *Service) RestoreVolumeFromRecycleBin(ctx context.Context, c *principal.Caller, in *ec2.RestoreVolumeFromRecycleBinInput) (*ec2.RestoreVolumeFromRecycleBinOutput, error) {
	id, err := base.RequiredID("vol", "volumeId", in.VolumeId)
	if err == nil {
		_, err = s.restore(ctx, c, id, in.DryRun)
	}
	return &ec2.RestoreVolumeFromRecycleBinOutput{Return: aws.Bool(true)}, err
}

// RestoreImageFromRecycleBin gives an image back. The account must have its snapshots.
func (s *Service) RestoreImageFromRecycleBin(ctx context.Context, c *principal.Caller, in *ec2.RestoreImageFromRecycleBinInput) (*ec2.RestoreImageFromRecycleBinOutput, error) {
	id, err := base.RequiredID("ami", "imageId", in.ImageId)
	if err == nil {
		_, err = s.restore(ctx, c, id, in.DryRun)
	}
	return &ec2.RestoreImageFromRecycleBinOutput{Return: aws.Bool(true)}, err
}

// RestoreSnapshotFromRecycleBin gives a snapshot back, shared as it was, without fast restores.
func (s *Service) RestoreSnapshotFromRecycleBin(
	ctx context.Context, c *principal.Caller, in *ec2.RestoreSnapshotFromRecycleBinInput,
) (*ec2.RestoreSnapshotFromRecycleBinOutput, error) {
	id, err := base.RequiredID("snap", "snapshotId", in.SnapshotId)
	if err != nil {
		return nil, err
	}
	row, err := s.restore(ctx, c, id, in.DryRun)
	if err != nil {
		return nil, err
	}
	x := s.snapshotOut(snapshotRow{Snapshot: row.snapshot})
	return &ec2.RestoreSnapshotFromRecycleBinOutput{
		SnapshotId: x.SnapshotId, Description: x.Description, Encrypted: x.Encrypted, OwnerId: &c.Account, Progress: x.Progress, StartTime: x.StartTime,
		State: x.State, VolumeId: x.VolumeId, VolumeSize: x.VolumeSize,
	}, nil
}
