package rds

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
)

// restorable has an agent report that the last hour can be restored.
func (r *rig) restorable(name string) {
	a := r.agent(name)
	a.status.Backups = dbagent.BackupStatus{Bucket: a.spec.Backups.Bucket, Earliest: r.Now().Add(-time.Hour), Latest: r.Now()}
	r.settle()
}

func (r *rig) restoreTo(at time.Time) (*sdk.RestoreDBInstanceToPointInTimeOutput, error) {
	return r.RestoreDBInstanceToPointInTime(r.T.Context(), &sdk.RestoreDBInstanceToPointInTimeInput{
		SourceDBInstanceIdentifier: shop, TargetDBInstanceIdentifier: new("copy"), RestoreTime: &at,
	})
}

func (r *rig) remove(name string, in sdk.DeleteDBInstanceInput) {
	r.T.Helper()
	in.DBInstanceIdentifier, in.SkipFinalSnapshot = &name, new(in.FinalDBSnapshotIdentifier == nil)
	r.ok(r.DeleteDBInstance(r.T.Context(), &in))
}

func TestARestoreReadsItsSourceWhichOutlastsIt(t *testing.T) {
	r := newRig(t)
	r.create("shop", func(in *sdk.CreateDBInstanceInput) { in.StorageEncrypted = new(true) })
	r.fails("InvalidRestoreFault")(r.restoreTo(r.Now()))
	r.restorable("shop")
	r.fails("InvalidRestoreFault")(r.restoreTo(r.Now().Add(time.Second)))
	r.fails("InvalidRestoreFault")(r.restoreTo(r.Now().Add(-2 * time.Hour)))
	source, at := r.agent("shop").spec.Backups, r.Now().Add(-time.Minute)
	r.ok(r.restoreTo(at))
	for r.agent("copy") == nil {
		r.ok(r.service.pass(t.Context(), true))
		r.actAsNodes()
	}
	agent := r.agent("copy")
	agent.stuck, agent.status.Failed = true, true
	r.remove("shop", sdk.DeleteDBInstanceInput{})
	r.want("copy", badRestore)
	from, own := agent.spec.Origin.Restore, agent.spec.Backups
	if from.Bucket != source.Bucket || from.Passphrase != source.Passphrase || !agent.spec.Origin.Time.Equal(at) || strings.Contains(from.SessionToken, "PutObject") {
		t.Errorf("it restores %+v to %s", from, agent.spec.Origin.Time)
	}
	if own.Bucket == source.Bucket || own.Passphrase == "" || strings.Contains(own.SessionToken, source.Bucket) || agent.spec.Password.Verifier != "" {
		t.Errorf("its own backups are %+v", own)
	}
	r.wantHeld(ec2test.AliceID, "2 db-automated-backups, 1 db-instances, 1 db-subnet-groups, 1 network-interfaces")
	agent.stuck = false
	r.wantHeld(ec2test.AliceID, "1 db-automated-backups, 1 db-instances, 1 db-subnet-groups, 1 network-interfaces")
}

func TestRetainedBackupsExpire(t *testing.T) {
	r := newRig(t)
	r.create("shop", func(in *sdk.CreateDBInstanceInput) { in.BackupRetentionPeriod = aws.Int32(3) })
	r.restorable("shop")
	id := r.site("shop").ID
	r.fails("InvalidDBInstanceAutomatedBackupState")(r.DeleteDBInstanceAutomatedBackup(t.Context(), &sdk.DeleteDBInstanceAutomatedBackupInput{DbiResourceId: &id}))
	r.remove("shop", sdk.DeleteDBInstanceInput{DeleteAutomatedBackups: new(false)})
	r.Pass(71 * time.Hour)
	r.settle()
	r.ok(r.RestoreDBInstanceToPointInTime(t.Context(), &sdk.RestoreDBInstanceToPointInTimeInput{
		SourceDbiResourceId: &id, TargetDBInstanceIdentifier: shop, UseLatestRestorableTime: new(true), BackupRetentionPeriod: aws.Int32(0),
	}))
	r.want("shop", available)
	r.fails("PointInTimeRestoreNotEnabled")(r.restoreTo(r.Now()))
	r.Pass(2 * time.Hour)
	r.wantHeld(ec2test.AliceID, "1 db-instances, 1 db-subnet-groups, 1 network-interfaces")
}

func TestBackupsThatNoLongerMatchTheDataAreKeptAndReplaced(t *testing.T) {
	r := newRig(t)
	r.create("shop")
	r.restorable("shop")
	agent := r.agent("shop")
	agent.status.Backups.Diverged = true
	if db := r.want("shop", available); db.LatestRestorableTime != nil || agent.spec.Backups.Bucket == agent.status.Backups.Bucket {
		t.Error("it continues the old backups")
	}
	out, err := r.DescribeDBInstanceAutomatedBackups(t.Context(), &sdk.DescribeDBInstanceAutomatedBackupsInput{
		Filters: []types.Filter{{Name: new("status"), Values: []string{backupsRetained}}},
	})
	if r.NoError(err); len(out.DBInstanceAutomatedBackups) != 1 {
		t.Errorf("%d backups are retained, want 1", len(out.DBInstanceAutomatedBackups))
	}
}

