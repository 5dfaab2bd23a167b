package ec2

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// fastRow is a snapshot with one of its fast restores.
type fastRow struct {
	fsm.Snapshot
	fast fsm.FastRestore
}

// fastAsked is a request to enable or disable fast restores.
type fastAsked struct {
	snapshots, zones, zoneIDs []string
	dry                       *bool
}

func (a fastAsked) check() error {
	switch {
	case len(a.snapshots) == 0:
		return base.Missing("SourceSnapshotId")
	case len(a.zones) == 0 && len(a.zoneIDs) == 0:
		return base.Missing("AvailabilityZone")
	case len(a.zones) > 0 && len(a.zoneIDs) > 0:
		return base.Bad(base.CodeCombination, "Specify either AvailabilityZones or AvailabilityZoneIds.")
	}
	return base.CheckIDs("snap", a.snapshots)
}

// changeFast changes each snapshot of a request for each of its zones. A decision may be taken again, so begin returns a change that has an answer
// of its own.
func (s *Service) changeFast(ctx context.Context, c *principal.Caller, a fastAsked, begin func() func(x *fsm.Snapshot, zone string)) error {
	if err := a.check(); err != nil {
		return err
	}
	return s.Decide(ctx, a.dry, func(d *fsm.Draft) error {
		var zones []string
		for i := range max(len(a.zones), len(a.zoneIDs)) {
			var name, id string
			if len(a.zones) > 0 {
				name = a.zones[i]
			} else {
				id = a.zoneIDs[i]
			}
			zone, err := s.zoneAsked(d.View(), name, id)
			if err != nil {
				return err
			}
			zones = append(zones, zone)
		}
		change := begin()
		rows, err := snapshotRows(d.View(), base.Account(c), a.snapshots)
		if err != nil {
			return err
		}
		for _, r := range rows {
			if r.State != fsm.SnapshotCompleted {
				return base.Bad("IncorrectState", "Snapshot '%s' is not in the 'completed' state.", r.ID)
			}
			x := r.Snapshot
			x.Fast = slices.Clone(x.Fast)
			for _, zone := range zones {
				change(&x, zone)
			}
			fsm.Snapshots.Save(d, x.ID, x)
		}
		return nil
	})
}

