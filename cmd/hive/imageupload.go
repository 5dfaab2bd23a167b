package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ebs/types"
	"golang.org/x/sync/errgroup"

	"hive/vm/image"
)

const (
	blockSize     = 512 << 10 // of the EBS direct APIs
	uploadsAtOnce = 8
)

// completeWithin is the time limit for the node to move the uploaded data from its log into chunks.
const completeWithin = 15 * time.Minute

// blockRun is a range of blocks, [from, to), that may contain data other than zeroes.
type blockRun struct{ from, to int64 }

// blockRuns returns the blocks for which the disk's file has data, and the number of all blocks.
func blockRuns(d *disk) (runs []blockRun, blocks int64, err error) {
	for e, err := range image.Extents(d.file) {
		if err != nil {
			return nil, 0, err
		}
		r := blockRun{e.Offset / blockSize, (e.Offset + e.Length + blockSize - 1) / blockSize}
		if n := len(runs); n > 0 && r.from < runs[n-1].to {
			r.from = runs[n-1].to
		}
		if r.from < r.to {
			runs, blocks = append(runs, r), blocks+r.to-r.from
		}
	}
	return runs, blocks, nil
}

// upload writes the disk's blocks to a snapshot and completes it. It returns the number of bytes sent.
func (i imageClient) upload(ctx context.Context, out output, d *disk, snapshot string) (int64, error) {
	runs, total, err := blockRuns(d)
	if err != nil {
		return 0, err
	}
	bar := out.progress(100)
	defer bar.close()
	var mu sync.Mutex // guards seen, sent and bar
	var seen, sent int64
	group, ctx2 := errgroup.WithContext(ctx)
	indexes := make(chan int64)
	group.Go(func() error {
		defer close(indexes)
		return eachBlock(ctx2, runs, indexes)
	})
	for range uploadsAtOnce {
		group.Go(func() error {
			block := make([]byte, blockSize)
			for index := range indexes {
				put, err := i.uploadBlock(ctx2, d, snapshot, index, block)
				if err != nil {
					return err
				}
				mu.Lock()
				if seen++; put {
					sent++
				}
				showPercent(bar, "uploading "+d.name, seen, total)
				mu.Unlock()
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}
	in := &ebs.CompleteSnapshotInput{SnapshotId: &snapshot, ChangedBlocksCount: new(int32(sent))}
	_, err = i.ebs.CompleteSnapshot(ctx, in, func(o *ebs.Options) { o.HTTPClient = i.HTTP(completeWithin) })
	return sent * blockSize, err
}

func eachBlock(ctx context.Context, runs []blockRun, indexes chan<- int64) error {
	for _, r := range runs {
		for index := r.from; index < r.to; index++ {
			select {
			case indexes <- index:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// uploadBlock uploads a block unless it is all zeroes. It uses block as its buffer.
func (i imageClient) uploadBlock(ctx context.Context, d *disk, snapshot string, index int64, block []byte) (put bool, err error) {
	n, err := d.file.ReadAt(block, index*blockSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	clear(block[n:])
	if isZero(block) {
		return false, nil
	}
	sum := sha256.Sum256(block)
	_, err = i.ebs.PutSnapshotBlock(ctx, &ebs.PutSnapshotBlockInput{
		SnapshotId: &snapshot, BlockIndex: new(int32(index)),
		BlockData: bytes.NewReader(block), DataLength: aws.Int32(blockSize),
		Checksum:          new(base64.StdEncoding.EncodeToString(sum[:])),
		ChecksumAlgorithm: types.ChecksumAlgorithmChecksumAlgorithmSha256,
	})
	return true, err
}

func isZero(b []byte) bool {
	for _, x := range b {
		if x != 0 {
			return false
		}
	}
	return true
}
