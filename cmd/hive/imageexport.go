package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ebs/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"hive/vm/image"
)

const (
	downloadsAtOnce = 8
	blocksListed    = 5000 // blocks of one answer
)

// exportFormats are the formats of `hive image export`, by the ends of files' names.
var exportFormats = map[string]string{".vmdk": "vmdk", ".vhd": "vhd", ".qcow2": "qcow2", ".raw": "raw", ".img": "raw"}

type exportOptions struct {
	imageTarget
	format, scratch string
}

func imageExportCommand() *cli.Command {
	var o exportOptions
	return &cli.Command{
		Name: "export", Usage: "export the root disk of an image to a file", ArgsUsage: "IMAGE FILE",
		Description: `The extension of FILE selects the format: .vmdk for VMware and VirtualBox, .vhd for Hyper-V and
Xen, .qcow2 for QEMU, .raw or .img. Formats other than raw require qemu-img and free space in
--scratch. Zero blocks are skipped. To export to a bucket, use aws ec2 export-image.
` + imageTargetHelp + `
Examples:
  hive image export ami-0123456789abcdef0 debian.vmdk
  hive image export ami-0123456789abcdef0 disk --format vhd --output json`,
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "format", Usage: "disk `FORMAT`: vmdk, vhd, qcow2 or raw (default: from the file extension)",
				Destination: &o.format},
			&cli.StringFlag{Name: "scratch", Usage: "temporary `DIR` for the conversion (default: the directory of FILE)",
				Destination: &o.scratch},
		}, o.imageTarget.flags()...),
		Action: func(c *cli.Context) error { return runImageExport(c, o) },
	}
}

// exportedImage is the answer of `hive image export`.
type exportedImage struct {
	ID       string `json:"image_id"`
	Snapshot string `json:"snapshot_id"`
	File     string `json:"file"`
	Format   string `json:"format"`
	Size     int    `json:"size_gib"`
	Received int64  `json:"received_bytes"`
}

func runImageExport(c *cli.Context, o exportOptions) error {
	if err := arguments(c, 2, 2); err != nil {
		return err
	}
	id, file := c.Args().Get(0), c.Args().Get(1)
	if o.format == "" {
		o.format = exportFormats[strings.ToLower(filepath.Ext(file))]
	}
	switch o.format {
	case "vmdk", "vhd", "qcow2", "raw":
	case "":
		return usagef("cannot infer the format of %s: use the extension .vmdk, .vhd, .qcow2 or .raw, or specify --format",
			file)
	default:
		return usagef("invalid --format %q: expected vmdk, vhd, qcow2 or raw", o.format)
	}
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, fmt.Errorf("%s already exists: remove it, or specify another file name", file))
	}
	if o.scratch == "" || o.format == image.Raw { // a raw disk is written where it stays
		o.scratch = filepath.Dir(file)
	}
	client, err := o.client(c)
	if err != nil {
		return err
	}
	have, err := client.images(c.Context, ec2.DescribeImagesInput{ImageIds: []string{id}})
	if err != nil {
		return err
	}
	if len(have) != 1 || have[0].Snapshot == "" {
		return fmt.Errorf("image %s has no exportable root disk", id)
	}
	out := outputOf(c)
	if more := have[0].devices - 1; more > 0 {
		out.say("only the root disk is exported; additional disks skipped: %d", more)
	}
	done := exportedImage{ID: id, Snapshot: have[0].Snapshot, File: file, Format: o.format, Size: have[0].Size}
	if err := client.export(c.Context, out, &done, o.scratch); err != nil {
		return err
	}
	return out.answer(done, func(w io.Writer) { fmt.Fprintln(w, done.File) })
}

// export writes the file. It appears only when it is complete, and nothing else is left.
func (i imageClient) export(ctx context.Context, out output, x *exportedImage, scratch string) (err error) {
	dir, err := os.MkdirTemp(scratch, "hive-export-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	raw := filepath.Join(dir, "disk.raw")
	f, err := os.Create(raw)
	if err != nil {
		return err
	}
	if err = f.Truncate(int64(x.Size) << 30); err == nil {
		x.Received, err = i.download(ctx, out, x.Snapshot, f)
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if x.Format == image.Raw {
		return os.Rename(raw, x.File)
	}
	bar := out.progress(100)
	defer bar.close()
	return new(image.Tool).FromRaw(ctx, raw, x.Format, x.File, func(done, total int64) { showPercent(bar, "converting "+filepath.Base(x.File), done, total) })
}

// download reads the blocks of a snapshot into a file of the disk's size. It returns the number of bytes received.
func (i imageClient) download(ctx context.Context, out output, snapshot string, f *os.File) (int64, error) {
	blocks, err := i.writtenBlocks(ctx, snapshot)
	if err != nil {
		return 0, err
	}
	bar := out.progress(100)
	defer bar.close()
	var mu sync.Mutex // guards seen and bar
	var seen int64
	group, inner := errgroup.WithContext(ctx)
	group.SetLimit(downloadsAtOnce)
	for _, b := range blocks {
		if inner.Err() != nil {
			break
		}
		group.Go(func() error {
			if err := i.downloadBlock(inner, snapshot, b, f); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			seen++
			showPercent(bar, "reading "+snapshot, seen, int64(len(blocks)))
			return nil
		})
	}
	return int64(len(blocks)) * blockSize, group.Wait()
}

func (i imageClient) writtenBlocks(ctx context.Context, snapshot string) (all []types.Block, err error) {
	in := &ebs.ListSnapshotBlocksInput{SnapshotId: &snapshot, MaxResults: aws.Int32(blocksListed)}
	for pages := ebs.NewListSnapshotBlocksPaginator(i.ebs, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		if size := aws.ToInt32(page.BlockSize); size != blockSize {
			return nil, fmt.Errorf("snapshot %s has a block size of %d bytes, expected %d", snapshot, size, blockSize)
		}
		all = append(all, page.Blocks...)
	}
	return all, nil
}

func (i imageClient) downloadBlock(ctx context.Context, snapshot string, b types.Block, f *os.File) error {
	block, err := i.ebs.GetSnapshotBlock(ctx,
		&ebs.GetSnapshotBlockInput{SnapshotId: &snapshot, BlockIndex: b.BlockIndex, BlockToken: b.BlockToken})
	if err != nil {
		return err
	}
	data, err := io.ReadAll(block.BlockData)
	if err := errors.Join(err, block.BlockData.Close()); err != nil {
		return err
	}
	if len(data) != blockSize {
		return fmt.Errorf("block %d of %s has %d bytes, expected %d", *b.BlockIndex, snapshot, len(data), blockSize)
	}
	if isZero(data) {
		return nil
	}
	_, err = f.WriteAt(data, int64(*b.BlockIndex)*blockSize)
	return err
}
