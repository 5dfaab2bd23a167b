package ec2

import (
	"context"
	"errors"
	"testing"

	ebssdk "github.com/aws/aws-sdk-go-v2/service/ebs"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/ebsdirect"
)

// storageRig is the rig with an engine, and service ebs behind a front door of its own.
type storageRig struct {
	*rig
	ctx context.Context
}

const storageZone = "us-test-1a"

func (r *storageRig) ok(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

func (r *storageRig) volume(size int32) string {
	r.T.Helper()
	out, err := r.Client.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: str(storageZone), Size: &size, VolumeType: types.VolumeTypeGp3})
	r.ok(err)
	return *out.VolumeId
}

// instance launches an instance of a new image in the zone, and lets its node say that it runs, or has stopped.
func (r *storageRig) instance(state string) string {
	r.T.Helper()
	snap := r.BuildSnapshot(map[int64]byte{0: 1})
	image, err := r.Client.RegisterImage(r.ctx, ec2test.RegisterInput(snap, "image of "+snap))
	r.ok(err)
	in := ec2test.LaunchInput(*image.ImageId, "t3.nano", 1, 1)
	in.Placement = &types.Placement{AvailabilityZone: str(storageZone)}
	out, err := r.Client.RunInstances(r.ctx, in)
	r.ok(err)
	id := *out.Instances[0].InstanceId
	r.Observe(id, fsm.InstanceRunning)
	r.View(func(v *fsm.View) {
		for _, x := range fsm.VolumesOf(v, fsm.InstanceID(id)) {
			defer r.Must(&fsm.SetVolumeAttached{ID: x.ID, Generation: x.Generation})
		}
	})
	if state == fsm.InstanceStopped {
		r.Observe(id, fsm.InstanceStopped)
	}
	return id
}

var errBroken = errors.New("its node is away")

func startOf(size int64) *ebssdk.StartSnapshotInput {
	return &ebssdk.StartSnapshotInput{VolumeSize: &size}
}

func newStorageRig(t testing.TB) *storageRig {
	t.Helper()
	r := &storageRig{rig: newRig(t), ctx: t.Context()}
	r.service.cfg.Storage = r.Storage
	r.ServeEBS(ebsdirect.New(r.service.Core, r.service, r.Storage))
	return r
}
