package ec2

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestAVolumeIsMadeAsAskedAndTold(t *testing.T) {
	r := newStorageRig(t)
	in := &sdk.CreateVolumeInput{
		AvailabilityZone: str(storageZone), Size: aws.Int32(20), VolumeType: types.VolumeTypeGp3, Iops: aws.Int32(4000), Throughput: aws.Int32(500),
		ClientToken: str("once"), TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeVolume, Tags: []types.Tag{{Key: str("Name"), Value: str("data")}}}},
	}
	made, err := r.Client.CreateVolume(r.ctx, in)
	r.ok(err)
	again, err := r.Client.CreateVolume(r.ctx, in)
	r.ok(err)
	if *again.VolumeId != *made.VolumeId || len(made.Tags) != 1 || made.State != types.VolumeStateCreating {
		t.Errorf("%+v, then %+v", made, again)
	}
	in.Size = aws.Int32(21)
	_, err = r.Client.CreateVolume(r.ctx, in)
	ec2test.WantCode(t, err, "IdempotentParameterMismatch")
	other := r.volume(1)
	out, err := r.Client.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{Filters: []types.Filter{
		{Name: str("tag:Name"), Values: []string{"d?t*"}}, {Name: str("status"), Values: []string{"available"}}, {Name: str("size"), Values: []string{"20"}},
	}})
	r.ok(err)
	if len(out.Volumes) != 1 {
		t.Fatalf("%d volumes match", len(out.Volumes))
	}
	x := out.Volumes[0]
	if *x.VolumeId != *made.VolumeId || *x.Size != 20 || *x.Iops != 4000 || *x.Throughput != 500 || x.State != types.VolumeStateAvailable ||
		*x.AvailabilityZone != storageZone || x.VolumeType != types.VolumeTypeGp3 || *x.Encrypted || len(x.Attachments) != 0 || x.CreateTime == nil {
		t.Errorf("%+v", x)
	}
	if n := len(r.VolumeRecord(other).Replicas); n != 3 {
		t.Errorf("the log has %d copies", n)
	}
	status, err := r.Client.DescribeVolumeStatus(r.ctx, &sdk.DescribeVolumeStatusInput{VolumeIds: []string{other}})
	r.ok(err)
	if len(status.VolumeStatuses) != 1 || status.VolumeStatuses[0].VolumeStatus.Status != types.VolumeStatusInfoStatusOk {
		t.Errorf("%+v", status)
	}
	attribute, err := r.Client.DescribeVolumeAttribute(r.ctx, &sdk.DescribeVolumeAttributeInput{VolumeId: &other, Attribute: types.VolumeAttributeNameAutoEnableIO})
	r.ok(err)
	if *attribute.AutoEnableIO.Value {
		t.Error("AutoEnableIO is set")
	}
}

