package ebsdirect

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	ebssdk "github.com/aws/aws-sdk-go-v2/service/ebs"
	ebstypes "github.com/aws/aws-sdk-go-v2/service/ebs/types"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/fsm"
)

var errBroken = errors.New("its node is unreachable")

type rig struct {
	*ec2test.Rig
}

func newRig(t testing.TB) *rig {
	r := &rig{Rig: ec2test.New(t)}
	env := r.Env()
	compute := ec2.New(ec2.Config{
		Region: env.Region, Control: env.Control, Clock: env.Clock, Rand: env.Rand, Log: env.Log,
		Node: "n-node1", Nodes: r.Gossip, Replicas: 3, Storage: r.Storage,
	})
	r.Serve(compute)
	r.ServeEBS(New(compute.Core, compute, r.Storage))
	return r
}

func startOf(size int64) *ebssdk.StartSnapshotInput {
	return &ebssdk.StartSnapshotInput{VolumeSize: &size}
}

func TestASnapshotIsWrittenAndReadByBlock(t *testing.T) {
	r := newRig(t)
	in := startOf(2)
	in.Description, in.ClientToken = aws.String("by block"), aws.String("once")
	in.Tags = []ebstypes.Tag{{Key: aws.String("a"), Value: aws.String("b")}}
	start, err := r.EBS.StartSnapshot(r.T.Context(), in)
	r.NoError(err)
	again, err := r.EBS.StartSnapshot(r.T.Context(), in)
	r.NoError(err)
	id := *start.SnapshotId
	if *again.SnapshotId != id || start.Status != ebstypes.StatusPending || *start.BlockSize != BlockSize || *start.VolumeSize != 2 || *start.OwnerId != ec2test.AliceID {
		t.Errorf("%+v, then %+v", start, again)
	}
	in.VolumeSize = aws.Int64(3)
	_, err = r.EBS.StartSnapshot(r.T.Context(), in)
	ec2test.WantCode(t, err, "ConflictException")
	for _, i := range []int64{4095, 0, 7} {
		r.NoError(r.PutBlock(id, i, bytes.Repeat([]byte{byte(i) + 1}, BlockSize)))
	}
	x := r.VolumeRecord(string(r.SnapshotRecord(id).Volume))
	if x.Builder == "" || x.Owner != "n-node1" || x.Replicas[0] != "n-node1" {
		t.Errorf("the builder is %+v", x)
	}
	volumes, err := r.Client.DescribeVolumes(r.T.Context(), &sdk.DescribeVolumesInput{})
	if err != nil || len(volumes.Volumes) != 0 {
		t.Errorf("the builder is told of: %v, %v", volumes, err)
	}
	_, err = r.Client.DescribeVolumes(r.T.Context(), &sdk.DescribeVolumesInput{VolumeIds: []string{string(x.ID)}})
	ec2test.WantCode(t, err, "InvalidVolume.NotFound")
	complete := &ebssdk.CompleteSnapshotInput{SnapshotId: &id, ChangedBlocksCount: aws.Int32(3)}
	for range 2 { // asked again it is completed still
		done, err := r.EBS.CompleteSnapshot(r.T.Context(), complete)
		if err != nil || done.Status != ebstypes.StatusCompleted {
			t.Fatalf("%+v, %v", done, err)
		}
	}
	list, err := r.EBS.ListSnapshotBlocks(r.T.Context(), &ebssdk.ListSnapshotBlocksInput{SnapshotId: &id})
	r.NoError(err)
	if len(list.Blocks) != 3 || *list.BlockSize != BlockSize || *list.VolumeSize != 2 || list.NextToken != nil || list.ExpiryTime == nil {
		t.Fatalf("%+v", list)
	}
	for n, i := range []int32{0, 7, 4095} {
		b := list.Blocks[n]
		if got := r.get(b, id); *b.BlockIndex != i || !bytes.Equal(got, bytes.Repeat([]byte{byte(i) + 1}, BlockSize)) {
			t.Errorf("block %d is %d", i, *b.BlockIndex)
		}
	}
	told, err := r.Client.DescribeSnapshots(r.T.Context(), &sdk.DescribeSnapshotsInput{SnapshotIds: []string{id}})
	r.NoError(err)
	if s := told.Snapshots[0]; *s.VolumeId != "vol-ffffffff" || *s.VolumeSize != 2 || *s.Description != "by block" || len(s.Tags) != 1 {
		t.Errorf("%+v", s)
	}
}

