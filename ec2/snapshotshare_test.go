package ec2

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	ebssdk "github.com/aws/aws-sdk-go-v2/service/ebs"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

func TestASharedSnapshotIsUsedByThoseWhomItIsSharedWith(t *testing.T) {
	r := newStorageRig(t)
	id := r.BuildSnapshot(map[int64]byte{0: 7})
	bobUses := func(want string) {
		t.Helper()
		_, err := r.Bob.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: str(storageZone), SnapshotId: &id})
		ec2test.WantCode(t, err, want)
		_, err = r.Bob.DescribeSnapshots(r.ctx, &sdk.DescribeSnapshotsInput{SnapshotIds: []string{id}})
		ec2test.WantCode(t, err, want)
		_, err = r.BobEBS.ListSnapshotBlocks(r.ctx, &ebssdk.ListSnapshotBlocksInput{SnapshotId: &id})
		if (err == nil) != (want == "") {
			t.Errorf("its blocks: %v", err)
		}
	}
	share := func(in sdk.ModifySnapshotAttributeInput, want string) {
		t.Helper()
		in.SnapshotId = &id
		_, err := r.Client.ModifySnapshotAttribute(r.ctx, &in)
		ec2test.WantCode(t, err, want)
	}
	bobUses("InvalidSnapshot.NotFound")
	share(sdk.ModifySnapshotAttributeInput{OperationType: types.OperationTypeAdd, UserIds: []string{ec2test.BobID}}, "")
	bobUses("")
	told, err := r.Client.DescribeSnapshotAttribute(r.ctx, &sdk.DescribeSnapshotAttributeInput{SnapshotId: &id, Attribute: types.SnapshotAttributeNameCreateVolumePermission})
	r.ok(err)
	if len(told.CreateVolumePermissions) != 1 || *told.CreateVolumePermissions[0].UserId != ec2test.BobID {
		t.Errorf("%+v", told.CreateVolumePermissions)
	}
	_, err = r.Bob.DeleteSnapshot(r.ctx, &sdk.DeleteSnapshotInput{SnapshotId: &id})
	ec2test.WantCode(t, err, "InvalidSnapshot.NotFound")
	for user, want := range map[string]int{"self": 1, ec2test.AliceID: 1, "all": 0} {
		out, err := r.Bob.DescribeSnapshots(r.ctx, &sdk.DescribeSnapshotsInput{RestorableByUserIds: []string{user}})
		if err != nil || len(out.Snapshots) != want {
			t.Errorf("restorable by %s: %d, %v", user, len(out.Snapshots), err)
		}
	}
	_, err = r.Client.ResetSnapshotAttribute(r.ctx, &sdk.ResetSnapshotAttributeInput{SnapshotId: &id, Attribute: types.SnapshotAttributeNameCreateVolumePermission})
	r.ok(err)
	bobUses("InvalidSnapshot.NotFound")
	everybody := types.CreateVolumePermission{Group: types.PermissionGroupAll}
	public := sdk.ModifySnapshotAttributeInput{CreateVolumePermission: &types.CreateVolumePermissionModifications{Add: []types.CreateVolumePermission{everybody}}}
	share(public, "")
	bobUses("")
	block := func(state types.SnapshotBlockPublicAccessState) {
		t.Helper()
		_, err := r.Client.EnableSnapshotBlockPublicAccess(r.ctx, &sdk.EnableSnapshotBlockPublicAccessInput{State: state})
		r.ok(err)
		got, err := r.Client.GetSnapshotBlockPublicAccessState(r.ctx, &sdk.GetSnapshotBlockPublicAccessStateInput{})
		if r.ok(err); got.State != state {
			t.Errorf("the state is %s", got.State)
		}
	}
	block(types.SnapshotBlockPublicAccessStateBlockNewSharing)
	bobUses("")
	block(types.SnapshotBlockPublicAccessStateBlockAllSharing)
	bobUses("InvalidSnapshot.NotFound")
	share(sdk.ModifySnapshotAttributeInput{CreateVolumePermission: &types.CreateVolumePermissionModifications{Remove: []types.CreateVolumePermission{everybody}}}, "")
	share(public, "OperationNotPermitted")
	_, err = r.Client.DisableSnapshotBlockPublicAccess(r.ctx, &sdk.DisableSnapshotBlockPublicAccessInput{})
	r.ok(err)
	share(public, "")
	bobUses("")
	share(sdk.ModifySnapshotAttributeInput{UserIds: []string{"bob"}}, "InvalidParameterValue")
	share(sdk.ModifySnapshotAttributeInput{GroupNames: []string{"some"}}, "InvalidParameterValue")
	share(sdk.ModifySnapshotAttributeInput{}, "InvalidParameterCombination")
	share(sdk.ModifySnapshotAttributeInput{Attribute: types.SnapshotAttributeNameProductCodes}, "UnsupportedOperation")
}

