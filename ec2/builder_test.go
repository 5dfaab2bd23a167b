package ec2

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	ebssdk "github.com/aws/aws-sdk-go-v2/service/ebs"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestASnapshotThatNobodyWritesToIsGivenUp(t *testing.T) {
	r := newStorageRig(t)
	short, err := r.EBS.StartSnapshot(r.ctx, &ebssdk.StartSnapshotInput{VolumeSize: aws.Int64(1), Timeout: aws.Int32(10)})
	r.ok(err)
	usual, err := r.EBS.StartSnapshot(r.ctx, startOf(1))
	r.ok(err)
	seen := map[fsm.SnapshotID]builderProgress{}
	states := func() [2]string {
		t.Helper()
		r.ok(r.service.timeOutBuilders(r.ctx, seen))
		return [2]string{r.SnapshotRecord(*short.SnapshotId).State, r.SnapshotRecord(*usual.SnapshotId).State}
	}
	states()
	r.Pass(9 * time.Minute)
	builder := r.VolumeRecord(string(r.SnapshotRecord(*short.SnapshotId).Volume))
	r.Must(&fsm.CheckpointVolume{ID: builder.ID, Generation: builder.Generation, Map: fsm.VolumeMap{Seq: 1}}) // it was written to
	states()
	r.Pass(9 * time.Minute)
	if got := states(); got != [2]string{fsm.SnapshotPending, fsm.SnapshotPending} {
		t.Errorf("after 9 minutes without a write: %v", got)
	}
	r.Pass(time.Minute)
	if got := states(); got != [2]string{fsm.SnapshotError, fsm.SnapshotPending} {
		t.Errorf("after 10 minutes: %v", got)
	}
	if x := r.SnapshotRecord(*short.SnapshotId); x.Message == "" || r.VolumeRecord(string(builder.ID)).ID != "" {
		t.Errorf("%+v, or its builder is left", x)
	}
	r.Pass(time.Hour)
	if got := states(); got[1] != fsm.SnapshotError {
		t.Errorf("after an hour: %v", got)
	}
	ec2test.WantCode(t, r.PutBlock(*short.SnapshotId, 0, make([]byte, ec2test.BlockSize)), "ValidationException")
}