func TestDescribeVolumesComesInPages(t *testing.T) {
	r := newStorageRig(t)
	var want, got []string
	for range 12 {
		want = append(want, r.volume(1))
	}
	slices.Sort(want)
	pages := sdk.NewDescribeVolumesPaginator(r.Client, &sdk.DescribeVolumesInput{MaxResults: aws.Int32(5)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(r.ctx)
		r.ok(err)
		for _, x := range page.Volumes {
			got = append(got, *x.VolumeId)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	out, err := r.Bob.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{})
	if err != nil || len(out.Volumes) != 0 {
		t.Errorf("another account sees %v, %v", out, err)
	}
	_, err = r.Bob.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{VolumeIds: want[:1]})
	ec2test.WantCode(t, err, "InvalidVolume.NotFound")
}

func TestAWrongVolumeIsRefusedInAWSsWords(t *testing.T) {
	r := newStorageRig(t)
	for name, c := range map[string]struct {
		in   sdk.CreateVolumeInput
		code string
	}{
		"no size":                {sdk.CreateVolumeInput{}, "MissingParameter"},
		"no zone":                {sdk.CreateVolumeInput{AvailabilityZone: str(""), Size: aws.Int32(1)}, "MissingParameter"},
		"no such zone":           {sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1z"), Size: aws.Int32(1)}, "InvalidZone.NotFound"},
		"zero":                   {sdk.CreateVolumeInput{Size: aws.Int32(0)}, "InvalidParameterValue"},
		"below zero":             {sdk.CreateVolumeInput{Size: aws.Int32(-1)}, "InvalidParameterValue"},
		"too large":              {sdk.CreateVolumeInput{Size: aws.Int32(16385)}, "InvalidParameterValue"},
		"too small for io1":      {sdk.CreateVolumeInput{Size: aws.Int32(3), VolumeType: "io1", Iops: aws.Int32(100)}, "InvalidParameterValue"},
		"io1 without iops":       {sdk.CreateVolumeInput{Size: aws.Int32(10), VolumeType: "io1"}, "InvalidParameterCombination"},
		"too many iops a GiB":    {sdk.CreateVolumeInput{Size: aws.Int32(10), VolumeType: "io1", Iops: aws.Int32(501)}, "InvalidParameterValue"},
		"iops of gp2":            {sdk.CreateVolumeInput{Size: aws.Int32(10), VolumeType: "gp2", Iops: aws.Int32(300)}, "InvalidParameterCombination"},
		"iops too low":           {sdk.CreateVolumeInput{Size: aws.Int32(10), VolumeType: "gp3", Iops: aws.Int32(2999)}, "InvalidParameterValue"},
		"throughput of gp2":      {sdk.CreateVolumeInput{Size: aws.Int32(10), Throughput: aws.Int32(125)}, "InvalidParameterCombination"},
		"throughput too high":    {sdk.CreateVolumeInput{Size: aws.Int32(10), VolumeType: "gp3", Throughput: aws.Int32(2001)}, "InvalidParameterValue"},
		"throughput to iops":     {sdk.CreateVolumeInput{Size: aws.Int32(10), VolumeType: "gp3", Throughput: aws.Int32(751)}, "InvalidParameterValue"},
		"no such type":           {sdk.CreateVolumeInput{Size: aws.Int32(10), VolumeType: "gp9"}, "InvalidParameterValue"},
		"an unknown key":         {sdk.CreateVolumeInput{Size: aws.Int32(1), Encrypted: aws.Bool(true), KmsKeyId: str("k")}, "InvalidParameterValue"},
		"no such snapshot":       {sdk.CreateVolumeInput{SnapshotId: str("snap-00000000000000000")}, "InvalidSnapshot.NotFound"},
		"snapshot id malformed":  {sdk.CreateVolumeInput{SnapshotId: str("snap-x")}, "InvalidParameterValue"},
		"dry run":                {sdk.CreateVolumeInput{Size: aws.Int32(1), DryRun: aws.Bool(true)}, "DryRunOperation"},
		"token too long":         {sdk.CreateVolumeInput{Size: aws.Int32(1), ClientToken: str(strings.Repeat("x", 65))}, "InvalidParameterValue"},
		"tags of another thing":  {sdk.CreateVolumeInput{Size: aws.Int32(1), TagSpecifications: []types.TagSpecification{{ResourceType: "instance", Tags: []types.Tag{{Key: str("a")}}}}}, "InvalidParameterValue"},
		"a reserved tag":         {sdk.CreateVolumeInput{Size: aws.Int32(1), TagSpecifications: []types.TagSpecification{{ResourceType: "volume", Tags: []types.Tag{{Key: str("aws:x")}}}}}, "InvalidParameterValue"},
		"several attachments":    {sdk.CreateVolumeInput{Size: aws.Int32(1), MultiAttachEnabled: aws.Bool(true)}, "InvalidParameterCombination"},
		"a key of an encryption": {sdk.CreateVolumeInput{Size: aws.Int32(1), KmsKeyId: str("k")}, "InvalidParameterDependency"},
	} {
		t.Run(name, func(t *testing.T) {
			if c.in.AvailabilityZone == nil {
				c.in.AvailabilityZone = str(storageZone)
			}
			_, err := r.Client.CreateVolume(r.ctx, &c.in)
			ec2test.WantCode(t, err, c.code)
		})
	}
	out, err := r.Client.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{})
	if err != nil || len(out.Volumes) != 0 {
		t.Errorf("refused requests made %d volumes, %v", len(out.Volumes), err)
	}
	for _, id := range []string{"vol-x", "v-00000000000000000", "snap-00000000000000000"} {
		_, err := r.Client.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{VolumeIds: []string{id}})
		ec2test.WantCode(t, err, "InvalidParameterValue")
		_, err = r.Client.DeleteVolume(r.ctx, &sdk.DeleteVolumeInput{VolumeId: &id})
		ec2test.WantCode(t, err, "InvalidParameterValue")
	}
	_, err = r.Client.DeleteVolume(r.ctx, &sdk.DeleteVolumeInput{VolumeId: str("vol-00000000000000000")})
	ec2test.WantCode(t, err, "InvalidVolume.NotFound")
	_, err = r.Client.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{Filters: []types.Filter{{Name: str("colour"), Values: []string{"x"}}}})
	ec2test.WantCode(t, err, "InvalidParameterValue")
}