func TestALockedSnapshotIsDeletedWhenItsLockAllowsIt(t *testing.T) {
	r := newStorageRig(t)
	id := r.BuildSnapshot(map[int64]byte{0: 7})
	lock := func(in sdk.LockSnapshotInput, want string) (out *sdk.LockSnapshotOutput) {
		t.Helper()
		in.SnapshotId = &id
		out, err := r.Client.LockSnapshot(r.ctx, &in)
		ec2test.WantCode(t, err, want)
		return out
	}
	remove := func(want string) {
		t.Helper()
		_, err := r.Client.DeleteSnapshot(r.ctx, &sdk.DeleteSnapshotInput{SnapshotId: &id})
		ec2test.WantCode(t, err, want)
	}
	unlock := func(want string) {
		t.Helper()
		_, err := r.Client.UnlockSnapshot(r.ctx, &sdk.UnlockSnapshotInput{SnapshotId: &id})
		ec2test.WantCode(t, err, want)
	}
	state := func(want types.LockState) {
		t.Helper()
		out, err := r.Client.DescribeLockedSnapshots(r.ctx, &sdk.DescribeLockedSnapshotsInput{SnapshotIds: []string{id}})
		if r.ok(err); len(out.Snapshots) != 1 || out.Snapshots[0].LockState != want {
			t.Errorf("%+v, want %s", out.Snapshots, want)
		}
	}
	unlock("IncorrectState")
	if out := lock(sdk.LockSnapshotInput{LockMode: types.LockModeGovernance, LockDuration: aws.Int32(1)}, ""); out.LockExpiresOn.Sub(*out.LockCreatedOn) != 24*time.Hour {
		t.Errorf("%+v", out)
	}
	state(types.LockStateGovernance)
	remove("OperationNotPermitted")
	unlock("")
	lock(sdk.LockSnapshotInput{LockMode: types.LockModeCompliance, LockDuration: aws.Int32(2), CoolOffPeriod: aws.Int32(1)}, "")
	state(types.LockStateComplianceCooloff)
	unlock("")
	lock(sdk.LockSnapshotInput{LockMode: types.LockModeCompliance, LockDuration: aws.Int32(2)}, "")
	state(types.LockStateCompliance)
	unlock("OperationNotPermitted")
	lock(sdk.LockSnapshotInput{LockMode: types.LockModeCompliance, LockDuration: aws.Int32(1)}, "OperationNotPermitted")
	lock(sdk.LockSnapshotInput{LockMode: types.LockModeGovernance, LockDuration: aws.Int32(3)}, "OperationNotPermitted")
	lock(sdk.LockSnapshotInput{LockMode: types.LockModeCompliance, ExpirationDate: aws.Time(r.Now().Add(72 * time.Hour))}, "")
	for name, in := range map[string]sdk.LockSnapshotInput{
		"InvalidParameterCombination": {LockMode: types.LockModeGovernance}, "InvalidParameterValue": {LockMode: types.LockModeGovernance, LockDuration: aws.Int32(0)},
	} {
		lock(in, name)
	}
	r.Pass(72 * time.Hour)
	state(types.LockStateExpired)
	remove("")
}