func TestBlocksAreListedInPages(t *testing.T) {
	r := newRig(t)
	start, err := r.EBS.StartSnapshot(r.T.Context(), startOf(1))
	r.NoError(err)
	id := *start.SnapshotId
	for i := range int64(250) {
		r.NoError(r.Storage.WriteBuilder(r.T.Context(), fsm.SnapshotID(id), []byte{1}, 2*i*BlockSize))
	}
	r.NoError(r.Storage.FinishBuilder(r.T.Context(), fsm.SnapshotID(id)))
	var got []int32
	pages := ebssdk.NewListSnapshotBlocksPaginator(r.EBS, &ebssdk.ListSnapshotBlocksInput{SnapshotId: &id, MaxResults: aws.Int32(100), StartingBlockIndex: aws.Int32(10)})
	count := 0
	for ; pages.HasMorePages(); count++ {
		page, err := pages.NextPage(r.T.Context())
		r.NoError(err)
		for _, b := range page.Blocks {
			got = append(got, *b.BlockIndex)
		}
	}
	if len(got) != 245 || got[0] != 10 || got[244] != 498 || count != 3 {
		t.Errorf("%d blocks in %d pages: %v", len(got), count, got)
	}
}

func TestASnapshotOnAParentSharesItsContent(t *testing.T) {
	r := newRig(t)
	parent := r.BuildSnapshot(map[int64]byte{0: 1})
	in := startOf(2)
	in.ParentSnapshotId = &parent
	start, err := r.EBS.StartSnapshot(r.T.Context(), in)
	r.NoError(err)
	x := r.VolumeRecord(string(r.SnapshotRecord(*start.SnapshotId).Volume))
	if x.Lineage != r.SnapshotRecord(parent).Lineage || string(x.Snapshot) != parent || x.Size != 2 || *start.ParentSnapshotId != parent {
		t.Errorf("%+v", x)
	}
	_, err = r.BobEBS.StartSnapshot(r.T.Context(), in)
	ec2test.WantCode(t, err, "ResourceNotFoundException")
}

