package service

import (
	"context"
	"errors"
	"io"

	"hive/fsm"
)

// ErrNoSpace means that data cannot be stored, because disks are full or nearly so.
var ErrNoSpace = errors.New("the cluster is low on disk space")

// Blobs is the blob layer. A command keeps a written blob as an fsm.KeyedBlob, or else it is collected as an orphan.
type Blobs interface {
	// Write returns ErrNoSpace if too few nodes have room.
	Write(ctx context.Context, key string, r io.Reader, size int64) (fsm.BlobRef, []fsm.Owed, error)
	Read(ctx context.Context, ref fsm.BlobRef, off, n int64) (io.ReadCloser, error)
}
