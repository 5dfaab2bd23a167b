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
	"hive/fsm"
)

// CreateSnapshots makes snapshots of the volumes of an instance, all as they were at one moment.
func (s *Service) CreateSnapshots(ctx context.Context, c *principal.Caller, in *ec2.CreateSnapshotsInput) (*ec2.CreateSnapshotsOutput, error) {
	return s.CreateSnapshotsFor(ctx, c, in, nil, "")
}

// CreateSnapshotsFor is CreateSnapshots for another service of Hive.
func (s *Service) CreateSnapshotsFor(
	ctx context.Context, c *principal.Caller, in *ec2.CreateSnapshotsInput, systemTags []fsm.Tag, token string,
) (*ec2.CreateSnapshotsOutput, error) {
	if in.InstanceSpecification == nil {
		return nil, base.Missing("InstanceSpecification")
	}
	spec := in.InstanceSpecification
	instance, err := base.RequiredID("i", "InstanceSpecification.InstanceId", spec.InstanceId)
	if err != nil {
		return nil, err
	}
	if err := constants.Supports(in, "InstanceSpecification", "Description", "TagSpecifications", "CopyTagsFromSource"); err != nil {
		return nil, err
	}
	if err := base.CheckDescription(in.Description); err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeSnapshot)
	if err != nil {
		return nil, err
	}
	rows, err := s.freezeTogether(ctx, in.DryRun, serviceToken(c, "CreateSnapshots", token, s.Now()), func(v *fsm.View) ([]snapshotRow, error) {
		volumes, err := chosenVolumes(v, base.Account(c), fsm.InstanceID(instance), spec)
		var rows []snapshotRow
		for _, x := range volumes {
			row := snapshotRow{
				fsm.Snapshot{Account: base.Account(c), Volume: x.ID, Description: aws.ToString(in.Description)}, tags[types.ResourceTypeSnapshot],
			}
			if in.CopyTagsFromSource == types.CopyTagsFromSourceVolume {
				row.tags = withTagsOf(v, x.ID, row.tags)
			}
			row.tags = slices.Concat(row.tags, systemTags)
			rows = append(rows, row)
		}
		return rows, err
	})
	if err != nil {
		return nil, err
	}
	out := &ec2.CreateSnapshotsOutput{}
	for _, r := range rows {
		x := s.snapshotOut(r)
		out.Snapshots = append(out.Snapshots, types.SnapshotInfo{
			Description: x.Description, Encrypted: x.Encrypted, OwnerId: x.OwnerId, Progress: x.Progress, SnapshotId: x.SnapshotId, StartTime: x.StartTime,
			State: x.State, Tags: base.TagsOut(r.tags), VolumeId: x.VolumeId, VolumeSize: x.VolumeSize,
		})
	}
	s.Changed(ctx, c, "snapshots created", "instance", instance, "count", len(rows))
	return out, nil
}

// chosenVolumes returns the volumes of an instance without those that a request leaves out.
func chosenVolumes(v *fsm.View, owner fsm.AccountID, id fsm.InstanceID, spec *types.InstanceSpecification) ([]fsm.Volume, error) {
	i, ok := fsm.Instances.Get(v, id)
	if !ok || i.Account != owner {
		return nil, base.NotFound(string(id))
	}
	all := fsm.VolumesOf(v, id)
	for _, without := range spec.ExcludeDataVolumeIds {
		at := slices.IndexFunc(all, func(x fsm.Volume) bool { return string(x.ID) == without })
		switch {
		case at < 0:
			return nil, base.Invalid("The volume '%s' is not attached to the instance '%s'.", without, id)
		case all[at].Attachment.Device == i.RootDevice:
			return nil, base.Invalid("The volume '%s' is the root volume: use ExcludeBootVolume.", without)
		}
		all = slices.Delete(all, at, at+1)
	}
	if aws.ToBool(spec.ExcludeBootVolume) {
		all = slices.DeleteFunc(all, func(x fsm.Volume) bool { return x.Attachment.Device == i.RootDevice })
	}
	if all = slices.DeleteFunc(all, fsm.Volume.InCDROM); len(all) == 0 {
		return nil, base.Invalid("All volumes of the instance '%s' are excluded.", id)
	}
	return all, nil
}

// withTagsOf adds the tags of a volume whose keys are not there yet.
func withTagsOf(v *fsm.View, id fsm.VolumeID, tags []fsm.Tag) []fsm.Tag {
	out := slices.Clone(tags)
	for _, t := range fsm.TagsOf(v, string(id)) {
		if !slices.ContainsFunc(tags, func(own fsm.Tag) bool { return own.Key == t.Key }) {
			out = append(out, t)
		}
	}
	return out
}

