// Package fsm is the replicated state machine. It contains every durable fact about the cluster, the commands that
// change these facts, and the tables that hold them.
//
// It is deterministic: it never reads a clock, draws a random number, opens a connection or starts a process. The
// proposer of a command does all that and puts the results into the command.
//
// Some tables only look up other records, for example a user by its name (iam-user-name). They are older than the
// tables' indexes (see TableIndex) and do the same work, but they must stay: snapshots contain them, and nodes of the
// released version read them from there.
package fsm

import (
	"encoding/binary"
	"strings"
)

// Names have their own types, so that the compiler notices when two are swapped.
type (
	// ClusterID identifies a cluster: "c-" and 8 hex digits.
	ClusterID string
	// NodeID identifies a node for its whole life, whatever its address: "n-" and the node's name.
	NodeID string
	// AccountID is the 12 digits of an AWS account.
	AccountID string
	// GroupID identifies a Raft group: "control", "index-0", …
	GroupID string
)

// ControlGroup holds settings, IAM and all resource records.
const ControlGroup GroupID = "control"

// Class is a class of Raft groups. Each command belongs to one.
type Class uint8

// The numbers are written in state files and snapshots.
const (
	Control Class = 1 // the one group "control"
	Index   Class = 2 // the S3 index groups "index-0", …
)

// String returns the class's name for messages.
func (c Class) String() string {
	switch c {
	case Control:
		return "control"
	case Index:
		return "index"
	default:
		return "unknown class"
	}
}

// Meta is embedded by every record.
type Meta struct {
	// Rev is the revision: the index of the log entry that last wrote the record. A decision that is based on an older
	// revision is stale.
	Rev uint64 `cbor:"0,keyasint,omitempty"`
}

func (m *Meta) setRev(rev uint64) { m.Rev = rev }

// Key joins the parts of a composite key with zero bytes. No part may contain one.
func Key(parts ...string) string { return strings.Join(parts, "\x00") }

// KeyNumber returns a number as a part of a key that sorts by it.
func KeyNumber(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }
