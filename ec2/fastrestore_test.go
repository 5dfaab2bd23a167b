package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

func TestFastRestoresAreKeptForEachAccountAndZone(t *testing.T) {
	r := newStorageRig(t)
	id := r.BuildSnapshot(map[int64]byte{0: 7})
	zones := []string{storageZone}
	enable := func(want string, in sdk.EnableFastSnapshotRestoresInput) *sdk.EnableFastSnapshotRestoresOutput {
		t.Helper()
		out, err := r.Client.EnableFastSnapshotRestores(r.ctx, &in)
		ec2test.WantCode(t, err, want)
		return out
	}
	told := func(client *sdk.Client) []types.DescribeFastSnapshotRestoreSuccessItem {
		t.Helper()
		out, err := client.DescribeFastSnapshotRestores(r.ctx, &sdk.DescribeFastSnapshotRestoresInput{})
		r.ok(err)
		return out.FastSnapshotRestores
	}
	enable("MissingParameter", sdk.EnableFastSnapshotRestoresInput{SourceSnapshotIds: []string{id}})
	enable("InvalidSnapshot.NotFound", sdk.EnableFastSnapshotRestoresInput{SourceSnapshotIds: []string{"snap-0123456789abcdef0"}, AvailabilityZones: zones})
	enable("InvalidParameterValue", sdk.EnableFastSnapshotRestoresInput{SourceSnapshotIds: []string{id}, AvailabilityZones: []string{"nowhere"}})
	if rows := told(r.Client); len(rows) != 0 {
		t.Errorf("a refused request did something: %+v", rows)
	}
	for range 2 {
		out := enable("", sdk.EnableFastSnapshotRestoresInput{SourceSnapshotIds: []string{id}, AvailabilityZones: zones})
		if len(out.Successful) != 1 || out.Successful[0].State != types.FastSnapshotRestoreStateCodeEnabled {
			t.Errorf("%+v", out)
		}
	}
	if rows := told(r.Client); len(rows) != 1 || *rows[0].SnapshotId != id || *rows[0].AvailabilityZone != storageZone {
		t.Errorf("%+v", rows)
	}
	for _, zone := range []string{storageZone, "us-test-1b"} {
		x, err := r.Client.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: &zone, SnapshotId: &id})
		r.ok(err)
		found, err := r.Client.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{Filters: []types.Filter{{Name: aws.String("fast-restored"), Values: []string{"true"}}}})
		r.ok(err)
		if len(found.Volumes) != 1 || !aws.ToBool(found.Volumes[0].FastRestored) || (*found.Volumes[0].VolumeId == *x.VolumeId) != (zone == storageZone) {
			t.Errorf("after a volume in %s: %+v", zone, found.Volumes)
		}
	}
	if rows := told(r.Bob); len(rows) != 0 {
		t.Errorf("another account sees %+v", rows)
	}
	for _, successful := range []int{1, 0} {
		out, err := r.Client.DisableFastSnapshotRestores(r.ctx, &sdk.DisableFastSnapshotRestoresInput{SourceSnapshotIds: []string{id}, AvailabilityZones: zones})
		if r.ok(err); len(out.Successful) != successful || len(out.Unsuccessful) != 1-successful {
			t.Errorf("%+v", out)
		}
	}
	if rows := told(r.Client); len(rows) != 0 {
		t.Errorf("%+v", rows)
	}
}