// EnableFastSnapshotRestores is done at once: volumes read the snapshot's chunks where they are, so their first reads are as fast as later ones.
func (s *Service) EnableFastSnapshotRestores(
	ctx context.Context, c *principal.Caller, in *ec2.EnableFastSnapshotRestoresInput,
) (*ec2.EnableFastSnapshotRestoresOutput, error) {
	var out *ec2.EnableFastSnapshotRestoresOutput
	asked := fastAsked{in.SourceSnapshotIds, in.AvailabilityZones, in.AvailabilityZoneIds, in.DryRun}
	now := s.Now()
	err := s.changeFast(ctx, c, asked, func() func(*fsm.Snapshot, string) {
		out = &ec2.EnableFastSnapshotRestoresOutput{}
		return func(x *fsm.Snapshot, zone string) {
			i := x.FastIn(base.Account(c), zone)
			if i < 0 {
				i = len(x.Fast)
				x.Fast = append(x.Fast, fsm.FastRestore{Account: base.Account(c), Zone: zone, Since: now})
			}
			out.Successful = append(out.Successful, types.EnableFastSnapshotRestoreSuccessItem(s.fastOut(fastRow{*x, x.Fast[i]})))
		}
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "fast restores enabled", "snapshots", in.SourceSnapshotIds)
	return out, nil
}

// DisableFastSnapshotRestores answers the zones in which they were not enabled as unsuccessful.
func (s *Service) DisableFastSnapshotRestores(
	ctx context.Context, c *principal.Caller, in *ec2.DisableFastSnapshotRestoresInput,
) (*ec2.DisableFastSnapshotRestoresOutput, error) {
	var out *ec2.DisableFastSnapshotRestoresOutput
	asked := fastAsked{in.SourceSnapshotIds, in.AvailabilityZones, in.AvailabilityZoneIds, in.DryRun}
	now := s.Now()
	err := s.changeFast(ctx, c, asked, func() func(*fsm.Snapshot, string) {
		out = &ec2.DisableFastSnapshotRestoresOutput{}
		return func(x *fsm.Snapshot, zone string) {
			i := x.FastIn(base.Account(c), zone)
			if i < 0 {
				out.Unsuccessful = append(out.Unsuccessful, types.DisableFastSnapshotRestoreErrorItem{
					SnapshotId: aws.String(string(x.ID)),
					FastSnapshotRestoreStateErrors: []types.DisableFastSnapshotRestoreStateErrorItem{{
						AvailabilityZone: &zone, AvailabilityZoneId: aws.String(s.ZoneID(zone)),
						Error: &types.DisableFastSnapshotRestoreStateError{
							Code: aws.String("InvalidState"), Message: aws.String("Fast snapshot restores are not enabled for this snapshot in this zone."),
						},
					}},
				})
				return
			}
			told := s.fastOut(fastRow{*x, x.Fast[i]})
			told.State, told.DisablingTime, told.DisabledTime = types.FastSnapshotRestoreStateCodeDisabled, base.Time(now), base.Time(now)
			out.Successful = append(out.Successful, types.DisableFastSnapshotRestoreSuccessItem(told))
			x.Fast = slices.Delete(x.Fast, i, i+1)
		}
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "fast restores disabled", "snapshots", in.SourceSnapshotIds)
	return out, nil
}

func (s *Service) fastOut(r fastRow) types.DescribeFastSnapshotRestoreSuccessItem {
	since := base.Time(r.fast.Since)
	return types.DescribeFastSnapshotRestoreSuccessItem{
		SnapshotId: aws.String(string(r.ID)), OwnerId: aws.String(string(r.Account)),
		AvailabilityZone: aws.String(r.fast.Zone), AvailabilityZoneId: aws.String(s.ZoneID(r.fast.Zone)),
		State: types.FastSnapshotRestoreStateCodeEnabled, StateTransitionReason: aws.String("Client.UserInitiated - Lifecycle state transition"),
		EnablingTime: since, OptimizingTime: since, EnabledTime: since,
	}
}

// DescribeFastSnapshotRestores tells the caller's fast restores of all snapshots that it may use.
func (s *Service) DescribeFastSnapshotRestores(
	ctx context.Context, c *principal.Caller, in *ec2.DescribeFastSnapshotRestoresInput,
) (*ec2.DescribeFastSnapshotRestoresOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[fastRow]{
		Filters: operation.Filters[fastRow]{Names: map[string]func(fastRow) []string{
			"availability-zone":    func(r fastRow) []string { return base.One(r.fast.Zone) },
			"availability-zone-id": func(r fastRow) []string { return base.One(s.ZoneID(r.fast.Zone)) },
			"owner-id":             func(r fastRow) []string { return base.One(r.Account) },
			"snapshot-id":          func(r fastRow) []string { return base.One(r.ID) },
			"state":                func(fastRow) []string { return base.One(types.FastSnapshotRestoreStateCodeEnabled) },
		}},
		Key: func(r fastRow) string { return string(r.ID) + " " + r.fast.Zone },
		Rows: func(v *fsm.View) (out []fastRow, err error) {
			rows, err := snapshotRows(v, base.Account(c), nil)
			for _, r := range rows {
				for _, f := range r.Fast {
					if f.Account == base.Account(c) {
						out = append(out, fastRow{r.Snapshot, f})
					}
				}
			}
			return out, err
		},
	})
	return &ec2.DescribeFastSnapshotRestoresOutput{FastSnapshotRestores: operation.Each(rows, s.fastOut), NextToken: next}, err
}
