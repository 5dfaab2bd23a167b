package ec2

import (
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// sharedVolume is a multi-attach volume in the zone of the first two nodes.
type sharedVolume struct {
	*rig
	id string
}

func (r *rig) sharedVolume(typ types.VolumeType) sharedVolume {
	r.T.Helper()
	out, err := r.Client.CreateVolume(r.T.Context(), &sdk.CreateVolumeInput{
		AvailabilityZone: &r.Nodes[0].Zone, Size: aws.Int32(4), VolumeType: typ, Iops: aws.Int32(100), MultiAttachEnabled: aws.Bool(true),
	})
	if err != nil || !*out.MultiAttachEnabled {
		r.T.Fatalf("%+v, %v", out, err)
	}
	return sharedVolume{r, *out.VolumeId}
}

func (x sharedVolume) ok(err error) {
	x.T.Helper()
	if err != nil {
		x.T.Fatal(err)
	}
}

// seenBy returns the record as an instance has it.
func (x sharedVolume) seenBy(instance string) (out fsm.Volume) {
	x.View(func(v *fsm.View) { out, _ = fsm.Volumes.Get(v, fsm.VolumeID(x.id)) })
	out, _ = out.For(fsm.InstanceID(instance))
	return out
}

func (x sharedVolume) attach(instance, device string) error {
	x.Pass(1e6) // attachments are told in the order of their times
	_, err := x.Client.AttachVolume(x.T.Context(), &sdk.AttachVolumeInput{VolumeId: &x.id, InstanceId: &instance, Device: &device})
	return err
}

func (x sharedVolume) detach(instance *string) error {
	_, err := x.Client.DetachVolume(x.T.Context(), &sdk.DetachVolumeInput{VolumeId: &x.id, InstanceId: instance})
	return err
}

func (x sharedVolume) modify(in sdk.ModifyVolumeInput) error {
	in.VolumeId = &x.id
	_, err := x.Client.ModifyVolume(x.T.Context(), &in)
	return err
}

// told returns the volume's state and attachments as DescribeVolumes finds them with a filter.
func (x sharedVolume) told(filter, value string) (text string) {
	x.T.Helper()
	out, err := x.Client.DescribeVolumes(x.T.Context(), &sdk.DescribeVolumesInput{Filters: []types.Filter{
		{Name: str("volume-id"), Values: []string{x.id}}, {Name: &filter, Values: []string{value}},
	}})
	x.ok(err)
	for _, v := range out.Volumes {
		text = string(v.State)
		for _, a := range v.Attachments {
			text += fmt.Sprint(" ", *a.Device, ":", a.State)
		}
	}
	return text
}

func TestAMultiAttachVolumeTellsOfAllItsAttachments(t *testing.T) {
	r, _ := newLossRig(t)
	x, a, b := r.sharedVolume("io2"), r.RunOn(0, "t3.nano"), r.RunOn(1, "t3.nano")
	x.ok(x.attach(a, "/dev/sdf"))
	first := x.seenBy(a)
	x.ok(x.attach(b, "/dev/sdg"))
	ec2test.WantCode(t, x.attach(a, "/dev/sdh"), "VolumeInUse")
	if now := x.seenBy(b); now.Owner != "n-node1" || now.Generation != first.Generation || now.GuestGeneration() == first.GuestGeneration() {
		t.Errorf("with one guest %+v, with two %+v", first, now)
	}
	r.Must(&fsm.SetVolumeAttached{ID: first.ID, Generation: first.GuestGeneration()})
	const both = "in-use /dev/sdf:attached /dev/sdg:attaching"
	for _, c := range [][3]string{
		{"multi-attach-enabled", "true", both}, {"multi-attach-enabled", "false", ""}, {"attachment.instance-id", a, both}, {"attachment.instance-id", b, both},
		{"attachment.device", "/dev/sdg", both}, {"attachment.status", "attaching", both}, {"attachment.status", "detaching", ""},
	} {
		if got := x.told(c[0], c[1]); got != c[2] {
			t.Errorf("%s=%s: %q, want %q", c[0], c[1], got, c[2])
		}
	}
	if m := describe(t, r, b)[0].BlockDeviceMappings; len(m) != 2 || *m[1].DeviceName != "/dev/sdg" || *m[1].Ebs.VolumeId != x.id {
		t.Errorf("the second instance has %+v", m)
	}

	ec2test.WantCode(t, x.detach(nil), "MissingParameter")
	ec2test.WantCode(t, x.detach(str("i-0123456789abcdef0")), "InvalidAttachment.NotFound")
	x.ok(x.detach(&b))
	if got := x.told("status", "in-use"); got != "in-use /dev/sdf:attached /dev/sdg:detaching" {
		t.Error(got)
	}
	r.Must(&fsm.SetVolumeDetached{ID: first.ID, Generation: x.seenBy(b).GuestGeneration()})
	if got := x.told("status", "in-use"); got != "in-use /dev/sdf:attached" {
		t.Error(got)
	}
	_, err := r.Client.DeleteVolume(t.Context(), &sdk.DeleteVolumeInput{VolumeId: &x.id})
	ec2test.WantCode(t, err, "VolumeInUse")
}

func TestAMultiAttachVolumeHasSixteenInstancesAndBootsNone(t *testing.T) {
	r, _ := newLossRig(t)
	x := r.sharedVolume("io1")
	var last string
	for n := range fsm.MaxAttachments + 1 {
		last = r.RunOn(0, "t3.nano")
		r.Observe(last, fsm.InstanceStopped)
		if n < fsm.MaxAttachments {
			x.ok(x.attach(last, "/dev/sdf"))
		}
	}
	ec2test.WantCode(t, x.attach(last, "/dev/sdf"), "AttachmentLimitExceeded")
	i := describe(t, r, last)[0]
	_, err := r.Client.DetachVolume(t.Context(), &sdk.DetachVolumeInput{VolumeId: i.BlockDeviceMappings[0].Ebs.VolumeId})
	x.ok(err)
	ec2test.WantCode(t, r.sharedVolume("io2").attach(last, *i.RootDeviceName), "InvalidParameterCombination")
}

func TestTheLastInstanceDecidesWhetherAMultiAttachVolumeIsDeleted(t *testing.T) {
	for deleter, want := range []string{"available", ""} {
		r, _ := newLossRig(t)
		x, instances := r.sharedVolume("io2"), []string{r.RunOn(0, "t3.nano"), r.RunOn(1, "t3.nano")}
		for _, id := range instances {
			x.ok(x.attach(id, "/dev/sdf"))
		}
		_, err := r.Client.ModifyInstanceAttribute(t.Context(), &sdk.ModifyInstanceAttributeInput{
			InstanceId:          &instances[deleter],
			BlockDeviceMappings: []types.InstanceBlockDeviceMappingSpecification{{DeviceName: str("/dev/sdf"), Ebs: &types.EbsInstanceBlockDeviceSpecification{DeleteOnTermination: aws.Bool(true)}}},
		})
		x.ok(err)
		for _, id := range instances {
			_, err := r.Client.TerminateInstances(t.Context(), &sdk.TerminateInstancesInput{InstanceIds: []string{id}})
			x.ok(err)
			r.Observe(id, fsm.InstanceTerminated)
		}
		if got := x.told("volume-type", "io2"); got != want {
			t.Errorf("instance %d deletes it: %q, want %q", deleter, got, want)
		}
	}
}

func TestWhatMayBeModifiedOfAMultiAttachVolume(t *testing.T) {
	r, _ := newLossRig(t)
	ec2test.WantCode(t, r.sharedVolume("io1").modify(sdk.ModifyVolumeInput{Size: aws.Int32(5)}), "InvalidParameterCombination")
	x, a, b := r.sharedVolume("io2"), r.RunOn(0, "t3.nano"), r.RunOn(1, "t3.nano")
	ec2test.WantCode(t, x.modify(sdk.ModifyVolumeInput{VolumeType: "gp3"}), "InvalidParameterCombination")
	x.ok(x.modify(sdk.ModifyVolumeInput{MultiAttachEnabled: aws.Bool(false)}))
	if x.told("multi-attach-enabled", "false") != "available" {
		t.Error("it is not disabled")
	}
	x.ok(x.modify(sdk.ModifyVolumeInput{MultiAttachEnabled: aws.Bool(true)}))
	last := func() types.VolumeModification {
		out, err := r.Client.DescribeVolumesModifications(t.Context(), &sdk.DescribeVolumesModificationsInput{VolumeIds: []string{x.id}})
		x.ok(err)
		return out.VolumesModifications[0]
	}
	if m := last(); *m.OriginalMultiAttachEnabled || !*m.TargetMultiAttachEnabled {
		t.Errorf("%+v", m)
	}
	x.ok(x.attach(a, "/dev/sdf"))
	x.ok(x.attach(b, "/dev/sdf"))
	ec2test.WantCode(t, x.modify(sdk.ModifyVolumeInput{MultiAttachEnabled: aws.Bool(false)}), "VolumeInUse")
	x.ok(x.modify(sdk.ModifyVolumeInput{Size: aws.Int32(6), Iops: aws.Int32(200), MultiAttachEnabled: aws.Bool(true)}))
	for _, id := range []string{a, b} {
		if m := last(); m.ModificationState != types.VolumeModificationStateModifying {
			t.Errorf("%s has not seen the size: %+v", id, m)
		}
		r.Must(&fsm.SetVolumeResized{ID: fsm.VolumeID(x.id), Generation: x.seenBy(id).GuestGeneration(), Size: 6, Now: r.Now().UnixMilli()})
	}
	if m := last(); m.ModificationState != types.VolumeModificationStateCompleted {
		t.Errorf("%+v", m)
	}
}

func TestAMultiAttachVolumeLeavesALostOwnerWhenItsLeaseHasEnded(t *testing.T) {
	for _, stopped := range []bool{false, true} { // the owner may have no instance any more
		r, lost := newLossRig(t)
		x, a, b := r.sharedVolume("io2"), r.RunOn(0, "t3.nano"), r.RunOn(1, "t3.nano")
		x.ok(x.attach(a, "/dev/sdf"))
		x.ok(x.attach(b, "/dev/sdf"))
		ofA, ofB := x.seenBy(a).GuestGeneration(), x.seenBy(b).GuestGeneration()
		if stopped {
			r.Observe(a, fsm.InstanceStopped)
		}
		r.Kill(0)
		r.reconcile(lost)
		r.Pass(fsm.LeaseTime)
		r.reconcile(lost)
		if owner := x.seenBy(b).Owner; owner != "n-node1" {
			t.Fatalf("it is on %s, while its owner may still answer reads", owner)
		}
		r.Pass(fsm.LeaseTime / 8)
		r.reconcile(lost)
		if now := x.seenBy(b); now.Owner != "n-node2" || now.GuestGeneration() != ofB {
			t.Errorf("for the guest that goes on: %+v", now)
		}
		if !stopped && x.seenBy(a).GuestGeneration() == ofA {
			t.Error("the lost guest is not fenced")
		}
	}
}
