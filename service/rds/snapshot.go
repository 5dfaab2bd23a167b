package rds

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

const manual = "manual"

func errSnapshotState(x *rdsfsm.DBSnapshot) error {
	return bad("InvalidDBSnapshotState", "Snapshot %s is not in a state that allows this operation: it is %s.", x.Name, x.Status)
}

// CreateDBSnapshot takes a snapshot of a DB instance's volume.
func (s *Service) CreateDBSnapshot(
	ctx context.Context, c *principal.Caller, in *sdk.CreateDBSnapshotInput,
) (*sdk.CreateDBSnapshotOutput, error) {
	out := &sdk.CreateDBSnapshotOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		db, err := instances.read(d, s.scope(c), *in.DBInstanceIdentifier)
		if err != nil {
			return err
		}
		x, err := s.requestSnapshot(d, db, *in.DBSnapshotIdentifier, in.Tags, false)
		if err == nil {
			out.DBSnapshot = new(s.snapshotOut(x))
		}
		return err
	})
}

func (s *Service) requestSnapshot(d *fsm.Draft, db *rdsfsm.DBInstance, name string, tags []types.Tag, final bool) (x *rdsfsm.DBSnapshot, err error) {
	if db.Origin != nil || db.Status == deleting {
		return nil, errState(db)
	}
	if len(tags) == 0 && db.CopyTags {
		tags = tagsOut(db.Tags)
	}
	x = &rdsfsm.DBSnapshot{Source: db.Source(), Volume: db.Volume, Final: final, Status: creating}
	x.DBResource, err = snapshots.newHead(s, d, db.Account, name, tags)
	snapshots.save(d, x)
	return x, err
}

// DeleteDBSnapshot deletes a snapshot. A restore from it continues.
func (s *Service) DeleteDBSnapshot(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteDBSnapshotInput,
) (*sdk.DeleteDBSnapshotOutput, error) {
	out := &sdk.DeleteDBSnapshotOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := snapshots.find(d.View(), s.scope(c), *in.DBSnapshotIdentifier)
		if err != nil {
			return err
		}
		if x.Status == deleting {
			return errSnapshotState(x)
		}
		x.Status = deleting
		snapshots.save(d, x)
		out.DBSnapshot = new(s.snapshotOut(x))
		return nil
	})
}

// DescribeDBSnapshots lists snapshots. All are manual ones.
func (s *Service) DescribeDBSnapshots(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeDBSnapshotsInput,
) (out *sdk.DescribeDBSnapshotsOutput, err error) {
	scope := s.scope(c)
	table := filters[*rdsfsm.DBSnapshot]{
		"db-instance-id": func(x *rdsfsm.DBSnapshot) []string {
			return []string{x.Source.Name, scope.ARN(rdsfsm.DBInstanceARN, x.Source.Name)}
		},
		"db-snapshot-id":  func(x *rdsfsm.DBSnapshot) []string { return []string{x.Name, scope.ARN(rdsfsm.DBSnapshotARN, x.Name)} },
		"dbi-resource-id": func(x *rdsfsm.DBSnapshot) []string { return []string{x.Source.ID} },
		"snapshot-type":   func(*rdsfsm.DBSnapshot) []string { return []string{manual} },
		"engine":          func(*rdsfsm.DBSnapshot) []string { return []string{engineName} },
	}
	q := query{scope, in.DBSnapshotIdentifier, in.Filters, in.Marker, in.MaxRecords}
	q.restrict(map[string]*string{"db-instance-id": in.DBInstanceIdentifier, "dbi-resource-id": in.DbiResourceId, "snapshot-type": in.SnapshotType})
	out = &sdk.DescribeDBSnapshotsOutput{DBSnapshots: []types.DBSnapshot{}}
	out.Marker, err = snapshots.list(ctx, s, q, table, func(_ *fsm.View, x *rdsfsm.DBSnapshot) {
		out.DBSnapshots = append(out.DBSnapshots, s.snapshotOut(x))
	})
	return out, err
}

// restrict adds a filter for each member that is set.
func (q *query) restrict(members map[string]*string) {
	for name, value := range members {
		if aws.ToString(value) != "" {
			q.filters = append(q.filters, types.Filter{Name: &name, Values: []string{*value}})
		}
	}
}

