package ec2

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	ebssdk "github.com/aws/aws-sdk-go-v2/service/ebs"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// retain gives alice a retention rule.
func (r *storageRig) retain(x fsm.RetentionRule) {
	r.T.Helper()
	var cmd fsm.Command
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		x.ID, x.Account = fsm.RetentionRuleID(fmt.Sprint(fsm.RetentionRulePrefix, fsm.RetentionRules.Count(v))), ec2test.AliceID
		fsm.RetentionRules.Save(d, x.ID, x)
		cmd = d.Command()
	})
	r.Must(cmd)
}

func (r *storageRig) retainAll() {
	for _, kind := range []string{"volume", "snapshot", "image"} {
		r.retain(fsm.RetentionRule{Type: kind, Days: 1})
	}
}

// try calls an operation as alice.
func (r *storageRig) try(in any) (any, error) {
	return call(r.ctx, r.Client, strings.TrimSuffix(reflect.TypeOf(in).Elem().Name(), "Input"), in)
}

// all calls operations as alice, which must be done, and returns their answers as text.
func (r *storageRig) all(inputs ...any) (text string) {
	r.T.Helper()
	for _, in := range inputs {
		out, err := r.try(in)
		r.ok(err)
		text += answer(out) + "\n"
	}
	return text
}

func (r *storageRig) recycleBin() string {
	r.T.Helper()
	return r.all(&sdk.ListVolumesInRecycleBinInput{}, &sdk.ListSnapshotsInRecycleBinInput{}, &sdk.ListImagesInRecycleBinInput{})
}

func TestRetainedResourcesAreHiddenAndComeBackAsTheyWere(t *testing.T) {
	r := newStorageRig(t)
	instance := r.instance(fsm.InstanceStopped)
	r.retainAll()
	volume, snapshot := r.volume(1), r.BuildSnapshot(map[int64]byte{0: 7})
	registered, err := r.Client.RegisterImage(r.ctx, ec2test.RegisterInput(snapshot, "kept"))
	r.ok(err)
	image, tags := *registered.ImageId, []types.Tag{{Key: str("team"), Value: str("a")}}
	permission := types.SnapshotAttributeNameCreateVolumePermission
	r.all(
		&sdk.CreateTagsInput{Resources: []string{volume, snapshot, image}, Tags: tags},
		&sdk.ModifySnapshotAttributeInput{SnapshotId: &snapshot, Attribute: permission, OperationType: types.OperationTypeAdd, UserIds: []string{ec2test.BobID}},
	)
	listings := []any{&sdk.DescribeVolumesInput{}, &sdk.DescribeSnapshotsInput{}, &sdk.DescribeImagesInput{}, &sdk.DescribeTagsInput{}, &sdk.DescribeVolumeStatusInput{}}
	before := r.all(listings...)
	bobReads := func() error {
		_, err := r.BobEBS.ListSnapshotBlocks(r.ctx, &ebssdk.ListSnapshotBlocksInput{SnapshotId: &snapshot})
		return err
	}
	r.ok(bobReads())

	r.all(&sdk.DeleteVolumeInput{VolumeId: &volume}, &sdk.DeregisterImageInput{ImageId: &image, DeleteAssociatedSnapshots: aws.Bool(true)})
	for _, id := range []string{volume, snapshot, image} {
		if seen := r.all(listings...); strings.Contains(seen, id) || !strings.Contains(r.recycleBin(), id) {
			t.Errorf("%s is described, or not in the bin:\n%s%s", id, seen, r.recycleBin())
		}
	}
	for code, inputs := range map[string][]any{
		"InvalidVolume.NotFound": {
			&sdk.AttachVolumeInput{VolumeId: &volume, InstanceId: &instance, Device: str("/dev/sdf")}, &sdk.CreateSnapshotInput{VolumeId: &volume},
			&sdk.ModifyVolumeInput{VolumeId: &volume, Size: aws.Int32(2)}, &sdk.DeleteVolumeInput{VolumeId: &volume}, &sdk.CreateTagsInput{Resources: []string{volume}, Tags: tags},
		},
		"InvalidSnapshot.NotFound": {
			&sdk.CreateVolumeInput{AvailabilityZone: str(storageZone), SnapshotId: &snapshot}, ec2test.RegisterInput(snapshot, "another"), &sdk.DeleteSnapshotInput{SnapshotId: &snapshot},
			&sdk.CopySnapshotInput{SourceSnapshotId: &snapshot, SourceRegion: str(ec2test.Region)}, &sdk.DescribeSnapshotAttributeInput{SnapshotId: &snapshot, Attribute: permission},
		},
		"InvalidAMIID.NotFound": {ec2test.LaunchInput(image, "t3.nano", 1, 1), &sdk.DeregisterImageInput{ImageId: &image}},
		"IncorrectState":        {&sdk.RestoreImageFromRecycleBinInput{ImageId: &image}}, // before its snapshot
	} {
		for _, in := range inputs {
			_, err := r.try(in)
			ec2test.WantCode(t, err, code)
		}
	}
	_, err = r.EBS.ListSnapshotBlocks(r.ctx, &ebssdk.ListSnapshotBlocksInput{SnapshotId: &snapshot})
	ec2test.WantCode(t, err, "ResourceNotFoundException")
	ec2test.WantCode(t, bobReads(), "ResourceNotFoundException")

	r.all(&sdk.RestoreVolumeFromRecycleBinInput{VolumeId: &volume}, &sdk.RestoreSnapshotFromRecycleBinInput{SnapshotId: &snapshot})
	namesake, err := r.Client.RegisterImage(r.ctx, ec2test.RegisterInput(snapshot, "kept"))
	r.ok(err)
	_, err = r.try(&sdk.RestoreImageFromRecycleBinInput{ImageId: &image})
	ec2test.WantCode(t, err, "InvalidAMIName.Duplicate")
	r.all(&sdk.DeregisterImageInput{ImageId: namesake.ImageId}, &sdk.RestoreImageFromRecycleBinInput{ImageId: &image})
	if after := r.all(listings...); after != before {
		t.Errorf("restored:\n%s\nbefore:\n%s", after, before)
	}
	r.ok(bobReads())
}

