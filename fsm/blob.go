package fsm

import "encoding/hex"

// BlobID identifies a blob for ever. It is random and never reused.
type BlobID [16]byte

// String returns the id as 32 hex digits.
func (id BlobID) String() string { return hex.EncodeToString(id[:]) }

func (id BlobID) key() blobKey { return blobKey(id[:]) }

// blobKey is the 16 bytes of a BlobID as a table's key.
type blobKey string

// BlobRef is the reference that an index record keeps to a blob. It is enough to find the blob's shards but names no
// nodes, so repair and rebalancing never rewrite the index.
type BlobRef struct {
	ID        BlobID `cbor:"1,keyasint"`
	Partition uint16 `cbor:"2,keyasint,omitempty"`
	K         uint8  `cbor:"3,keyasint,omitempty"` // data shards
	M         uint8  `cbor:"4,keyasint,omitempty"` // parity shards
	Size      int64  `cbor:"5,keyasint,omitempty"` // bytes
}

// Owed is a shard that Node lacks and that Keepers hold for it until it is back (hinted handoff).
type Owed struct {
	Shard   uint8    `cbor:"1,keyasint,omitempty"`
	Node    NodeID   `cbor:"2,keyasint"`
	Keepers []NodeID `cbor:"3,keyasint"`
}

// OwedShards lists the shards of a blob that some nodes lack.
type OwedShards struct {
	Meta
	Ref  BlobRef `cbor:"1,keyasint"`
	Owed []Owed  `cbor:"2,keyasint"`
}

// Garbage is a blob that no record refers to any more. Its shards are to be deleted.
type Garbage struct {
	Meta
	Ref   BlobRef `cbor:"1,keyasint"`
	Owed  []Owed  `cbor:"2,keyasint,omitempty"` // nodes that may hold shards of it for others
	Since int64   `cbor:"3,keyasint,omitempty"` // unix milliseconds by the proposer's clock
}

var (
	owedTable = NewTable(Schema[blobKey, OwedShards]{Name: "owed"})
	// owedByNode has a row for each blob and each node that lacks a shard of it. The key is the node, a zero byte and
	// the blob's id.
	owedByNode   = NewTable(Schema[string, struct{}]{Name: "owed-by-node"})
	garbageTable = NewTable(Schema[blobKey, Garbage]{Name: "garbage"})
)

func owedByNodeKey(node NodeID, id BlobID) string { return Key(string(node), string(id[:])) }

// RecordOwed records the shards of a blob that nodes lack, in the command that records the blob.
func RecordOwed(w *Writer, ref BlobRef, owed []Owed) {
	if len(owed) == 0 {
		return
	}
	owedTable.Put(w, ref.ID.key(), OwedShards{Ref: ref, Owed: owed})
	for _, o := range owed {
		owedByNode.Put(w, owedByNodeKey(o.Node, ref.ID), struct{}{})
	}
}

// RecordGarbage marks a blob as garbage, in the command that removes or replaces the record which referred to it. since
// is Unix milliseconds by the proposer's clock. An empty blob has no shards and gets no row.
func RecordGarbage(w *Writer, ref BlobRef, since int64) {
	if ref.Size == 0 {
		return
	}
	row, _ := owedTable.Get(&w.View, ref.ID.key())
	dropOwed(w, row)
	garbageTable.Put(w, ref.ID.key(), Garbage{Ref: ref, Owed: row.Owed, Since: since})
}

func dropOwed(w *Writer, row OwedShards) {
	owedTable.Delete(w, row.Ref.ID.key())
	for _, o := range row.Owed {
		owedByNode.Delete(w, owedByNodeKey(o.Node, row.Ref.ID))
	}
}

// OwedOf returns the shards of a blob that nodes lack, and whether there are any.
func OwedOf(v *View, id BlobID) (OwedShards, bool) { return owedTable.Get(v, id.key()) }

// OwedTo yields the blobs of which node lacks a shard, in order of id. It begins after the given id (the zero id for
// all) and ends when yield returns false.
func OwedTo(v *View, node NodeID, after BlobID, yield func(OwedShards) bool) {
	prefix := Key(string(node), "")
	start := owedByNodeKey(node, after)
	for key := range owedByNode.From(v, start) {
		if len(key) != len(prefix)+len(after) || key[:len(prefix)] != prefix {
			return
		}
		if key == start && after != (BlobID{}) {
			continue
		}
		row, ok := owedTable.Get(v, blobKey(key[len(prefix):]))
		if ok && !yield(row) {
			return
		}
	}
}

// OwedNodes returns the nodes that lack shards, with the number of blobs for each, counted up to limit.
func OwedNodes(v *View, limit int) map[NodeID]int {
	out := map[NodeID]int{}
	start := ""
	for {
		node, found := nextOwedNode(v, start)
		if !found {
			return out
		}
		for range owedByNode.Scan(v, Key(string(node), "")) {
			if out[node]++; out[node] >= limit {
				break
			}
		}
		start = string(node) + "\x01"
	}
}

func nextOwedNode(v *View, start string) (NodeID, bool) {
	for key := range owedByNode.From(v, start) {
		return NodeID(key[:len(key)-len(BlobID{})-1]), true
	}
	return "", false
}

// GarbageFrom yields the garbage in order of blob id. It begins after the given id (the zero id for all) and ends when
// yield returns false.
func GarbageFrom(v *View, after BlobID, yield func(Garbage) bool) {
	start := after.key()
	if after == (BlobID{}) {
		start = ""
	}
	for key, row := range garbageTable.From(v, start) {
		if key == after.key() {
			continue
		}
		if !yield(row) {
			return
		}
	}
}

// SettleOwed records that nodes have received shards that they lacked.
type SettleOwed struct {
	Settled []Settled `cbor:"1,keyasint"`
}

// Settled is a shard that its node has received.
type Settled struct {
	Blob  BlobID `cbor:"1,keyasint"`
	Shard uint8  `cbor:"2,keyasint,omitempty"`
	Node  NodeID `cbor:"3,keyasint"`
}

// Check accepts everything: Record skips shards that are no longer owed.
func (SettleOwed) Check(*View) error { return nil }

func (c *SettleOwed) Record(w *Writer) {
	for _, s := range c.Settled {
		row, ok := owedTable.Get(&w.View, s.Blob.key())
		if !ok {
			continue
		}
		dropOwed(w, row)
		left := make([]Owed, 0, len(row.Owed))
		for _, o := range row.Owed {
			if o.Shard != s.Shard || o.Node != s.Node {
				left = append(left, o)
			}
		}
		RecordOwed(w, row.Ref, left)
	}
}

// SweepGarbage records that no node has shards of these blobs any more.
type SweepGarbage struct {
	Blobs []BlobID `cbor:"1,keyasint"`
}

// Check accepts everything: Record skips blobs that were swept already.
func (SweepGarbage) Check(*View) error { return nil }

func (c *SweepGarbage) Record(w *Writer) {
	for _, id := range c.Blobs {
		garbageTable.Delete(w, id.key())
	}
}

var blobKinds = []KindEntry{
	{Kind: 1100, Class: Index, New: func() Command { return &SettleOwed{} }},
	{Kind: 1101, Class: Index, New: func() Command { return &SweepGarbage{} }},
}
