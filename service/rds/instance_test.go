package rds

import (
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/ec2/ec2test"
	"hive/ec2/scheduler"
	"hive/fsm"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
)

const (
	invalidValue = "InvalidParameterValue"
	combination  = "InvalidParameterCombination"
	wrongState   = "InvalidDBInstanceState"
	onlyImage    = "1 images, 1 snapshots"
)

var shop = aws.String("shop")

func TestInvalidRequestsCreateNothing(t *testing.T) {
	type input = sdk.CreateDBInstanceInput
	r := newRig(t)
	for code, changes := range map[string][]func(*input){
		invalidValue: {
			func(in *input) { in.Engine = new("aurora-postgresql") },
			func(in *input) { in.Engine = new("mysql") },
			func(in *input) { in.DBInstanceIdentifier = new("two--hyphens") },
			func(in *input) { in.DBInstanceIdentifier = new("\u212aelvin") }, // its lower case is ASCII
			func(in *input) { in.DBInstanceClass = new("t3.micro") },
			func(in *input) { in.MasterUsername = new("rdsadmin") },
			func(in *input) { in.DBName = new(`a"; DROP`) },
			func(in *input) { in.MasterUserPassword = new("with a space") },
			func(in *input) { in.MasterUserPassword = nil },
			func(in *input) { in.Port = aws.Int32(dbagent.Port) },
			func(in *input) { in.BackupRetentionPeriod = aws.Int32(36) },
			func(in *input) { in.PreferredBackupWindow = new("05:10-05:50") },
			func(in *input) { in.VpcSecurityGroupIds = []string{"sg-0123456789abcdef0"} },
		},
		combination: {
			func(in *input) { in.EngineVersion = new("16") },
			func(in *input) { in.AllocatedStorage = nil },
			func(in *input) { in.StorageType = new("io2") },
			func(in *input) { in.MaxAllocatedStorage = aws.Int32(10) },
			func(in *input) { in.ManageMasterUserPassword = new(true) },
			func(in *input) { in.EnablePerformanceInsights = new(true) },
			func(in *input) { in.DBClusterIdentifier = shop },
			func(in *input) { in.DBParameterGroupName = new("default.postgres16") },
			func(in *input) { in.MultiAZ, in.AvailabilityZone = new(true), new("us-test-1a") },
		},
		"InsufficientDBInstanceCapacity": {func(in *input) { in.DBInstanceClass = new("db.r5.8xlarge") }},
		"KMSKeyNotAccessibleFault":       {func(in *input) { in.StorageEncrypted, in.KmsKeyId = new(true), new("alias/none") }},
		"InvalidVPCNetworkStateFault":    {func(in *input) { in.PubliclyAccessible = new(true) }}, // there is no pool
		"DBSubnetGroupNotFoundFault":     {func(in *input) { in.DBSubnetGroupName = shop }},
	} {
		for _, change := range changes {
			r.fails(code)(r.CreateDBInstance(t.Context(), createInput("shop", change)))
		}
	}
	r.wantHeld(ec2test.AliceID, "")
}

func TestADBInstanceIsStoppedStartedAndDeletedWithoutRemains(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.create("Shop", func(in *sdk.CreateDBInstanceInput) {
		in.DeletionProtection, in.DBInstanceClass = new(true), new("db.t4g.micro")
	})
	r.fails("DBInstanceAlreadyExists")(r.CreateDBInstance(ctx, createInput("SHOP")))
	first, spec := r.site("shop"), r.agent("shop").spec
	if spec.Origin != nil || !strings.HasPrefix(spec.Password.Verifier, "SCRAM-SHA-256$4096:") || first.guest.Arch != "x86_64" {
		t.Errorf("an available DB instance runs on %s with %+v", first.guest.Type, spec)
	}
	r.fails(wrongState)(r.StartDBInstance(ctx, &sdk.StartDBInstanceInput{DBInstanceIdentifier: shop}))
	r.ok(r.StopDBInstance(ctx, &sdk.StopDBInstanceInput{DBInstanceIdentifier: shop}))
	if r.want("shop", stopped); r.site("shop").guest.ID != "" {
		t.Error("a stopped DB instance has a guest")
	}
	r.ok(r.StartDBInstance(ctx, &sdk.StartDBInstanceInput{DBInstanceIdentifier: shop}))
	r.want("shop", available)
	if now := r.site("shop"); now.Volume != first.Volume || now.guest.Address != first.guest.Address || r.agent("shop").spec.Origin != nil {
		t.Errorf("after a start it has %s and %s, and may be initialized again", now.Volume, now.guest.Address)
	}

	remove := &sdk.DeleteDBInstanceInput{DBInstanceIdentifier: shop, SkipFinalSnapshot: new(true)}
	r.fails(combination)(r.DeleteDBInstance(ctx, remove))
	r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{DeletionProtection: new(false)}))
	r.fails(combination)(r.DeleteDBInstance(ctx, &sdk.DeleteDBInstanceInput{DBInstanceIdentifier: shop}))
	r.ok(r.DeleteDBInstance(ctx, remove))
	r.wantHeld(ec2test.AliceID, "1 db-subnet-groups")
	r.wantHeld(rdsfsm.Account, onlyImage)
}