func TestAVolumeNeedsNodesThatCanKeepIt(t *testing.T) {
	r := newStorageRig(t)
	r.Kill(0)
	if n := len(r.VolumeRecord(r.volume(1)).Replicas); n != 3 {
		t.Errorf("with one node dead the log has %d copies", n)
	}
	r.Kill(1)
	_, err := r.Client.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: str(storageZone), Size: aws.Int32(1)})
	ec2test.WantCode(t, err, "InsufficientVolumeCapacity")
}

func TestAVolumeGoesFromInstanceToInstance(t *testing.T) {
	r := newStorageRig(t)
	running, stopped := r.instance(fsm.InstanceRunning), r.instance(fsm.InstanceStopped)
	id := r.volume(1)
	attach := func(instance, device string) error {
		_, err := r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{VolumeId: &id, InstanceId: &instance, Device: &device})
		return err
	}
	ec2test.WantCode(t, attach(running, "/dev/sda1"), "InvalidParameterValue") // the root volume has it
	ec2test.WantCode(t, attach(running, "/dev/null"), "InvalidParameterValue")
	ec2test.WantCode(t, attach("i-00000000000000000", "/dev/sdf"), "InvalidInstanceID.NotFound")
	ec2test.WantCode(t, attach("i-x", "/dev/sdf"), "InvalidInstanceID.Malformed")
	out, err := r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{VolumeId: &id, InstanceId: &running, Device: str("/dev/sdf")})
	r.ok(err)
	if out.State != types.VolumeAttachmentStateAttaching || *out.InstanceId != running || *out.Device != "/dev/sdf" || *out.DeleteOnTermination {
		t.Errorf("%+v", out)
	}
	ec2test.WantCode(t, attach(stopped, "/dev/sdf"), "VolumeInUse")
	_, err = r.Client.DeleteVolume(r.ctx, &sdk.DeleteVolumeInput{VolumeId: &id})
	ec2test.WantCode(t, err, "VolumeInUse")
	r.Must(&fsm.SetVolumeAttached{ID: fsm.VolumeID(id), Generation: r.VolumeRecord(id).Generation})
	list, err := r.Client.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{Filters: []types.Filter{
		{Name: str("attachment.instance-id"), Values: []string{running}}, {Name: str("attachment.device"), Values: []string{"/dev/sdf"}},
		{Name: str("attachment.status"), Values: []string{"attached"}}, {Name: str("attachment.delete-on-termination"), Values: []string{"false"}},
	}})
	r.ok(err)
	if len(list.Volumes) != 1 || list.Volumes[0].State != types.VolumeStateInUse || list.Volumes[0].Attachments[0].State != types.VolumeAttachmentStateAttached {
		t.Errorf("%+v", list.Volumes)
	}
	detach := func(in sdk.DetachVolumeInput) error {
		in.VolumeId = &id
		_, err := r.Client.DetachVolume(r.ctx, &in)
		return err
	}
	ec2test.WantCode(t, detach(sdk.DetachVolumeInput{InstanceId: &stopped}), "InvalidAttachment.NotFound")
	ec2test.WantCode(t, detach(sdk.DetachVolumeInput{Device: str("/dev/sdg")}), "InvalidAttachment.NotFound")
	ec2test.WantCode(t, detach(sdk.DetachVolumeInput{DryRun: aws.Bool(true)}), "DryRunOperation")
	ec2test.WantCode(t, detach(sdk.DetachVolumeInput{InstanceId: &running, Device: str("/dev/sdf")}), "")
	ec2test.WantCode(t, detach(sdk.DetachVolumeInput{}), "") // again
	if a := r.VolumeRecord(id).Attachment; a.State != fsm.Detaching || a.Force {
		t.Errorf("%+v", a)
	}
	ec2test.WantCode(t, detach(sdk.DetachVolumeInput{Force: aws.Bool(true)}), "")
	if a := r.VolumeRecord(id).Attachment; !a.Force {
		t.Errorf("%+v", a)
	}
	r.Must(&fsm.SetVolumeDetached{ID: fsm.VolumeID(id), Generation: r.VolumeRecord(id).Generation})
	ec2test.WantCode(t, detach(sdk.DetachVolumeInput{}), "IncorrectState")
	ec2test.WantCode(t, attach(stopped, "/dev/sdf"), "")
	ec2test.WantCode(t, detach(sdk.DetachVolumeInput{}), "")
	if r.VolumeRecord(id).Attachment != nil {
		t.Error("a stopped instance did not let go at once")
	}
	_, err = r.Client.DeleteVolume(r.ctx, &sdk.DeleteVolumeInput{VolumeId: &id})
	ec2test.WantCode(t, err, "")
	_, err = r.Client.DeleteVolume(r.ctx, &sdk.DeleteVolumeInput{VolumeId: &id})
	ec2test.WantCode(t, err, "InvalidVolume.NotFound")
}

