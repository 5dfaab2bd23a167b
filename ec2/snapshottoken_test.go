package ec2

import (
	"errors"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestATokenMakesASnapshotOnceAlsoAfterOneThatFailed(t *testing.T) {
	r := newStorageRig(t)
	id, instance := r.volume(1), r.instance(fsm.InstanceRunning)
	_, err := r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{VolumeId: &id, InstanceId: &instance, Device: str("/dev/sdf")})
	r.ok(err)
	take := func(token string) (string, error) {
		out, err := r.service.CreateSnapshotFor(r.ctx, ec2test.Alice, &sdk.CreateSnapshotInput{VolumeId: &id}, []fsm.Tag{{Key: "aws:a", Value: "b"}}, token)
		if err != nil {
			return "", err
		}
		return *out.SnapshotId, nil
	}
	r.Storage.Broken = errors.New("its node is away")
	for range 2 {
		if id, err := take("a"); err == nil {
			t.Errorf("%s was made", id)
		}
	}
	r.Storage.Broken = nil
	first, err := take("a")
	r.ok(err)
	again, err := take("a")
	r.ok(err)
	other, err := take("b")
	r.ok(err)
	if first != again || first == other {
		t.Errorf("%s, %s and with another token %s", first, again, other)
	}
	list, err := r.Client.DescribeSnapshots(r.ctx, &sdk.DescribeSnapshotsInput{Filters: []types.Filter{{Name: str("volume-id"), Values: []string{id}}}})
	r.ok(err)
	if len(list.Snapshots) != 2 || len(list.Snapshots[0].Tags) != 1 || *list.Snapshots[0].Tags[0].Key != "aws:a" {
		t.Errorf("%+v", list.Snapshots)
	}
}