func TestADeletionAtAnyStepOfACreationLeavesNothing(t *testing.T) {
	r := newRig(t)
	for steps := range 7 {
		r.ok(r.CreateDBInstance(t.Context(), createInput("shop")))
		for range steps {
			r.ok(r.service.pass(t.Context(), true))
			r.actAsNodes()
		}
		r.edit(func(d *fsm.Draft) { fsm.RetireOf(d, ec2test.AliceID) })
		r.wantHeld(rdsfsm.Account, onlyImage)
	}
}

func TestNoTenantReachesTheGuestOrAnothersDatabase(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.create("shop")
	r.ok(r.CreateDBSnapshot(ctx, &sdk.CreateDBSnapshotInput{DBInstanceIdentifier: shop, DBSnapshotIdentifier: shop}))
	r.restorable("shop")
	x, own := r.site("shop"), r.Rig.Client
	r.fails("InvalidInstanceID.NotFound")(own.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{string(x.guest.ID)}}))
	r.fails("InvalidVolume.NotFound")(own.CreateSnapshot(ctx, &ec2.CreateSnapshotInput{VolumeId: new(string(x.Volume))}))
	r.fails("OperationNotPermitted")(own.ModifyNetworkInterfaceAttribute(ctx, &ec2.ModifyNetworkInterfaceAttributeInput{
		NetworkInterfaceId: new(string(x.Interface)), SourceDestCheck: &ec2types.AttributeBooleanValue{Value: new(false)},
	}))
	r.ok(r.StopDBInstance(ctx, &sdk.StopDBInstanceInput{DBInstanceIdentifier: shop}))
	r.want("shop", stopped)
	launch := ec2test.LaunchInput(r.Image(), "t3.micro", 1, 1)
	launch.NetworkInterfaces = []ec2types.InstanceNetworkInterfaceSpecification{{NetworkInterfaceId: new(string(x.Interface)), DeviceIndex: aws.Int32(0)}}
	r.fails("InvalidNetworkInterface.InUse")(own.RunInstances(ctx, launch))

	scope := r.service.scope(alice)
	r.fails("DBSnapshotNotFound")(r.bob.RestoreDBInstanceFromDBSnapshot(ctx, &sdk.RestoreDBInstanceFromDBSnapshotInput{
		DBInstanceIdentifier: shop, DBSnapshotIdentifier: new(scope.ARN(rdsfsm.DBSnapshotARN, "shop")),
	}))
	for _, in := range []sdk.RestoreDBInstanceToPointInTimeInput{
		{SourceDbiResourceId: &x.ID}, {SourceDBInstanceAutomatedBackupsArn: new(scope.ARN(rdsfsm.DBBackupARN, x.Backup))},
	} {
		in.TargetDBInstanceIdentifier, in.UseLatestRestorableTime = shop, new(true)
		r.fails("DBInstanceAutomatedBackupNotFound")(r.bob.RestoreDBInstanceToPointInTime(ctx, &in))
	}
}

func TestChangesOfTheShapeWaitForTheMaintenanceWindow(t *testing.T) {
	r := newRig(t)
	r.create("shop")
	r.offer("17.10")
	r.fails(combination)(r.modify("shop", sdk.ModifyDBInstanceInput{AllocatedStorage: aws.Int32(19)}))
	r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{DBInstanceClass: new("db.t3.small"), AllocatedStorage: aws.Int32(30)}))
	if db, x := r.want("shop", available), r.site("shop"); *db.PendingModifiedValues.AllocatedStorage != 30 || x.guest.Type != "t3.micro" || x.volume.Size != 20 {
		t.Errorf("before the window it has %s and %d GiB", x.guest.Type, x.volume.Size)
	}
	r.Pass(time.Date(2030, 1, 6, 5, 1, 0, 0, time.UTC).Sub(r.Now()))
	if db, x := r.want("shop", available), r.site("shop"); *db.EngineVersion != "17.10" || x.guest.Type != "t3.small" || x.volume.Size != 30 || x.Launch != 2 {
		t.Errorf("in the window it has %s, %s and %d GiB after %d launches", *db.EngineVersion, x.guest.Type, x.volume.Size, x.Launch)
	}
	r.fails(combination)(r.modify("shop", sdk.ModifyDBInstanceInput{EngineVersion: new("17.9")}))
}

