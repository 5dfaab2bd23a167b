package service

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"hive/fsm"
)

// ErrNoSpace means that data cannot be stored, because disks are full or nearly so.
var ErrNoSpace = errors.New("the cluster is low on disk space")

// Blobs is the blob layer. A command keeps a written blob as an fsm.KeyedBlob, or else it is collected as an orphan.
type Blobs interface {
	// Write returns ErrNoSpace if too few nodes have room.
	Write(ctx context.Context, key string, r io.Reader, size int64) (fsm.BlobRef, []fsm.Owed, error)
	Read(ctx context.Context, ref fsm.BlobRef, off, n int64) (io.ReadCloser, error)
	Delete(ctx context.Context, ref fsm.BlobRef) (done bool, err error)
	// Lost reports whether too few shards of a blob exist, although all of its nodes have answered.
	Lost(ctx context.Context, ref fsm.BlobRef) (bool, error)
}

// Charge returns fsm.ErrLimit, named fsm.QuotaS3Bytes, unless an account may store more bytes.
type Charge func(ctx context.Context, account fsm.AccountID, bytes int64) error

// DiscardBlobs deletes the blobs of a command that has certainly not been recorded. What it cannot reach becomes an orphan.
func DiscardBlobs(ctx context.Context, blobs Blobs, log *slog.Logger, cmd fsm.BlobKeeper) {
	for _, b := range cmd.NewBlobs() {
		if _, err := blobs.Delete(context.WithoutCancel(ctx), b.Ref); err != nil {
			log.DebugContext(ctx, "cannot delete the blob of a refused write", "blob", b.Ref.ID, "err", err)
		}
	}
}
