package restore

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// database turns the saved volume into a temporary DB snapshot, from which RDS restores as usual.
func (j *job) database(ctx context.Context, saved *fsm.View) (name string, err error) {
	original, _ := rdsfsm.DBInstances.Get(saved, fsm.Key(string(j.original.Account), j.original.ID))
	snapshot := rdsfsm.DBSnapshot{Source: original.Source(), Status: "available", DBResource: rdsfsm.DBResource{
		ID: "dbsnap-" + rand.Text(), Account: j.account, Name: "restore-" + j.token, Created: j.Clock().UnixMilli(),
	}}
	var resumed bool
	var left rdsfsm.DBSnapshot // by an earlier attempt
	var in *sdk.RestoreDBInstanceFromDBSnapshotInput
	err = j.live(ctx, func(v *fsm.View) (err error) {
		left, _ = rdsfsm.DBSnapshots.Get(v, snapshot.Key())
		name, resumed, err = j.chooseName(j.names(j.copyName(original.Name)), func(name string) ([]fsm.Tag, bool) {
			x, exists := rdsfsm.DBInstances.Get(v, fsm.Key(string(j.account), strings.ToLower(name)))
			if x.Status == rdsfsm.DBDeleting {
				return nil, true
			}
			return x.Tags, exists
		})
		if err == nil && !resumed {
			in, err = j.databaseRequest(v, saved, &original)
		}
		return err
	})
	switch {
	case err != nil || resumed && left.Status != snapshot.Status:
		return name, err
	case left.ID == "":
		err = j.createDBSnapshot(ctx, saved, original.Volume, snapshot)
	default:
		err = j.begin(ctx)
	}
	if err == nil && !resumed {
		in.DBInstanceIdentifier, in.DBSnapshotIdentifier = &name, &snapshot.Name
		err = j.call(ctx, j.account, in)
	}
	if err != nil {
		return "", err
	}
	return name, j.call(ctx, j.account, &sdk.DeleteDBSnapshotInput{DBSnapshotIdentifier: &snapshot.Name})
}

func (j *job) createDBSnapshot(ctx context.Context, saved *fsm.View, of fsm.VolumeID, x rdsfsm.DBSnapshot) error {
	volume, _ := fsm.Volumes.Get(saved, of)
	disks, err := j.restoreDisks(ctx, saved, rdsfsm.Account, volume)
	if err != nil {
		return err
	}
	x.Snapshot = disks[0].snapshot.ID
	var cmd fsm.Command
	err = j.live(ctx, func(v *fsm.View) error {
		if config := &x.Source.Config; config.KeyName != "" {
			config.Key = disks[0].kmsKey
			config.KeyName = fsm.KeyScope{Region: j.Region, Account: j.account, Managed: "alias/aws/rds"}.KeyARN(v, config.Key)
		}
		cmd = rdsfsm.DBSnapshots.Insertion(x.Key(), x)
		return nil
	})
	if err != nil {
		return err
	}
	return j.Control.Propose(ctx, cmd)
}

func (j *job) databaseRequest(
	v, saved *fsm.View, x *rdsfsm.DBInstance,
) (*sdk.RestoreDBInstanceFromDBSnapshotInput, error) {
	in := &sdk.RestoreDBInstanceFromDBSnapshotInput{
		MultiAZ: &x.Config.Shape.MultiAZ, AutoMinorVersionUpgrade: &x.AutoUpgrade, CopyTagsToSnapshot: &x.CopyTags,
		DeletionProtection: &x.Protected, EnableCloudwatchLogsExports: x.LogExports,
		ManageMasterUserPassword: new(x.Secret != ""), PubliclyAccessible: new(false),
	}
	for _, t := range j.marked(x.Tags) {
		in.Tags = append(in.Tags, types.Tag{Key: &t.Key, Value: &t.Value})
	}
	if rdsfsm.DBParameterGroups.Has(v, fsm.Key(string(j.account), x.ParameterGroup)) {
		in.DBParameterGroupName = &x.ParameterGroup
	} else if !strings.HasPrefix(x.ParameterGroup, "default.") {
		j.note("The parameter group %s does not exist in this account.", x.ParameterGroup)
	}
	old, _ := fsm.Interfaces.Get(saved, x.Interface)
	switch group, ok := rdsfsm.DBSubnetGroups.Get(v, fsm.Key(string(j.account), cmp.Or(j.in.Subnet, x.SubnetGroup))); {
	case ok:
		in.DBSubnetGroupName, in.VpcSecurityGroupIds = &group.Name, j.securityGroups(v, old, group.VPC)
		in.PubliclyAccessible = new(in.VpcSecurityGroupIds != nil && fsm.WantsPublic(saved, old))
	case j.in.Subnet != "":
		return nil, fmt.Errorf("account %s has no DB subnet group %s", j.account, j.in.Subnet)
	default:
		j.note("The DB subnet group %s does not exist in this account, so the database is in the default VPC and "+
			"security group.", x.SubnetGroup)
	}
	return in, nil
}
