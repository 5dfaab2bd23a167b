package ec2

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// lockRow is a snapshot that is or was locked.
type lockRow struct {
	fsm.Snapshot
	now int64
}

// coolOff returns when the lock can no longer be changed, or 0.
func (r lockRow) coolOff() int64 {
	if r.Lock.CoolOff == 0 {
		return 0
	}
	return r.Lock.Created + int64(r.Lock.CoolOff)*time.Hour.Milliseconds()
}

func (r lockRow) state() types.LockState {
	switch {
	case !r.Locked(r.now):
		return types.LockStateExpired
	case !r.Lock.Compliance:
		return types.LockStateGovernance
	case r.now < r.coolOff():
		return types.LockStateComplianceCooloff
	default:
		return types.LockStateCompliance
	}
}

func lockOut(r lockRow) types.LockedSnapshotsInfo {
	from, to := r.Span()
	out := types.LockedSnapshotsInfo{
		SnapshotId: aws.String(string(r.ID)), OwnerId: aws.String(string(r.Account)), LockState: r.state(), LockCreatedOn: base.Time(r.Lock.Created),
		CoolOffPeriod: ptr32(r.Lock.CoolOff), CoolOffPeriodExpiresOn: base.Unless0(r.coolOff()),
		LockDuration: ptr32(r.Lock.Days), LockDurationStartTime: base.Unless0(from), LockExpiresOn: base.Unless0(to),
	}
	if r.Lock.Days == 0 && from != 0 {
		day := 24 * time.Hour.Milliseconds()
		out.LockDuration = aws.Int32(int32((to - from + day - 1) / day))
	}
	return out
}

// lockAsked returns the lock that a request describes.
func lockAsked(in *ec2.LockSnapshotInput, now int64) (*fsm.SnapshotLock, error) {
	lock := &fsm.SnapshotLock{Compliance: in.LockMode == types.LockModeCompliance, Created: now, CoolOff: aws.ToInt32(in.CoolOffPeriod), Days: aws.ToInt32(in.LockDuration)}
	if in.ExpirationDate != nil {
		lock.Until = in.ExpirationDate.UnixMilli()
	}
	switch {
	case in.LockMode == "":
		return nil, base.Missing("LockMode")
	case !lock.Compliance && in.LockMode != types.LockModeGovernance:
		return nil, base.Invalid("Invalid value '%s' for %s.", in.LockMode, "LockMode")
	case (in.LockDuration == nil) == (in.ExpirationDate == nil):
		return nil, base.Bad(base.CodeCombination, "Specify either LockDuration or ExpirationDate.")
	case in.CoolOffPeriod != nil && !lock.Compliance:
		return nil, base.Bad(base.CodeCombination, "CoolOffPeriod applies only to compliance mode.")
	case in.CoolOffPeriod != nil && (lock.CoolOff < 1 || lock.CoolOff > 72):
		return nil, base.Invalid("Invalid value '%d' for %s.", lock.CoolOff, "CoolOffPeriod")
	case in.LockDuration != nil && (lock.Days < 1 || lock.Days > 36500):
		return nil, base.Invalid("Invalid value '%d' for %s.", lock.Days, "LockDuration")
	case in.ExpirationDate != nil && lock.Until <= now:
		return nil, base.Invalid("Invalid value '%s' for %s.", in.ExpirationDate.Format(time.RFC3339), "ExpirationDate")
	}
	return lock, nil
}

// inCompliance reports whether a snapshot's lock can only be extended. While the clocks differ, neither reopens its
// cooling-off period nor ends it.
func (s *Service) inCompliance(x fsm.Snapshot) bool {
	state := lockRow{x, s.Now()}.state()
	return state == types.LockStateCompliance ||
		state == types.LockStateExpired && x.Lock.Compliance && x.Locked(s.cfg.ExpiryClock().UnixMilli())
}

// relock returns an error unless a lock may take the place of the snapshot's present one.
func (s *Service) relock(x fsm.Snapshot, lock *fsm.SnapshotLock) error {
	if x.Lock == nil || !s.inCompliance(x) {
		return nil
	}
	after := x
	after.Lock = lock
	_, was := x.Span()
	_, to := after.Span()
	if !lock.Compliance || lock.CoolOff != 0 || to < was {
		return base.Bad("OperationNotPermitted", "Snapshot %s is locked in compliance mode: its lock can only be extended.", x.ID)
	}
	return nil
}

