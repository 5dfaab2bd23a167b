package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ebs/types"
	"golang.org/x/sync/errgroup"

	"hive/vm/image"
)

const (
	blockSize     = image.BlockSize
	longestWait   = 4320 // minutes that a snapshot waits while other disks are uploaded
	uploadsAtOnce = 8
)

// completeWithin is the time limit for the node to move the uploaded data from its log into chunks.
const completeWithin = 15 * time.Minute

// upload makes a snapshot of each disk, and returns the number of bytes sent. After an error, the caller abandons the
// snapshots.
func (i imageClient) upload(
	ctx context.Context, out output, m *image.Machine, name string,
) (snapshots []string, sent int64, err error) {
	for _, d := range m.Disks {
		started, err := i.ebs.StartSnapshot(ctx, &ebs.StartSnapshotInput{
			VolumeSize: new(d.GiB()), Description: new(fmt.Sprintf("Imported from %.100s as %.128s", d.Name, name)),
			Timeout: aws.Int32(longestWait),
		})
		if err != nil {
			return snapshots, 0, err
		}
		snapshots = append(snapshots, aws.ToString(started.SnapshotId))
	}
	bar, counts := out.progress(100), make([]int32, len(snapshots))
	defer bar.close()
	uploads, running := errgroup.WithContext(ctx)
	uploads.SetLimit(uploadsAtOnce)
	err = m.Blocks(running, func(b image.Block) error {
		counts[b.Disk]++
		uploads.Go(func() error { return i.uploadBlock(running, snapshots[b.Disk], b.Index, b.Data) })
		return running.Err()
	}, func(disk string, done, total int64) { showPercent(bar, "uploading "+disk, done, total) })
	err = cmp.Or(uploads.Wait(), err)
	for n := 0; n < len(snapshots) && err == nil; n++ {
		sent += int64(counts[n]) * blockSize
		in := &ebs.CompleteSnapshotInput{SnapshotId: &snapshots[n], ChangedBlocksCount: &counts[n]}
		_, err = i.ebs.CompleteSnapshot(ctx, in, func(o *ebs.Options) { o.HTTPClient = i.HTTP(completeWithin) })
	}
	return snapshots, sent, err
}

func (i imageClient) uploadBlock(ctx context.Context, snapshot string, index int64, block []byte) error {
	sum := sha256.Sum256(block)
	_, err := i.ebs.PutSnapshotBlock(ctx, &ebs.PutSnapshotBlockInput{
		SnapshotId: &snapshot, BlockIndex: new(int32(index)),
		BlockData: bytes.NewReader(block), DataLength: aws.Int32(blockSize),
		Checksum:          new(base64.StdEncoding.EncodeToString(sum[:])),
		ChecksumAlgorithm: types.ChecksumAlgorithmChecksumAlgorithmSha256,
	})
	return err
}

func isZero(b []byte) bool {
	for _, x := range b {
		if x != 0 {
			return false
		}
	}
	return true
}