func TestARootVolumeIsNotDetachedFromAGuestThatRuns(t *testing.T) {
	r := newStorageRig(t)
	id := r.instance(fsm.InstanceRunning)
	list, err := r.Client.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{Filters: []types.Filter{{Name: str("attachment.instance-id"), Values: []string{id}}}})
	r.ok(err)
	root := list.Volumes[0].VolumeId
	_, err = r.Client.DetachVolume(r.ctx, &sdk.DetachVolumeInput{VolumeId: root})
	ec2test.WantCode(t, err, "OperationNotPermitted")
	r.Observe(id, fsm.InstanceStopped)
	_, err = r.Client.DetachVolume(r.ctx, &sdk.DetachVolumeInput{VolumeId: root})
	ec2test.WantCode(t, err, "")
}

func TestAVolumeOfAnotherZoneIsNotAttached(t *testing.T) {
	r := newStorageRig(t)
	instance := r.instance(fsm.InstanceRunning)
	out, err := r.Client.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1b"), Size: aws.Int32(1)})
	r.ok(err)
	_, err = r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{VolumeId: out.VolumeId, InstanceId: &instance, Device: str("/dev/sdf")})
	ec2test.WantCode(t, err, "InvalidVolume.ZoneMismatch")
}

func TestASnapshotIsDecidedAtItsAnswerAndVolumesAreMadeOfIt(t *testing.T) {
	r := newStorageRig(t)
	id := r.volume(3)
	instance := r.instance(fsm.InstanceRunning)
	_, err := r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{VolumeId: &id, InstanceId: &instance, Device: str("/dev/sdf")})
	r.ok(err)
	snap, err := r.Client.CreateSnapshot(r.ctx, &sdk.CreateSnapshotInput{VolumeId: &id, Description: str("of data"),
		TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeSnapshot, Tags: []types.Tag{{Key: str("a"), Value: str("b")}}}}})
	r.ok(err)
	if r.Storage.Freezes != 1 || *snap.VolumeSize != 3 || *snap.VolumeId != id || *snap.Description != "of data" || len(snap.Tags) != 1 {
		t.Errorf("%d freezes, %+v", r.Storage.Freezes, snap)
	}
	list, err := r.Client.DescribeSnapshots(r.ctx, &sdk.DescribeSnapshotsInput{OwnerIds: []string{"self"}, Filters: []types.Filter{
		{Name: str("volume-id"), Values: []string{id}}, {Name: str("status"), Values: []string{"completed"}}, {Name: str("progress"), Values: []string{"100%"}}, {Name: str("tag:a"), Values: []string{"b"}},
	}})
	r.ok(err)
	if len(list.Snapshots) != 1 || *list.Snapshots[0].OwnerId != ec2test.AliceID || list.Snapshots[0].CompletionTime == nil {
		t.Fatalf("%+v", list.Snapshots)
	}
	for _, owners := range [][]string{{"amazon"}, {ec2test.BobID}} {
		list, err := r.Client.DescribeSnapshots(r.ctx, &sdk.DescribeSnapshotsInput{OwnerIds: owners})
		if err != nil || len(list.Snapshots) != 0 {
			t.Errorf("of %v: %v, %v", owners, list, err)
		}
	}
	clone, err := r.Client.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1b"), SnapshotId: snap.SnapshotId})
	r.ok(err)
	if x := r.VolumeRecord(*clone.VolumeId); x.Size != 3 || x.Lineage != r.VolumeRecord(id).Lineage || x.Type != "gp2" || x.IOPS != 100 {
		t.Errorf("%+v", x)
	}
	_, err = r.Client.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: str(storageZone), SnapshotId: snap.SnapshotId, Size: aws.Int32(2)})
	ec2test.WantCode(t, err, "InvalidBlockDeviceMapping")
	_, err = r.Bob.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: str(storageZone), SnapshotId: snap.SnapshotId})
	ec2test.WantCode(t, err, "InvalidSnapshot.NotFound")
	_, err = r.Client.DescribeSnapshotAttribute(r.ctx, &sdk.DescribeSnapshotAttributeInput{SnapshotId: snap.SnapshotId, Attribute: types.SnapshotAttributeNameCreateVolumePermission})
	ec2test.WantCode(t, err, "")
	_, err = r.Client.DeleteSnapshot(r.ctx, &sdk.DeleteSnapshotInput{SnapshotId: snap.SnapshotId})
	ec2test.WantCode(t, err, "")
	_, err = r.Client.DeleteSnapshot(r.ctx, &sdk.DeleteSnapshotInput{SnapshotId: snap.SnapshotId})
	ec2test.WantCode(t, err, "InvalidSnapshot.NotFound")
}