// LockSnapshot keeps a snapshot from being deleted for a time.
func (s *Service) LockSnapshot(ctx context.Context, c *principal.Caller, in *ec2.LockSnapshotInput) (*ec2.LockSnapshotOutput, error) {
	id, err := base.RequiredID("snap", "snapshotId", in.SnapshotId)
	if err != nil {
		return nil, err
	}
	lock, err := lockAsked(in, s.Now())
	if err != nil {
		return nil, err
	}
	var row lockRow
	err = s.changeSnapshot(ctx, c, id, in.DryRun, func(_ *fsm.View, x *fsm.Snapshot) error {
		if err := s.relock(*x, lock); err != nil {
			return err
		}
		x.Lock = lock
		row = lockRow{*x, lock.Created}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "snapshot locked", "snapshot", id, "mode", in.LockMode)
	x := lockOut(row)
	return &ec2.LockSnapshotOutput{
		SnapshotId: x.SnapshotId, LockState: x.LockState, LockDuration: x.LockDuration, CoolOffPeriod: x.CoolOffPeriod, CoolOffPeriodExpiresOn: x.CoolOffPeriodExpiresOn,
		LockCreatedOn: x.LockCreatedOn, LockExpiresOn: x.LockExpiresOn, LockDurationStartTime: x.LockDurationStartTime,
	}, nil
}

// UnlockSnapshot ends a lock that can be ended.
func (s *Service) UnlockSnapshot(ctx context.Context, c *principal.Caller, in *ec2.UnlockSnapshotInput) (*ec2.UnlockSnapshotOutput, error) {
	id, err := base.RequiredID("snap", "snapshotId", in.SnapshotId)
	if err != nil {
		return nil, err
	}
	err = s.changeSnapshot(ctx, c, id, in.DryRun, func(_ *fsm.View, x *fsm.Snapshot) error {
		if x.Lock == nil {
			return base.Bad("IncorrectState", "Snapshot '%s' is not locked.", id)
		}
		if s.inCompliance(*x) {
			return base.Bad("OperationNotPermitted", "Snapshot %s is locked in compliance mode: its lock can only be extended.", id)
		}
		x.Lock = nil
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "snapshot unlocked", "snapshot", id)
	return &ec2.UnlockSnapshotOutput{SnapshotId: &id}, nil
}

// DescribeLockedSnapshots tells the locks of the account's snapshots, also of expired ones.
func (s *Service) DescribeLockedSnapshots(ctx context.Context, c *principal.Caller, in *ec2.DescribeLockedSnapshotsInput) (*ec2.DescribeLockedSnapshotsOutput, error) {
	if err := base.CheckIDs("snap", in.SnapshotIds); err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[lockRow]{
		Filters: operation.Filters[lockRow]{Names: map[string]func(lockRow) []string{
			"lock-state": func(r lockRow) []string { return base.One(r.state()) },
		}},
		Key: func(r lockRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []lockRow, err error) {
			rows, err := ownSnapshotRows(v, base.Account(c), in.SnapshotIds)
			now := s.Now()
			for _, r := range rows {
				if r.Lock != nil {
					out = append(out, lockRow{r.Snapshot, now})
				}
			}
			return out, err
		},
	})
	return &ec2.DescribeLockedSnapshotsOutput{Snapshots: operation.Each(rows, lockOut), NextToken: next}, err
}

// DescribeSnapshotTierStatus tells that every snapshot is in the standard tier: Hive has no archive.
func (s *Service) DescribeSnapshotTierStatus(
	ctx context.Context, c *principal.Caller, in *ec2.DescribeSnapshotTierStatusInput,
) (*ec2.DescribeSnapshotTierStatusOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[snapshotRow]{
		Filters: operation.Filters[snapshotRow]{Names: map[string]func(snapshotRow) []string{
			"snapshot-id":            func(r snapshotRow) []string { return base.One(r.ID) },
			"volume-id":              func(r snapshotRow) []string { return base.One(r.volume()) },
			"last-tiering-operation": base.None[snapshotRow],
		}},
		Key:  func(r snapshotRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]snapshotRow, error) { return ownSnapshotRows(v, base.Account(c), nil) },
	})
	return &ec2.DescribeSnapshotTierStatusOutput{NextToken: next, SnapshotTierStatuses: operation.Each(rows, func(r snapshotRow) types.SnapshotTierStatus {
		return types.SnapshotTierStatus{
			SnapshotId: aws.String(string(r.ID)), VolumeId: aws.String(r.volume()), OwnerId: aws.String(string(r.Account)), Status: types.SnapshotState(r.State),
			StorageTier: types.StorageTierStandard, Tags: base.TagsHeld(r.tags),
		}
	})}, err
}