func TestTheLongestRuleThatCoversAResourceCounts(t *testing.T) {
	r := newStorageRig(t)
	r.retain(fsm.RetentionRule{Type: "snapshot", Days: 100})
	r.retain(fsm.RetentionRule{Type: "volume", Days: 2, Exclude: []fsm.TagMatch{{Key: "scratch"}}})
	r.retain(fsm.RetentionRule{Type: "volume", Days: 5, Match: []fsm.TagMatch{{Key: "env", Value: str("prod")}, {Key: "legal"}}})
	r.retain(fsm.RetentionRule{Type: "volume", Days: 1, Match: []fsm.TagMatch{{Key: "env", Value: str("test")}}})
	for tags, want := range map[string]int{"": 2, "env=prod": 5, "env=test": 2, "legal=x": 5, "scratch=x": 0, "scratch=x env=other": 0, "scratch=x env=test": 1} {
		id := r.volume(1)
		for _, tag := range strings.Fields(tags) {
			key, value, _ := strings.Cut(tag, "=")
			r.all(&sdk.CreateTagsInput{Resources: []string{id}, Tags: []types.Tag{{Key: &key, Value: &value}}})
		}
		r.all(&sdk.DeleteVolumeInput{VolumeId: &id})
		out, err := r.Client.ListVolumesInRecycleBin(r.ctx, &sdk.ListVolumesInRecycleBinInput{})
		r.ok(err)
		got := 0
		if i := slices.IndexFunc(out.Volumes, func(x types.VolumeRecycleBinInfo) bool { return *x.VolumeId == id }); i >= 0 {
			got = int(out.Volumes[i].RecycleBinExitTime.Sub(*out.Volumes[i].RecycleBinEnterTime).Hours() / 24)
		}
		if got != want {
			t.Errorf("tags %q: %d days, want %d", tags, got, want)
		}
	}
}

func TestVolumesOfTerminatedInstancesAreRetainedUntilTheirTime(t *testing.T) {
	r := newStorageRig(t)
	r.retainAll()
	running, stopped := r.instance(fsm.InstanceRunning), r.instance(fsm.InstanceStopped)
	r.all(&sdk.TerminateInstancesInput{InstanceIds: []string{running, stopped}})
	r.Pass(time.Hour)
	r.Observe(running, fsm.InstanceTerminated)
	out, err := r.Client.ListVolumesInRecycleBin(r.ctx, &sdk.ListVolumesInRecycleBinInput{})
	if r.ok(err); len(out.Volumes) != 2 {
		t.Fatalf("in the bin: %s", answer(out))
	}
	slices.SortFunc(out.Volumes, func(a, b types.VolumeRecycleBinInfo) int { return a.RecycleBinExitTime.Compare(*b.RecycleBinExitTime) })
	first, second := *out.Volumes[0].VolumeId, *out.Volumes[1].VolumeId

	r.Pass(23 * time.Hour)
	_, err = r.try(&sdk.RestoreVolumeFromRecycleBinInput{VolumeId: &first}) // before the controller has looked
	ec2test.WantCode(t, err, "InvalidVolume.NotFound")
	r.service.cfg.ExpiryClock = func() time.Time { return r.Now().Add(-time.Hour) }
	if r.ok(r.service.expireRecycled(r.ctx)); r.VolumeRecord(first).ID == "" {
		t.Errorf("%s was deleted while the time was in doubt", first)
	}
	r.service.cfg.ExpiryClock = r.Now
	r.ok(r.service.expireRecycled(r.ctx))
	if r.VolumeRecord(first).ID != "" {
		t.Errorf("%s is there after its retention", first)
	}
	r.all(&sdk.RestoreVolumeFromRecycleBinInput{VolumeId: &second})
	if x := r.VolumeRecord(second); x.Account != ec2test.AliceID || x.State() != "available" {
		t.Errorf("restored: %+v", x)
	}
}