func TestSnapshotsOfAnInstanceAreMadeTogether(t *testing.T) {
	r := newStorageRig(t)
	instance := r.instance(fsm.InstanceRunning)
	ids := []string{r.volume(1), r.volume(2), r.volume(3)}
	for i, id := range ids {
		_, err := r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{VolumeId: &id, InstanceId: &instance, Device: str("/dev/sd" + string(rune('f'+i)))})
		r.ok(err)
	}
	_, err := r.Client.CreateTags(r.ctx, &sdk.CreateTagsInput{Resources: ids[:1], Tags: []types.Tag{{Key: str("a"), Value: str("of the volume")}, {Key: str("b"), Value: str("c")}}})
	r.ok(err)
	in := &sdk.CreateSnapshotsInput{
		InstanceSpecification: &types.InstanceSpecification{InstanceId: &instance, ExcludeBootVolume: aws.Bool(true), ExcludeDataVolumeIds: ids[2:]},
		Description:           str("together"), CopyTagsFromSource: types.CopyTagsFromSourceVolume,
		TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeSnapshot, Tags: []types.Tag{{Key: str("a"), Value: str("own")}}}},
	}
	r.Storage.Broken = errors.New("its node is away")
	_, err = r.Client.CreateSnapshots(r.ctx, in)
	ec2test.WantCode(t, err, "Unavailable")
	r.Storage.Broken = nil
	list, err := r.Client.DescribeSnapshots(r.ctx, &sdk.DescribeSnapshotsInput{Filters: []types.Filter{{Name: str("description"), Values: []string{"together"}}}})
	if err != nil || len(list.Snapshots) != 0 {
		t.Errorf("of the attempt that failed: %v, %v", list, err)
	}
	out, err := r.Client.CreateSnapshots(r.ctx, in)
	r.ok(err)
	made := map[string]types.SnapshotInfo{}
	for _, x := range out.Snapshots {
		made[*x.VolumeId] = x
	}
	if one := made[ids[0]]; len(made) != 2 || len(one.Tags) != 2 || *one.Description != "together" || *one.VolumeSize != 1 || len(made[ids[1]].Tags) != 1 {
		t.Errorf("%+v", out.Snapshots)
	}
	for code, change := range map[string]func(*types.InstanceSpecification){
		"InvalidInstanceID.NotFound": func(s *types.InstanceSpecification) { s.InstanceId = str("i-00000000000000000") },
		"InvalidParameterValue":      func(s *types.InstanceSpecification) { s.ExcludeDataVolumeIds = ids },
	} {
		spec := *in.InstanceSpecification
		change(&spec)
		_, err := r.Client.CreateSnapshots(r.ctx, &sdk.CreateSnapshotsInput{InstanceSpecification: &spec})
		ec2test.WantCode(t, err, code)
	}
	_, err = r.Bob.CreateSnapshots(r.ctx, &sdk.CreateSnapshotsInput{InstanceSpecification: in.InstanceSpecification})
	ec2test.WantCode(t, err, "InvalidInstanceID.NotFound")
}

func TestASnapshotThatCannotBeFrozenLeavesNothing(t *testing.T) {
	r := newStorageRig(t)
	id, instance := r.volume(1), r.instance(fsm.InstanceRunning)
	_, err := r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{VolumeId: &id, InstanceId: &instance, Device: str("/dev/sdf")})
	r.ok(err)
	r.Storage.Broken = errors.New("its node is away")
	_, err = r.Client.CreateSnapshot(r.ctx, &sdk.CreateSnapshotInput{VolumeId: &id})
	ec2test.WantCode(t, err, "Unavailable")
	list, err := r.Client.DescribeSnapshots(r.ctx, &sdk.DescribeSnapshotsInput{Filters: []types.Filter{{Name: str("volume-id"), Values: []string{id}}}})
	if err != nil || len(list.Snapshots) != 0 {
		t.Errorf("%v, %v", list, err)
	}
	_, err = r.Client.CreateSnapshot(r.ctx, &sdk.CreateSnapshotInput{VolumeId: str("vol-00000000000000000")})
	ec2test.WantCode(t, err, "InvalidVolume.NotFound")
}
