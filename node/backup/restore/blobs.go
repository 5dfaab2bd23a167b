package restore

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"sync"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/vfs"
	"hive/node/admin"
	"hive/node/backup/archive"
)

const (
	parallel      = 8 // blobs at once
	maxSpoolBytes = 16 << 30
	maxSpooled    = 500_000
)

// blobs reads the data of a backup. What it has verified waits in a spool file, as far as that has room. The rest is
// read a second time.
type blobs struct {
	from  *archive.Opened
	spool *os.File
	limit int64

	mu      sync.Mutex // guards the fields below
	end     int64
	offsets map[fsm.BlobID]int64
	damaged map[fsm.BlobID]bool
}

func newBlobs(from *source) (*blobs, error) {
	space, err := vfs.OS{}.Space(from.dir)
	if err != nil {
		return nil, err
	}
	spool, err := archive.TempFile(from.dir)
	return &blobs{
		from: from.Opened, spool: spool, offsets: map[fsm.BlobID]int64{}, damaged: map[fsm.BlobID]bool{},
		limit: min(maxSpoolBytes, (space.Free-vfs.Reserve(space))/(2*maxRunning)), // the restored data needs space too
	}, err
}

// verify returns archive.ErrDamaged for a blob that cannot be restored.
func (b *blobs) verify(ctx context.Context, ref fsm.BlobRef) error {
	var keep io.WriterAt
	b.mu.Lock()
	_, known := b.offsets[ref.ID]
	offset := b.end
	if !known && ref.Size <= b.limit-offset && len(b.offsets) < maxSpooled {
		keep, b.end = io.NewOffsetWriter(b.spool, offset), offset+ref.Size
	}
	b.mu.Unlock()
	if known || ref.Size == 0 {
		return nil
	}
	bad, err := b.from.CheckBlob(ctx, ref, keep)
	b.mu.Lock()
	defer b.mu.Unlock()
	if bad != "" {
		b.damaged[ref.ID] = true
		return fmt.Errorf("%w: blob %v: %s", archive.ErrDamaged, ref.ID, bad)
	}
	if err == nil && keep != nil {
		b.offsets[ref.ID] = offset
	}
	return err
}

func (b *blobs) isDamaged(ref fsm.BlobRef) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.damaged[ref.ID]
}

// open implements s3.BlobSource.
func (b *blobs) open(ctx context.Context, ref fsm.BlobRef, use func(io.Reader) error) error {
	b.mu.Lock()
	offset, spooled := b.offsets[ref.ID]
	b.mu.Unlock()
	if spooled || ref.Size == 0 {
		return use(io.NewSectionReader(b.spool, offset, ref.Size))
	}
	return b.from.Blob(ctx, ref.ID, func(_ [32]byte, content io.Reader) error { return use(content) })
}

func (b *blobs) readAll(ctx context.Context, ref fsm.BlobRef) ([]byte, error) {
	data := make([]byte, ref.Size)
	return data, b.open(ctx, ref, func(r io.Reader) error { _, err := io.ReadFull(r, data); return err })
}

// verify checks a blob, and counts it as progress.
func (j *job) verify(ctx context.Context, ref fsm.BlobRef) error {
	if err := j.blobs.verify(ctx, ref); err != nil {
		return err
	}
	j.update(func(s *admin.RestoreJob) { s.Verified += ref.Size })
	return nil
}

// inParallel handles the items that walk visits, and stops it at the first error.
func inParallel[T any](
	ctx context.Context, walk func(visit func(T) error) error, handle func(context.Context, T) error,
) error {
	workers, ctx := supervise.WithContext(ctx)
	workers.SetLimit(parallel)
	err := walk(func(item T) error {
		workers.Go(func() error { return handle(ctx, item) })
		return ctx.Err()
	})
	return cmp.Or(workers.Wait(), err)
}
