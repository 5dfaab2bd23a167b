package fsm

import "iter"

// KeyedBlob is a blob of a service other than S3 and EBS. The blob layer, backups and splits know only this record, so
// a service can keep blobs without changing them.
type KeyedBlob struct {
	Ref BlobRef `cbor:"1,keyasint"`
}

// keyedBlobs has the same keys as the records that the blobs belong to.
var keyedBlobs = NewTable(Schema[string, KeyedBlob]{Name: "keyed-blob", Spanned: true})

// NewBlob is a blob that has been written for a command.
type NewBlob struct {
	Ref  BlobRef `cbor:"1,keyasint"`
	Owed []Owed  `cbor:"2,keyasint,omitempty"`
}

// BlobKeeper is a module's command that keeps blobs. The change log of backups saves them.
type BlobKeeper interface {
	Command
	NewBlobs() []NewBlob
}

// Keep records the blob under the key of the record that it belongs to.
func (b *NewBlob) Keep(w *Writer, key string) {
	keyedBlobs.Put(w, key, KeyedBlob{b.Ref})
	RecordOwed(w, b.Ref, b.Owed)
}

// Discard records the blob as garbage. now is in Unix ms.
func (b *NewBlob) Discard(w *Writer, now int64) {
	RecordOwed(w, b.Ref, b.Owed)
	RecordGarbage(w, b.Ref, now)
}

// KeyedBlobAt returns the blob with a key.
func KeyedBlobAt(v *View, key string) (KeyedBlob, bool) { return keyedBlobs.Get(v, key) }

// DropKeyedBlob turns the blob with a key into garbage, if there is one.
func DropKeyedBlob(w *Writer, key string, now int64) {
	if b, ok := keyedBlobs.Get(&w.View, key); ok {
		keyedBlobs.Delete(w, key)
		RecordGarbage(w, b.Ref, now)
	}
}

// KeyedBlobsFrom iterates over the blobs from a key on.
func KeyedBlobsFrom(v *View, start string) iter.Seq2[string, KeyedBlob] {
	return keyedBlobs.From(v, start)
}

// KeyedBlobPosition returns the position in the index of the blob with a key.
func KeyedBlobPosition(key string) ObjectID { return objectOf([]byte(key)) }

// KeyedBlobOwner returns the ID of the resource that the blob with a key belongs to.
func KeyedBlobOwner(key string) string {
	_, id := objectOf([]byte(key)).Split()
	return id
}
