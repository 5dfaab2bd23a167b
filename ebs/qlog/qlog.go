// Package qlog is the quorum log under EBS volumes. Each volume has one log. One owner at a time writes it, and a few
// nodes keep copies.
//
// A record counts as synced when a majority of the copies has it durable. A new owner that reaches a majority sees
// every such record and fences all older owners. The package never knows what a record means to a volume and never
// chooses the owner. It never removes a record before its owner has called it checkpointed.
package qlog

import (
	"cmp"
	"errors"

	"hive/fsm"
)

// Kind is the kind of change that a record makes to its volume. Only Write has data. The log uses 0 for its own
// records.
type Kind uint8

// The kinds of a volume's records.
const (
	Write Kind = 1
	Zero  Kind = 2
	Trim  Kind = 3

	// opened is the first record of every owner. It gives the end of the log the owner's own term. So a later owner
	// cannot prefer records of an older owner that were never synced (Raft, section 5.4.2).
	opened Kind = 0
)

// MaxData is the maximum length of a record's data, in bytes.
const MaxData = 32 << 20

// Record is one change of a volume, as passed to replay. Data is valid until replay returns.
type Record struct {
	Seq, Generation uint64
	Kind            Kind
	Offset, Length  int64 // range in the volume, bytes
	Data            []byte
	At              Position // position of Data for ReadAt
}

// Position is the position of a record in the owner's own copy. It is valid for the Log that returned it, until the
// record is cut.
type Position struct {
	Seq     uint64
	Segment uint32
	Offset  uint32 // offset of the record in its segment file
	Length  uint32 // length of its data
}

// These are the errors that a caller can act on.
var (
	// ErrFenced means that a newer owner has taken over. This owner can never append or sync again.
	ErrFenced = errors.New("the volume's log has a newer owner")
	// ErrNoQuorum means that no majority of the log's copies answered. The error names those that did not.
	ErrNoQuorum = errors.New("the volume's log has no quorum")
	// ErrCorrupt means that a record which may have been synced is damaged or missing on every reachable copy. The
	// error names volume, node and sequence number.
	ErrCorrupt = errors.New("the volume's log is corrupt")
	// ErrCut means that the record was checkpointed and removed.
	ErrCut = errors.New("the record has been truncated from the log")
	// ErrClosed means that the Log or the Store has been closed.
	ErrClosed = errors.New("the log is closed")
	// ErrFailed means that this node's disk failed to write or sync the log. The content of the copy is unknown until a
	// restart reads it.
	ErrFailed = errors.New("this node's log replica has failed")

	errHole = errors.New("the record is corrupt on this log replica")
	errWire = errors.New("malformed frame")
)

// term identifies one opening of a log: the attachment's generation, and a number that grows with each opening under
// that generation. A term and a sequence number identify one record for ever.
type term struct{ gen, inc uint64 }

func (t term) compare(o term) int {
	return cmp.Or(cmp.Compare(t.gen, o.gen), cmp.Compare(t.inc, o.inc))
}

// validVolume reports whether an id can be the name of a directory.
func validVolume(v fsm.VolumeID) bool {
	if len(v) < 5 || len(v) > 40 || v[:4] != "vol-" {
		return false
	}
	for _, c := range []byte(v[4:]) {
		if (c < '0' || c > '9') && (c < 'a' || c > 'z') {
			return false
		}
	}
	return true
}

// majority returns how many of n copies form a majority.
func majority(n int) int { return n/2 + 1 }