func TestARenamedDBInstanceGetsANewCertificate(t *testing.T) {
	r := newRig(t)
	r.create("shop")
	r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{NewDBInstanceIdentifier: new("Store")}))
	db := r.want("store", available)
	leaf, err := x509.ParseCertificate(r.agent("store").status.Certificate)
	r.NoError(err)
	r.NoError(leaf.VerifyHostname(*db.Endpoint.Address))
	r.View(func(v *fsm.View) {
		found, _ := fsm.ManagedGuestByDNSName(v, ec2test.Region, strings.ToUpper(*db.Endpoint.Address)+".")
		if n, _ := fsm.Interfaces.Get(v, found.Interface); n.Manager != *db.DbiResourceId {
			t.Errorf("%s leads to %q", *db.Endpoint.Address, n.Manager)
		}
	})
	r.fails("DBInstanceNotFound")(r.modify("shop", sdk.ModifyDBInstanceInput{}))
}

func TestStorageGrowsWithinItsLimitAndTheQuota(t *testing.T) {
	r := newRig(t)
	r.Must(&fsm.SetQuota{Account: ec2test.AliceID, Name: fsm.QuotaVolumeGiB, Limit: 35})
	r.create("shop", func(in *sdk.CreateDBInstanceInput) { in.MaxAllocatedStorage = aws.Int32(38) })
	r.fails("StorageQuotaExceeded")(r.CreateDBInstance(t.Context(), createInput("second")))
	r.agent("shop").status.Usage = dbagent.Usage{Storage: 20 << 30, FreeStorage: 1 << 20}
	if db := r.want("shop", storageFull); *db.AllocatedStorage != 30 || !strings.Contains(*db.StatusInfos[0].Message, "quota") {
		t.Errorf("it has %d GiB", *db.AllocatedStorage)
	}
	r.Must(&fsm.SetQuota{Account: ec2test.AliceID, Name: fsm.QuotaVolumeGiB, Limit: 100})
	if r.want("shop", storageFull); r.site("shop").volume.Size != 38 {
		t.Errorf("the volume has %d GiB, want 38", r.site("shop").volume.Size)
	}
}

func TestOnlyAMultiAZInstanceLeavesItsZone(t *testing.T) {
	r := newRig(t)
	r.create("shop", func(in *sdk.CreateDBInstanceInput) { in.AvailabilityZone = new("us-test-1b") })
	targets := func() (n int) {
		cluster, guest := scheduler.Cluster{Nodes: r.Gossip, OtherZones: func() bool { return false }}, r.site("shop").guest
		r.View(func(v *fsm.View) { n = len(cluster.Reschedule(v, guest, guest.Node)) })
		return n
	}
	if targets() != 0 {
		t.Error("a single-AZ instance could fail over to another zone")
	}
	r.Nodes[2].MemoryMiB = 1024
	r.Nodes[2].Alive = false
	r.ok(r.RebootDBInstance(t.Context(), &sdk.RebootDBInstanceInput{DBInstanceIdentifier: shop}))
	r.want("shop", noCapacity)
	r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{MultiAZ: new(true), ApplyImmediately: new(true)}))
	if db := r.want("shop", available); *db.AvailabilityZone != "us-test-1a" || targets() != 1 {
		t.Errorf("a Multi-AZ instance runs in %s", *db.AvailabilityZone)
	}
}

func TestAStoppedGuestIsReplaced(t *testing.T) {
	r := newRig(t)
	r.create("shop")
	r.Observe(string(r.site("shop").guest.ID), fsm.InstanceStopped) // as after the restore of a cluster
	if r.want("shop", available); r.site("shop").guest.State != fsm.InstanceRunning || r.agent("shop").spec.Revision == 0 {
		t.Errorf("the guest is %s", r.site("shop").guest.State)
	}
}

func TestLogsAreDownloadedAndExportedOnce(t *testing.T) {
	r := newRig(t)
	r.create("shop")
	agent := r.agent("shop")
	agent.log = "one\ntwo\n\tmore\nthr"
	portion := func(marker *string, lines int32) string {
		out, err := r.DownloadDBLogFilePortion(t.Context(), &sdk.DownloadDBLogFilePortionInput{
			DBInstanceIdentifier: shop, LogFileName: new("error/log"), Marker: marker, NumberOfLines: &lines,
		})
		r.NoError(err)
		return *out.LogFileData + *out.Marker
	}
	if got := []string{portion(new("0"), 1), portion(new("4"), 0), portion(nil, 1)}; !slices.Equal(got, []string{"one\n4", "two\n\tmore\n14", "\tmore\n14"}) {
		t.Errorf("got %q", got)
	}
	r.fails("DBLogFileNotFoundFault")(r.DownloadDBLogFilePortion(t.Context(), &sdk.DownloadDBLogFilePortionInput{DBInstanceIdentifier: shop, LogFileName: new("../state.json")}))
	r.ok(r.modify("shop", sdk.ModifyDBInstanceInput{CloudwatchLogsExportConfiguration: &types.CloudwatchLogsExportConfiguration{EnableLogTypes: []string{logType}}}))
	agent.log += "ee\n"
	for range 2 {
		r.NoError(r.service.report(t.Context(), r.site("shop"), false))
	}
	if want := []string{"/aws/rds/instance/shop/postgresql: one|two\n\tmore|three"}; !slices.Equal(r.exported, want) {
		t.Errorf("exported %q, want %q", r.exported, want)
	}
}