// freezeTogether makes snapshots of several volumes as they are at one moment, and returns once their content is decided. Where that fails there is
// none. choose says which, without ids. With a token that was used before, it returns the snapshots that were made then.
func (s *Service) freezeTogether(ctx context.Context, dry *bool, token *fsm.ClientToken, choose func(*fsm.View) ([]snapshotRow, error)) (rows []snapshotRow, err error) {
	if !aws.ToBool(dry) {
		thaw, err := s.freezeGuest(ctx, token, choose)
		if err != nil {
			return nil, err
		}
		defer thaw()
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		once, made := snapshotsForToken(v, token)
		if made != nil {
			rows = made
			return nil, nil
		}
		if rows, err = choose(v); err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		all, err := s.nameSnapshots(d, rows)
		if err != nil {
			return nil, err
		}
		ids := make([]string, len(all))
		for i, x := range all {
			ids[i] = string(x.ID)
		}
		if once != nil {
			once.IDs = ids
		}
		if len(all) == 1 { // the first release cannot read a decision
			return &fsm.CreateSnapshot{Snapshot: all[0], Tags: rows[0].tags, Once: once}, operation.DryRun(dry)
		}
		d.Once(once, ids...)
		fsm.SaveSnapshots(d, all)
		return d.Command(), operation.DryRun(dry)
	})
	if err != nil {
		return nil, err
	}
	for i := range rows {
		if rows[i].Snapshot, err = s.snapshotNow(ctx, rows[i].ID); err == nil && rows[i].State == fsm.SnapshotPending {
			err = s.decideContent(ctx, rows[i].Snapshot)
		}
		if err == nil {
			rows[i].Snapshot, err = s.snapshotNow(ctx, rows[i].ID)
		}
		if err != nil {
			return nil, s.dropSnapshots(ctx, rows, err)
		}
	}
	return rows, nil
}

// nameSnapshots assigns ids and start times to new snapshots, and puts their tags into a decision.
func (s *Service) nameSnapshots(d *fsm.Draft, rows []snapshotRow) ([]fsm.Snapshot, error) {
	all := make([]fsm.Snapshot, len(rows))
	for i := range rows {
		id, err := s.NewID("snap")
		if err != nil {
			return nil, err
		}
		rows[i].ID, rows[i].Started = fsm.SnapshotID(id), s.Now()
		all[i] = rows[i].Snapshot
		d.Tag(rows[i].Account, id, rows[i].tags)
	}
	return all, nil
}

// freezeGuest freezes the file systems of the instance that writes the chosen volumes. That must precede the
// snapshots' records, because a volume's owner takes a snapshot as soon as it sees one. A failed freeze is no error:
// a guest must not be able to prevent its backups.
func (s *Service) freezeGuest(
	ctx context.Context, token *fsm.ClientToken, choose func(*fsm.View) ([]snapshotRow, error),
) (thaw func(), err error) {
	var i fsm.Instance
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		if _, made := snapshotsForToken(v, token); made != nil {
			return nil
		}
		rows, err := choose(v)
		for _, r := range rows {
			if x, _ := fsm.Volumes.Get(v, r.Volume); len(x.Attachments()) == 1 && !x.InCDROM() {
				i, _ = fsm.Instances.Get(v, x.Attachment.Instance)
			}
		}
		return err
	})
	if err != nil || i.State != fsm.InstanceRunning || s.cfg.FreezeGuest == nil {
		return func() {}, err
	}
	if thaw, err = s.cfg.FreezeGuest(ctx, i); err != nil {
		s.Log.WarnContext(ctx, "cannot freeze file systems; the snapshot is crash-consistent",
			"instance", i.ID, "err", err)
		return func() {}, nil
	}
	return thaw, nil
}

// freezeEach makes the same snapshots as freezeTogether, one after another.
func (s *Service) freezeEach(ctx context.Context, n int, choose func(*fsm.View) ([]snapshotRow, error)) (rows []snapshotRow, err error) {
	for i := range n {
		one, err := s.freezeTogether(ctx, nil, nil, func(v *fsm.View) ([]snapshotRow, error) {
			all, err := choose(v)
			if err != nil {
				return nil, err
			}
			return all[i : i+1], nil
		})
		if err != nil {
			return nil, s.dropSnapshots(ctx, rows, err)
		}
		rows = append(rows, one...)
	}
	return rows, nil
}

// dropSnapshots deletes the snapshots of a request that has failed, and returns its error.
func (s *Service) dropSnapshots(ctx context.Context, rows []snapshotRow, failed error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), operation.Deadline)
	defer cancel()
	errs := []error{failed}
	for _, r := range rows {
		err := s.cfg.Control.Propose(ctx, &fsm.DeleteSnapshot{ID: r.ID, Account: r.Account})
		if !errors.Is(err, fsm.ErrNotFound) { // the one that failed is gone already
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
