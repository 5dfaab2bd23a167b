package fsm

import "slices"

// RepairStep is what remains to be done before the index groups agree with each other and with the control group.
type RepairStep int

// The steps, in their order.
const (
	// RepairSpans gives every key exactly one owner. No node serves meanwhile.
	RepairSpans RepairStep = 1
	// RepairChunks records the chunks that volumes' maps name. The list of live blobs is incomplete meanwhile.
	RepairChunks RepairStep = 2
	// RepairMaps waits for unreadable maps to come back or be deleted. Their chunks may look like orphans meanwhile.
	RepairMaps RepairStep = 3
	RepairDone RepairStep = 0
)

// IndexRepair tracks the work after a recovery or a restore, whose groups may be of different moments.
type IndexRepair struct {
	Meta
	Step  RepairStep  `cbor:"1,keyasint,omitempty"`
	Heads []GroupHead `cbor:"2,keyasint,omitempty"` // of the last recovery, for survivors that have missed its order
}

// GroupHead names the node from whose log a Raft group continues after it has lost its quorum.
type GroupHead struct {
	Group GroupID `cbor:"1,keyasint"`
	Node  NodeID  `cbor:"2,keyasint"`
}

// IndexRepairs has at most one record.
var IndexRepairs = NewTable(Schema[string, IndexRepair]{Name: "index-repair"})

// IndexRepairOf returns the record, or one with RepairDone.
func IndexRepairOf(v *View) IndexRepair {
	r, _ := IndexRepairs.Get(v, theCluster)
	return r
}

// AdvanceIndexRepair starts another step. It returns ErrConflict if the record is no longer r.
func AdvanceIndexRepair(d *Draft, r IndexRepair, next RepairStep) error {
	if now, _ := IndexRepairs.Read(d, theCluster); now.Rev != r.Rev {
		return Errorf(ErrConflict, "index repair")
	}
	r.Step = next
	IndexRepairs.Save(d, theCluster, r)
	return nil
}

// continueOn records that head has the only replica of an index group. Its other nodes join again if they are members.
func continueOn(w *Writer, id GroupID, head NodeID) {
	g, ok := IndexGroups.Get(&w.View, id)
	if !ok || len(g.Nodes) == 0 {
		return
	}
	others := slices.DeleteFunc(slices.Clone(g.Nodes), func(n NodeID) bool { return n == head || !Members.Has(&w.View, n) })
	g.Nodes, g.Leaving, g.Leader, g.Founder = append([]NodeID{head}, others...), nil, head, ""
	IndexGroups.Put(w, id, g)
}
