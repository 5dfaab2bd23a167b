package fsm

import (
	"cmp"
	"slices"
	"strconv"
)

// IndexGroup is an entry of the index directory: which keys a group has, and on which nodes. See index/DESIGN.md.
type IndexGroup struct {
	Meta
	Number   int `cbor:"1,keyasint,omitempty"` // never reused
	Keyspace int `cbor:"2,keyasint,omitempty"` // the number of the initial group that it descends from
	// Span of a source includes that of its new group until the split ends.
	Span
	Source GroupID `cbor:"3,keyasint,omitempty"` // the group whose keys are moving here
	Parent GroupID `cbor:"4,keyasint,omitempty"` // the group that it was split from

	Nodes   []NodeID `cbor:"5,keyasint,omitempty"` // that should have a replica; empty: every member
	Leaving []NodeID `cbor:"6,keyasint,omitempty"` // that may still have one
	Leader  NodeID   `cbor:"7,keyasint,omitempty"` // the node that should lead
	// Founder is one of Nodes until they have bootstrapped the Raft group. Nothing is written there before.
	Founder NodeID `cbor:"8,keyasint,omitempty"`

	Retiring *Retirement `cbor:"9,keyasint,omitempty"`
	// Inherits is a part of Span that the group may not have taken over yet.
	Inherits *Merge `cbor:"10,keyasint,omitempty"`
}

// Retirement is an attempt to merge an empty group into the one below it.
type Retirement struct {
	Heir  GroupID   `cbor:"1,keyasint"`
	Close CloseSpan `cbor:"2,keyasint"`
	Last  uint64    `cbor:"3,keyasint"` // no entry of the group's log after this one matters to a backup
}

// RetiredGroups has the groups that have left the directory, as they were then.
var RetiredGroups = NewTable(Schema[GroupID, IndexGroup]{Name: "retired-group"})

// IndexHistory is IndexDirectory with the retired groups.
func IndexHistory(v *View) []IndexGroup {
	all := append(IndexDirectory(v), Collect(RetiredGroups.Scan(v, ""))...)
	slices.SortFunc(all, func(a, b IndexGroup) int { return cmp.Compare(a.Number, b.Number) })
	return all
}

// IndexGroupID returns the ID of the index group with a number.
func IndexGroupID(number int) GroupID { return GroupID("index-" + strconv.Itoa(number)) }

// ID returns the ID of the Raft group.
func (g IndexGroup) ID() GroupID { return IndexGroupID(g.Number) }

// IndexGroups has the groups that were placed or split. Use IndexDirectory to read all groups.
var IndexGroups = NewTable(Schema[GroupID, IndexGroup]{Name: "index-group"})

// IndexDirectory returns all index groups in the order of their numbers.
func IndexDirectory(v *View) []IndexGroup {
	c, _ := TheCluster(v)
	return IndexDirectoryOf(v, c.IndexGroups)
}

// IndexDirectoryOf is IndexDirectory for a node that knows the number of initial groups before it has the state.
func IndexDirectoryOf(v *View, initial int) []IndexGroup {
	all := Collect(IndexGroups.Scan(v, ""))
	for i := range max(initial, 1) {
		if !IndexGroups.Has(v, IndexGroupID(i)) {
			all = append(all, IndexGroup{Number: i, Keyspace: i})
		}
	}
	slices.SortFunc(all, func(a, b IndexGroup) int { return cmp.Compare(a.Number, b.Number) })
	return all
}
