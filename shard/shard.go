// Package shard is the blob layer under S3 and EBS. It encodes blobs into Reed-Solomon shards, places them on nodes and
// stores them in segment files. It also reads, moves, mends and deletes them.
//
// It knows neither buckets nor volumes. It never acknowledges a write before the shards are synced, either on all their
// own nodes or on enough others that the loss of one more node loses no data.
package shard

import (
	"errors"

	"hive/fsm"
	"hive/internal/vfs"
)

// ID identifies a blob, Ref is an index record's reference to it, and Owed is a shard that a node lacks.
type (
	ID   = fsm.BlobID
	Ref  = fsm.BlobRef
	Owed = fsm.Owed
)

// These are the causes of errors that a caller can act on.
var (
	// ErrDiskFull refuses a write before the disk is completely full. Reads and deletions go on.
	ErrDiskFull = errors.New("disk is full: delete objects or add capacity")
	// ErrUnavailable means that too few nodes can accept a write to make it as safe as promised, or that too few answer
	// a read. A later attempt may succeed.
	ErrUnavailable = errors.New("too few storage nodes are available")
	// ErrNotFound means that no node has a shard of the blob.
	ErrNotFound = errors.New("no such blob")
	// ErrLost means that every node answered but too few shards are left to read the blob.
	ErrLost = errors.New("too few shards of the blob remain")
	// ErrCorrupt means that stored bytes do not match their checksum.
	ErrCorrupt = errors.New("stored bytes do not match their checksum")
	// ErrFailed means that a write to the disk failed. The store accepts no writes until it is opened again.
	ErrFailed = errors.New("disk write failed: the shard store is read-only until restart")
	// ErrHangs means that the disk does not answer. The store tries it again by itself.
	ErrHangs = vfs.ErrHangs
	// ErrBusy refuses an upload before its body is read, because memory and disks are busy with others. A later attempt
	// may succeed.
	ErrBusy = errors.New("too many concurrent uploads")
	// ErrNoTable means that the cluster has no partition table yet.
	ErrNoTable = errors.New("no partition table: the cluster is not formed yet")
	// ErrClosed means that the store was closed.
	ErrClosed = errors.New("shard store is closed")
)
