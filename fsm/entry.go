package fsm

import (
	"time"

	"github.com/hashicorp/raft"
)

// Entry is a committed command of a Raft group's log, as a backup keeps it.
type Entry struct {
	Index uint64
	At    time.Time // when the leader appended it, by the leader's clock
	Data  []byte
}

// Replay applies entries that follow the state, with the same result as on the members that had them. It returns
// ErrUnknownKind for entries of a later version.
func (m *Machine) Replay(entries []Entry) error {
	logs := make([]*raft.Log, len(entries))
	for i, e := range entries {
		logs[i] = &raft.Log{Index: e.Index, Type: raft.LogCommand, Data: e.Data, AppendedAt: e.At}
	}
	if len(logs) > 0 {
		m.ApplyBatch(logs) // the answers are refusals, which were given then too
	}
	return m.Failure()
}

// NewBlobs returns the blobs to which an entry of an index group refers for the first time.
func NewBlobs(entry []byte) (out []BlobRef, err error) {
	cmd, err := DecodeCommand(Index, entry)
	if err != nil {
		return nil, err
	}
	add := func(ref *BlobRef) {
		if ref != nil && ref.Size > 0 {
			out = append(out, *ref)
		}
	}
	switch c := cmd.(type) {
	case *PutObject:
		add(c.Object.Blob)
	case *PutPart:
		add(c.Part.Blob)
	case *ReplaceBlobs:
		for i := range c.Blobs {
			add(&c.Blobs[i].New)
		}
	case BlobKeeper:
		for _, b := range c.NewBlobs() {
			add(&b.Ref)
		}
	case *RecordChunks:
		for i := range c.Chunks {
			add(&c.Chunks[i].Ref)
		}
	}
	return out, nil
}