// DescribeDBSnapshotAttributes reports that a snapshot is shared with nobody.
func (s *Service) DescribeDBSnapshotAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeDBSnapshotAttributesInput,
) (*sdk.DescribeDBSnapshotAttributesOutput, error) {
	result := &types.DBSnapshotAttributesResult{
		DBSnapshotIdentifier: new(strings.ToLower(*in.DBSnapshotIdentifier)),
		DBSnapshotAttributes: []types.DBSnapshotAttribute{{AttributeName: new("restore"), AttributeValues: []string{}}},
	}
	return &sdk.DescribeDBSnapshotAttributesOutput{DBSnapshotAttributesResult: result}, s.steps.Read(ctx, func(v *fsm.View) error {
		_, err := snapshots.find(v, s.scope(c), *in.DBSnapshotIdentifier)
		return err
	})
}

func (s *Service) snapshotOut(x *rdsfsm.DBSnapshot) types.DBSnapshot {
	config, shape, percent := &x.Source.Config, &x.Source.Config.Shape, int32(100)
	if x.Status == creating {
		percent = 0
	}
	return types.DBSnapshot{
		DBSnapshotIdentifier: &x.Name, DBSnapshotArn: new(s.scopeOf(x.Account).ARN(rdsfsm.DBSnapshotARN, x.Name)),
		Status: &x.Status, PercentProgress: &percent, SnapshotType: new(manual), TagList: tagsOut(x.Tags),
		SnapshotCreateTime: operation.Time(x.Created), OriginalSnapshotCreateTime: operation.Time(x.Created),
		DBInstanceIdentifier: &x.Source.Name, DbiResourceId: &x.Source.ID, InstanceCreateTime: operation.Time(x.Source.Created),
		Engine: new(engineName), EngineVersion: &shape.Version, LicenseModel: new(licenseModel), SnapshotTarget: new(backupTarget),
		AllocatedStorage: &shape.Storage, StorageType: &shape.StorageType, Iops: nonZero(shape.IOPS), StorageThroughput: &shape.Throughput,
		Encrypted: new(config.KeyName != ""), KmsKeyId: nonZero(config.KeyName), OptionGroupName: new(optionGroupOf(shape.Version)),
		MasterUsername: &config.MasterUser, Port: &config.Port, AvailabilityZone: &config.Zone, VpcId: new(string(config.VPC)),
	}
}

// tendSnapshot takes one step toward creating or deleting a snapshot.
func (s *Service) tendSnapshot(ctx context.Context, x *rdsfsm.DBSnapshot) error {
	var taken []fsm.Snapshot // several, if a former leader has taken one too
	var waits bool
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		for _, snapshot := range fsm.Snapshots.By(v, fsm.ByVolume, string(x.Volume)) {
			if snapshot.Description == x.ID {
				taken = append(taken, snapshot)
			}
		}
		if snapshot, ok := fsm.Snapshots.Get(v, x.Snapshot); ok && x.Volume == "" { // restored from a cluster backup
			taken = append(taken, snapshot)
		}
		volume, _ := fsm.Volumes.Get(v, x.Volume)
		db, _ := rdsfsm.DBInstanceByID(v, x.Source.ID)
		waits = x.Final && volume.Attachment != nil && (db.Status == stopping || db.Status == deleting) ||
			x.Status == deleting && isOrigin(v, x.Account, func(db *rdsfsm.DBInstance) bool { return db.Origin.Snapshot == x.ID && db.Volume == "" })
		return nil
	})
	switch {
	case err != nil || waits:
		return err
	case len(taken) > 0 && (x.Status == deleting || taken[0].State == fsm.SnapshotError):
		return s.account().Call(ctx, &ec2.DeleteSnapshotInput{SnapshotId: new(string(taken[0].ID))})
	case len(taken) == 0 && x.Status == creating:
		return s.account().Call(ctx, &ec2.CreateSnapshotInput{VolumeId: new(string(x.Volume)), Description: &x.ID})
	}
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		switch now, _ := rdsfsm.DBSnapshots.Read(d, x.Key()); {
		case now.Rev != x.Rev:
		case x.Status == deleting:
			rdsfsm.DBSnapshots.Remove(d, x.Key())
		case taken[0].State == fsm.SnapshotCompleted:
			now.Snapshot, now.Status = taken[0].ID, available
			snapshots.save(d, &now)
		}
		return nil
	})
}

// isOrigin reports whether one of an account's DB instances is still being restored from what match looks for.
func isOrigin(v *fsm.View, account fsm.AccountID, match func(*rdsfsm.DBInstance) bool) bool {
	for _, db := range instances.ofAccount(v, account) {
		if db.Origin != nil && db.Status != deleting && match(db) {
			return true
		}
	}
	return false
}