func TestAWrongBlockIsRefusedInAWSsWords(t *testing.T) {
	r := newRig(t)
	start, err := r.EBS.StartSnapshot(r.T.Context(), startOf(1))
	r.NoError(err)
	id, done := *start.SnapshotId, r.BuildSnapshot(map[int64]byte{0: 1})
	whole := make([]byte, BlockSize)
	reason := func(err error, want ebstypes.ValidationExceptionReason) {
		t.Helper()
		var refused *ebstypes.ValidationException
		if !errors.As(err, &refused) || refused.Reason != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	reason(r.PutBlock(id, blocksPerGiB, whole), ebstypes.ValidationExceptionReasonInvalidBlock)
	reason(r.PutBlock(id, -1, whole), ebstypes.ValidationExceptionReasonInvalidBlock)
	reason(r.PutBlock(id, 0, whole[:1000]), ebstypes.ValidationExceptionReasonInvalidBlock)
	reason(r.PutBlock(done, 0, whole), ebstypes.ValidationExceptionReasonInvalidSnapshotId)
	reason(r.PutBlock("snap-x", 0, whole), ebstypes.ValidationExceptionReasonInvalidSnapshotId)
	ec2test.WantCode(t, r.PutBlock("snap-00000000000000000", 0, whole), "ResourceNotFoundException")
	_, err = r.EBS.PutSnapshotBlock(r.T.Context(), &ebssdk.PutSnapshotBlockInput{
		SnapshotId: &id, BlockIndex: aws.Int32(0), BlockData: bytes.NewReader(whole), DataLength: aws.Int32(BlockSize), Checksum: aws.String("AAAA"), ChecksumAlgorithm: "SHA256",
	})
	reason(err, ebstypes.ValidationExceptionReasonInvalidBlock)
	_, err = r.EBS.GetSnapshotBlock(r.T.Context(), &ebssdk.GetSnapshotBlockInput{SnapshotId: &done, BlockIndex: aws.Int32(0), BlockToken: aws.String("AAAA")})
	reason(err, ebstypes.ValidationExceptionReasonInvalidBlockToken)
	_, err = r.EBS.GetSnapshotBlock(r.T.Context(), &ebssdk.GetSnapshotBlockInput{SnapshotId: &id, BlockIndex: aws.Int32(0), BlockToken: aws.String("AAAA")})
	reason(err, ebstypes.ValidationExceptionReasonInvalidSnapshotId)
	_, err = r.EBS.ListSnapshotBlocks(r.T.Context(), &ebssdk.ListSnapshotBlocksInput{SnapshotId: &done, MaxResults: aws.Int32(99)})
	reason(err, ebstypes.ValidationExceptionReasonInvalidParameterValue)
	_, err = r.EBS.ListSnapshotBlocks(r.T.Context(), &ebssdk.ListSnapshotBlocksInput{SnapshotId: &done, NextToken: aws.String("AAAA")})
	reason(err, ebstypes.ValidationExceptionReasonInvalidPageToken)
	_, err = r.EBS.CompleteSnapshot(r.T.Context(), &ebssdk.CompleteSnapshotInput{SnapshotId: &id, ChangedBlocksCount: aws.Int32(0), Checksum: aws.String("AAAA")})
	reason(err, ebstypes.ValidationExceptionReasonInvalidParameterValue)
	for _, size := range []int64{0, -1, 65537} {
		_, err = r.EBS.StartSnapshot(r.T.Context(), startOf(size))
		reason(err, ebstypes.ValidationExceptionReasonInvalidVolumeSize)
	}
	encrypted := startOf(1)
	encrypted.Encrypted, encrypted.KmsKeyArn = aws.Bool(true), aws.String("arn:aws:kms:us-test-1:111111111111:key/another")
	_, err = r.EBS.StartSnapshot(r.T.Context(), encrypted)
	reason(err, ebstypes.ValidationExceptionReasonInvalidCustomerKey)
	tagged := startOf(1)
	tagged.Tags = []ebstypes.Tag{{Key: aws.String("aws:x")}}
	_, err = r.EBS.StartSnapshot(r.T.Context(), tagged)
	reason(err, ebstypes.ValidationExceptionReasonInvalidTag)
	_, err = r.BobEBS.ListSnapshotBlocks(r.T.Context(), &ebssdk.ListSnapshotBlocksInput{SnapshotId: &done})
	ec2test.WantCode(t, err, "ResourceNotFoundException")
	volume, err := r.Client.CreateVolume(r.T.Context(), &sdk.CreateVolumeInput{AvailabilityZone: &r.Nodes[0].Zone, Size: aws.Int32(1)})
	r.NoError(err)
	snap, err := r.Client.CreateSnapshot(r.T.Context(), &sdk.CreateSnapshotInput{VolumeId: volume.VolumeId})
	r.NoError(err)
	reason(r.PutBlock(*snap.SnapshotId, 0, whole), ebstypes.ValidationExceptionReasonInvalidSnapshotId)
	r.Storage.Broken = errBroken
	ec2test.WantCode(t, r.PutBlock(id, 0, whole), "InternalServerException")
	_, err = r.Client.DeleteSnapshot(r.T.Context(), &sdk.DeleteSnapshotInput{SnapshotId: &id})
	r.NoError(err)
	ec2test.WantCode(t, r.PutBlock(id, 0, whole), "ResourceNotFoundException")
}

func TestChangedBlocksAreThoseWhoseContentDiffers(t *testing.T) {
	r := newRig(t)
	first := r.BuildSnapshot(map[int64]byte{0: 1, 1: 1, 5: 1})
	in := startOf(1)
	in.ParentSnapshotId = &first
	start, err := r.EBS.StartSnapshot(r.T.Context(), in)
	r.NoError(err)
	second := *start.SnapshotId
	for i, b := range map[int64]byte{0: 1, 1: 2, 9: 3} { // 5 is not there: the engine of the test shares nothing
		r.NoError(r.PutBlock(second, i, bytes.Repeat([]byte{b}, BlockSize)))
	}
	r.NoError(r.Storage.FinishBuilder(r.T.Context(), fsm.SnapshotID(second)))
	changed := func(first *string, from int32) (got []int32, out *ebssdk.ListChangedBlocksOutput) {
		t.Helper()
		out, err := r.EBS.ListChangedBlocks(r.T.Context(), &ebssdk.ListChangedBlocksInput{FirstSnapshotId: first, SecondSnapshotId: &second, StartingBlockIndex: &from})
		r.NoError(err)
		for _, b := range out.ChangedBlocks {
			got = append(got, *b.BlockIndex)
		}
		return got, out
	}
	got, out := changed(&first, 0)
	if !slices.Equal(got, []int32{1, 5, 9}) {
		t.Fatalf("%v", got)
	}
	one, five, nine := out.ChangedBlocks[0], out.ChangedBlocks[1], out.ChangedBlocks[2]
	if one.FirstBlockToken == nil || one.SecondBlockToken == nil || five.SecondBlockToken != nil || nine.FirstBlockToken != nil {
		t.Errorf("%+v", out.ChangedBlocks)
	}
	r.get(ebstypes.Block{BlockIndex: nine.BlockIndex, BlockToken: nine.SecondBlockToken}, second)
	if got, _ := changed(&first, 2); !slices.Equal(got, []int32{5, 9}) {
		t.Errorf("from 2 on: %v", got)
	}
	if got, _ := changed(nil, 0); !slices.Equal(got, []int32{0, 1, 9}) {
		t.Errorf("without a first: %v", got)
	}
	other := r.BuildSnapshot(map[int64]byte{0: 1})
	_, err = r.EBS.ListChangedBlocks(r.T.Context(), &ebssdk.ListChangedBlocksInput{FirstSnapshotId: &other, SecondSnapshotId: &second})
	var refused *ebstypes.ValidationException
	if !errors.As(err, &refused) || refused.Reason != ebstypes.ValidationExceptionReasonUnrelatedSnapshots {
		t.Errorf("%v", err)
	}
}

func TestChangedBlocksComeInPagesOfBoundedWork(t *testing.T) {
	r := newRig(t)
	first := r.BuildSnapshot(map[int64]byte{0: 1})
	in := startOf(1)
	in.ParentSnapshotId = &first
	start, err := r.EBS.StartSnapshot(r.T.Context(), in)
	r.NoError(err)
	second := *start.SnapshotId
	for i := range int64(600) {
		r.NoError(r.Storage.WriteBuilder(r.T.Context(), fsm.SnapshotID(second), []byte{1}, 3*i*BlockSize))
	}
	r.NoError(r.Storage.FinishBuilder(r.T.Context(), fsm.SnapshotID(second)))
	var got []int32
	pages := ebssdk.NewListChangedBlocksPaginator(r.EBS, &ebssdk.ListChangedBlocksInput{FirstSnapshotId: &first, SecondSnapshotId: &second})
	count := 0
	for ; pages.HasMorePages(); count++ {
		page, err := pages.NextPage(r.T.Context())
		r.NoError(err)
		for _, b := range page.ChangedBlocks {
			got = append(got, *b.BlockIndex)
		}
	}
	if len(got) != 600 || got[0] != 0 || got[599] != 3*599 || !slices.IsSorted(got) || count != 3 {
		t.Errorf("%d blocks in %d pages", len(got), count)
	}
}

func (r *rig) get(b ebstypes.Block, id string) []byte {
	r.T.Helper()
	got, err := r.EBS.GetSnapshotBlock(r.T.Context(), &ebssdk.GetSnapshotBlockInput{SnapshotId: &id, BlockIndex: b.BlockIndex, BlockToken: b.BlockToken})
	r.NoError(err)
	data, err := io.ReadAll(got.BlockData)
	r.NoError(err)
	return data
}
