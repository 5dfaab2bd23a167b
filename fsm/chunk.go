package fsm

// Chunk is an index group's record of a blob that belongs to volumes: a chunk of blocks, or a page or the root of a
// map. It lives as long as any map of its lineage refers to it.
type Chunk struct {
	Meta
	Ref        BlobRef  `cbor:"1,keyasint"`
	Volume     VolumeID `cbor:"2,keyasint"` // the volume that wrote it
	Generation uint64   `cbor:"3,keyasint"` // the writer's generation
	Seq        uint64   `cbor:"4,keyasint"` // VolumeMap.Seq of the map that it was written for
}

// chunks are keyed by the lineage, a zero byte and the blob's id.
var chunks = NewTable(Schema[string, Chunk]{Name: "chunk"})

func chunkKey(lineage string, id BlobID) string { return Key(lineage, string(id[:])) }

// ChunksFrom yields the chunks of a lineage, or of all lineages when it is empty, in order of key. It begins after the
// given key ("" for all chunks) and ends when yield returns false. To continue later, pass the last key that it
// yielded.
func ChunksFrom(v *View, lineage, after string, yield func(key string, c Chunk) bool) {
	start, prefix := after, ""
	if lineage != "" {
		if prefix = Key(lineage, ""); start == "" {
			start = prefix
		}
	}
	for key, c := range chunks.From(v, start) {
		if len(key) < len(prefix) || key[:len(prefix)] != prefix {
			return
		}
		if key != after && !yield(key, c) {
			return
		}
	}
}

// LineageOf returns the lineage from a key that ChunksFrom has yielded.
func LineageOf(key string) string {
	return key[:len(key)-len(BlobID{})-1]
}

var chunkKinds = []KindEntry{
	{1150, Index, func() Command { return new(RecordChunks) }},
	{1151, Index, func() Command { return new(DropChunks) }},
}

// RecordChunks records blobs that have been written for a volume. It comes before the map that refers to them is
// recorded.
type RecordChunks struct {
	Lineage string   `cbor:"1,keyasint"`
	Chunks  []Chunk  `cbor:"2,keyasint"`
	Owed    [][]Owed `cbor:"3,keyasint,omitempty"` // for each chunk; nil when no node lacks a shard
}

// Check refuses a command that is not well formed.
func (c *RecordChunks) Check(*View) error {
	if c.Lineage == "" || len(c.Owed) != 0 && len(c.Owed) != len(c.Chunks) {
		return Refuse(ErrInvalid, "lineage", c.Lineage)
	}
	return nil
}

func (c *RecordChunks) Record(w *Writer) {
	for i, row := range c.Chunks {
		chunks.Put(w, chunkKey(c.Lineage, row.Ref.ID), row)
		if len(c.Owed) > 0 {
			RecordOwed(w, row.Ref, c.Owed[i])
		}
	}
}

// DropChunks turns blobs that no map refers to into garbage. It skips unknown blobs.
type DropChunks struct {
	Lineage string   `cbor:"1,keyasint"`
	IDs     []BlobID `cbor:"2,keyasint"`
	Now     int64    `cbor:"3,keyasint"` // Unix ms
}

func (c *DropChunks) Check(*View) error { return nil }

func (c *DropChunks) Record(w *Writer) {
	for _, id := range c.IDs {
		if row, ok := chunks.Get(&w.View, chunkKey(c.Lineage, id)); ok {
			chunks.Delete(w, chunkKey(c.Lineage, id))
			RecordGarbage(w, row.Ref, c.Now)
		}
	}
}