func TestAFinalSnapshotFollowsTheGuestsEndAndKeepsItsKey(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	key := fsm.CustomerKey{ID: "11111111-2222-3333-4444-555555555555", Account: ec2test.AliceID}
	r.NoError(r.keys.Renew(&key))
	r.edit(func(d *fsm.Draft) { fsm.CustomerKeys.Save(d, key.ID, key) })
	encrypted := func(in *sdk.CreateDBInstanceInput) { in.StorageEncrypted, in.KmsKeyId = new(true), new(string(key.ID)) }
	r.denyKey = true
	r.fails("KMSKeyNotAccessibleFault")(r.CreateDBInstance(ctx, createInput("shop", encrypted)))
	r.denyKey = false
	r.create("shop", encrypted)

	r.remove("shop", sdk.DeleteDBInstanceInput{FinalDBSnapshotIdentifier: new("last")})
	if r.ok(r.service.pass(ctx, true)); r.Storage.Freezes != 0 {
		t.Error("the snapshot was taken while the guest could still write")
	}
	r.wantHeld(rdsfsm.Account, "1 images, 2 snapshots")
	restore := &sdk.RestoreDBInstanceFromDBSnapshotInput{DBInstanceIdentifier: shop, DBSnapshotIdentifier: new("last")}
	r.denyKey = true
	r.fails("KMSKeyNotAccessibleFault")(r.RestoreDBInstanceFromDBSnapshot(ctx, restore))
	r.denyKey = false
	r.ok(r.RestoreDBInstanceFromDBSnapshot(ctx, restore))
	r.ok(r.DeleteDBSnapshot(ctx, &sdk.DeleteDBSnapshotInput{DBSnapshotIdentifier: new("last")}))
	r.want("shop", available)
	volume := r.site("shop").volume
	if id, _ := fsm.KeyOf(volume.Key); id != key.ID || volume.Snapshot == "" {
		t.Errorf("the volume is of snapshot %q, with the key %q", volume.Snapshot, id)
	}
	r.View(func(v *fsm.View) { r.ok(r.keys.Open(v, volume.Account, fsm.VolumeKeyUse(volume.Lineage), volume.Key)) })

	key.Disabled = true
	r.edit(func(d *fsm.Draft) { fsm.CustomerKeys.Save(d, key.ID, key) })
	r.want("shop", available)
	r.fails("KMSKeyNotAccessibleFault")(r.RebootDBInstance(ctx, &sdk.RebootDBInstanceInput{DBInstanceIdentifier: shop}))
}

// The restore of a cluster stops each DB instance, at whichever step its backup was taken.
func TestAnUnfinishedDBInstanceContinuesAfterTheRestoreOfItsCluster(t *testing.T) {
	for origin, begin := range map[string]func(*rig){
		"empty": func(r *rig) { r.ok(r.CreateDBInstance(r.T.Context(), createInput("copy"))) },
		"time":  func(r *rig) { r.ok(r.restoreTo(r.Now())) },
		"snapshot": func(r *rig) {
			r.ok(r.RestoreDBInstanceFromDBSnapshot(r.T.Context(), &sdk.RestoreDBInstanceFromDBSnapshotInput{
				DBInstanceIdentifier: new("copy"), DBSnapshotIdentifier: new("saved"),
			}))
		},
	} {
		t.Run(origin, func(t *testing.T) {
			r := newRig(t)
			r.create("shop")
			r.ok(r.CreateDBSnapshot(t.Context(), &sdk.CreateDBSnapshotInput{DBInstanceIdentifier: shop, DBSnapshotIdentifier: new("saved")}))
			r.restorable("shop")
			for steps := 0; ; steps++ {
				begin(r)
				for range steps {
					r.ok(r.service.pass(t.Context(), true))
					r.actAsNodes()
				}
				x := r.site("copy").DBInstance
				if x.Origin == nil {
					return
				}
				x.Status = stopping
				r.edit(func(d *fsm.Draft) { r.NoError(rdsfsm.SaveDBInstance(d, x)) })
				r.want("copy", stopped)
				r.ok(r.StartDBInstance(t.Context(), &sdk.StartDBInstanceInput{DBInstanceIdentifier: new("copy")}))
				r.want("copy", available)
				if from := r.site("copy").volume.Snapshot; (from != "") != (origin == "snapshot") {
					t.Errorf("after %d steps its volume is of the snapshot %q", steps, from)
				}
				r.remove("copy", sdk.DeleteDBInstanceInput{})
				r.wantHeld(rdsfsm.Account, "1 buckets, 1 images, 1 instances, 2 snapshots, 2 volumes") // nothing of the copy
			}
		})
	}
}

func TestBackupsEndInTheMaintenanceWindow(t *testing.T) {
	r := newRig(t)
	r.create("shop")
	r.restorable("shop")
	for _, days := range []int32{0, 2, 0} { // the second takes the first back
		r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{BackupRetentionPeriod: &days}))
		if db := r.want("shop", available); *db.BackupRetentionPeriod == 0 || (db.PendingModifiedValues.BackupRetentionPeriod != nil) != (days == 0) {
			t.Errorf("after %d: %d days, pending %+v", days, *db.BackupRetentionPeriod, db.PendingModifiedValues)
		}
	}
	r.wantHeld(ec2test.AliceID, "1 db-automated-backups, 1 db-instances, 1 db-subnet-groups, 1 network-interfaces")
	r.Pass(time.Date(2030, 1, 6, 5, 1, 0, 0, time.UTC).Sub(r.Now()))
	r.wantHeld(ec2test.AliceID, "1 db-instances, 1 db-subnet-groups, 1 network-interfaces")
}
