package fsm

import (
	"cmp"
	"encoding/hex"
	"strconv"
	"strings"
)

// ObjectID is the bucket's name, a zero byte and the object's key. The objects of a bucket are therefore adjacent, in
// the byte order of their keys.
type ObjectID string

func NewObjectID(bucket BucketName, key string) ObjectID {
	return ObjectID(string(bucket) + "\x00" + key)
}

// Split is the inverse of NewObjectID.
func (id ObjectID) Split() (BucketName, string) {
	bucket, key, _ := strings.Cut(string(id), "\x00")
	return BucketName(bucket), key
}

// ObjectHead holds the fields of Object that a listing shows.
type ObjectHead struct {
	Meta
	Size     int64    `cbor:"1,keyasint,omitempty"`
	Modified int64    `cbor:"2,keyasint"`           // Unix time in ms
	MD5      []byte   `cbor:"3,keyasint"`           // MD5 of the bytes, or of the parts' MD5s
	Parts    int      `cbor:"4,keyasint,omitempty"` // number of parts after a multipart upload; else 0
	Sum      Checksum `cbor:"5,keyasint,omitzero"`

	Version VersionID `cbor:"6,keyasint,omitempty"` // empty when the bucket had no versioning
	Null    bool      `cbor:"7,keyasint,omitempty"` // the null version of a bucket whose versioning was suspended
	Marker  bool      `cbor:"8,keyasint,omitempty"` // a delete marker, which has no bytes; only in Versions
	Class   string    `cbor:"9,keyasint,omitempty"` // AWS's name of the storage class; empty for STANDARD

	Restored int64 `cbor:"17,keyasint,omitempty"` // until when an archived version can be read, in Unix ms

	Owner AccountID `cbor:"12,keyasint,omitempty"` // the account that wrote it; empty: the bucket's owner
}

// ETag returns the entity tag without its quotes: "hex", or "hex-parts" after a multipart upload.
func (h *ObjectHead) ETag() string {
	tag := hex.AppendEncode(make([]byte, 0, 40), h.MD5)
	if h.Parts != 0 {
		tag = strconv.AppendInt(append(tag, '-'), int64(h.Parts), 10)
	}
	return string(tag)
}

// Checksum is a checksum that the client asked to store with its object.
type Checksum struct {
	Alg       uint8  `cbor:"1,keyasint"` // 1 CRC32, 2 CRC32C, 3 CRC64NVME, 4 SHA1, 5 SHA256
	Sum       []byte `cbor:"2,keyasint,omitempty"`
	Composite bool   `cbor:"3,keyasint,omitempty"` // a checksum of the parts' checksums, not of the bytes
}

// ObjectHeaders holds the metadata that a client stores with an object.
type ObjectHeaders struct {
	ContentType        string            `cbor:"20,keyasint,omitempty"`
	CacheControl       string            `cbor:"21,keyasint,omitempty"`
	ContentDisposition string            `cbor:"22,keyasint,omitempty"`
	ContentEncoding    string            `cbor:"23,keyasint,omitempty"`
	ContentLanguage    string            `cbor:"24,keyasint,omitempty"`
	Expires            int64             `cbor:"25,keyasint,omitempty"` // Unix time in s, 0 for none
	Redirect           string            `cbor:"26,keyasint,omitempty"`
	UserMeta           map[string]string `cbor:"27,keyasint,omitempty"` // keys in lower case
	Tags               map[string]string `cbor:"28,keyasint,omitempty"`
}

// Object is the record of an object. Its bytes are one blob, or the parts of a Manifest in order. An object without
// bytes has neither.
type Object struct {
	ObjectHead
	ObjectHeaders
	Blob   *BlobRef `cbor:"10,keyasint,omitempty"`
	Upload UploadID `cbor:"11,keyasint,omitempty"` // the multipart upload that created it; Manifests has its parts under this id

	Lock   ObjectLock `cbor:"13,keyasint,omitzero"`
	Crypt  *Crypt     `cbor:"14,keyasint,omitempty"`
	Grants ACL        `cbor:"15,keyasint,omitempty"`

	Replication *Replication `cbor:"16,keyasint,omitempty"` // nil unless rules of the bucket are about it, or it is a replica
	Imported    *Imported    `cbor:"18,keyasint,omitempty"`
}

// Objects are the objects, of all buckets, whose keys belong to this index group. Versions has the older versions.
var Objects = NewTable(Schema[ObjectID, Object]{
	Name: "object", Spanned: true, Watch: meterObjects[ObjectID](atObjects), Watched: Metered[ObjectID],
})

// ObjectHeads reads the records of Objects without the fields that a listing does not need.
var ObjectHeads = NewTable(Schema[ObjectID, ObjectLine]{Name: Objects.Name, Spanned: true})

var objectKinds = []KindEntry{
	{1010, Index, func() Command { return new(PutObject) }},
	{1011, Index, func() Command { return new(DeleteObjects) }},
	{1012, Index, func() Command { return new(SetObjectTags) }},
	{1013, Index, func() Command { return new(DeleteVersions) }},
	{1018, Index, func() Command { return new(SetObjectACL) }},
}

// Precondition is a condition that a write sets for the object that it replaces.
type Precondition struct {
	Absent bool   `cbor:"30,keyasint,omitempty"` // there must be no object
	ETag   string `cbor:"31,keyasint,omitempty"` // there must be an object with this entity tag; "*": with any
}

// Check returns ErrExists when there is an object but should be none, ErrNotFound when there is none but should be one,
// and ErrInvalid when the object has another entity tag.
func (p *Precondition) Check(v *View, id ObjectID) error {
	if !p.Absent && p.ETag == "" {
		return nil
	}
	head, ok := ObjectHeads.Get(v, id)
	return p.of(&head.ObjectHead, ok, id)
}

// of is like Check for an object that was read already. exists reports whether there is one.
func (p *Precondition) of(head *ObjectHead, exists bool, id ObjectID) error {
	switch {
	case p.Absent && exists:
		return RefuseID(ErrExists, id)
	case p.ETag != "" && !exists:
		return RefuseID(ErrNotFound, id)
	case p.ETag != "" && p.ETag != "*" && p.ETag != head.ETag():
		return RefuseID(ErrInvalid, id)
	}
	return nil
}

// PutObject records an object whose bytes are stored. The bytes of the object that it replaces become garbage. It is
// refused with ErrConflict when the bucket has no open gate with this Born or when its Version or Lock does not fit, with
// ErrDenied when its bytes have become garbage or were renamed already, and with the errors of Precondition, ByteLimits
// and FitsImport.
type PutObject struct {
	Bucket BucketName  `cbor:"1,keyasint"`
	Born   uint64      `cbor:"2,keyasint"`
	Key    string      `cbor:"3,keyasint"`
	Object Object      `cbor:"4,keyasint"`
	Owed   []Owed      `cbor:"5,keyasint,omitempty"`
	Limits *ByteLimits `cbor:"6,keyasint,omitempty"`
	Precondition
}

func (c *PutObject) Check(v *View) error {
	gate, err := gateOpen(v, c.Bucket, c.Born)
	if err != nil {
		return err
	}
	if err := notGivenUp(v, c.Object.Blob); err != nil {
		return err
	}
	id := NewObjectID(c.Bucket, c.Key)
	if err := fitsVersions(v, gate, id, &c.Object); err != nil {
		return err
	}
	if c.Object.Lock != (ObjectLock{}) && !gate.Lock.On {
		return RefuseID(ErrConflict, c.Bucket)
	}
	if c.Object.Version != "" && recorded(v, id, c.Object.Version) {
		return nil
	}
	if err := c.Precondition.Check(v, id); err != nil || c.Limits == nil {
		return err
	}
	return c.Limits.Check(v, c.Bucket, c.Object.Size-ReplacedBytes(v, id))
}

func (c *PutObject) Record(w *Writer) {
	id := NewObjectID(c.Bucket, c.Key)
	if c.Object.Version != "" {
		if recorded(&w.View, id, c.Object.Version) {
			return
		}
		gate, _ := Gates.Get(&w.View, c.Bucket)
		addVersion(w, id, gate.Lock.retained(&w.View, c.Object))
	} else {
		if old, ok := Objects.Get(&w.View, id); ok && !sameBlob(old.Blob, c.Object.Blob) {
			dropBytes(w, old, c.Object.written())
		}
		Objects.Put(w, id, c.Object)
	}
	queueReplicas(w, id, &c.Object)
	if c.Object.Marker { // an imported one
		tellDeleted(w, id, &c.Object, "Delete Marker Created")
		return
	}
	tellCreated(w, id, &c.Object)
	if c.Object.Blob != nil {
		RecordOwed(w, *c.Object.Blob, c.Owed)
	}
}

// DeleteObjects removes objects of one bucket and skips keys without an object. If the bucket has versioning, each key
// gets a delete marker instead, whether or not it has an object. It is refused with ErrConflict when Born is that of
// another bucket or when Version does not fit, and with the errors of Precondition. It removes nothing then.
type DeleteObjects struct {
	Bucket BucketName `cbor:"1,keyasint"`
	Born   uint64     `cbor:"2,keyasint"`
	Keys   []string   `cbor:"3,keyasint"`
	Now    int64      `cbor:"4,keyasint"` // Unix time in ms

	Version VersionID `cbor:"5,keyasint,omitempty"` // of the delete markers
	Null    bool      `cbor:"6,keyasint,omitempty"` // the markers are null versions
	// Replication has that of each key's marker, or nothing if no marker has any.
	Replication []*Replication `cbor:"7,keyasint,omitempty"`
	Modified    int64          `cbor:"8,keyasint,omitempty"` // of a marker that is a replica; 0 stands for Now

	Precondition
}

// Check accepts a sealed gate for a removal without markers, because the bucket is then empty.
func (c *DeleteObjects) Check(v *View) error {
	gate, ok := Gates.Get(v, c.Bucket)
	if !ok || gate.Born != c.Born || gate.Sealed && c.Version != "" {
		return RefuseID(ErrConflict, c.Bucket)
	}
	for i, key := range c.Keys {
		id, marker := NewObjectID(c.Bucket, key), c.marker(i)
		if err := fitsVersions(v, gate, id, &marker); err != nil {
			return err
		}
		if c.Version != "" && recorded(v, id, c.Version) {
			continue
		}
		if err := c.Precondition.Check(v, id); err != nil {
			return err
		}
	}
	return nil
}

func (c *DeleteObjects) Record(w *Writer) {
	for i, key := range c.Keys {
		id := NewObjectID(c.Bucket, key)
		if c.Version != "" {
			if marker := c.marker(i); !recorded(&w.View, id, c.Version) {
				addVersion(w, id, marker)
				queueReplicas(w, id, &marker)
				tellDeleted(w, id, &marker, "Delete Marker Created")
			}
			continue
		}
		if old, ok := Objects.Get(&w.View, id); ok {
			dropBytes(w, old, c.Now)
			Objects.Delete(w, id)
			tellDeleted(w, id, &old, "Permanently Deleted")
		}
	}
}

// marker returns the delete marker for a key.
func (c *DeleteObjects) marker(i int) Object {
	o := Object{ObjectHead: ObjectHead{Version: c.Version, Null: c.Null, Marker: true, Modified: cmp.Or(c.Modified, c.Now)}}
	if i < len(c.Replication) {
		o.Replication = c.Replication[i]
	}
	return o
}

// SetObjectTags replaces the tags of a version. It is refused with ErrConflict when Born is that of another bucket, and
// with ErrNotFound when there is no such object.
type SetObjectTags struct {
	Bucket BucketName        `cbor:"1,keyasint"`
	Born   uint64            `cbor:"2,keyasint"`
	Key    string            `cbor:"3,keyasint"`
	Tags   map[string]string `cbor:"4,keyasint,omitempty"`

	Version string `cbor:"5,keyasint,omitempty"` // as ObjectHead.Shown returns it; "" for the newest
	Spreading
}

func (c *SetObjectTags) Check(v *View) error {
	return versionThere(v, c.Bucket, c.Born, c.Key, c.Version)
}

func (c *SetObjectTags) Record(w *Writer) {
	id := NewObjectID(c.Bucket, c.Key)
	o, _ := changeVersion(w, id, c.Version, func(o *Object) { // Check has seen it
		o.Tags = c.Tags
		o.edited()
		o.spread(DueTags, c.Spreading)
	})
	queueReplicas(w, id, &o)
	tellTagged(w, id, &o)
}

// versionThere refuses a change of a version with ErrConflict when the bucket has no open gate with this Born, and with
// ErrNotFound when the version does not exist or is a delete marker.
func versionThere(v *View, bucket BucketName, born uint64, key, version string) error {
	if _, err := gateOpen(v, bucket, born); err != nil {
		return err
	}
	id := NewObjectID(bucket, key)
	if err := NotRenaming(v, id); err != nil {
		return err
	}
	if o, _, ok := FindVersion(v, id, version); !ok || o.Marker {
		return RefuseID(ErrNotFound, id)
	}
	return nil
}

// dropBytes turns the blobs of an object into garbage. The caller replaces or removes the record itself. now is Unix
// time in ms by the proposer's clock.
func dropBytes(w *Writer, old Object, now int64) {
	if old.Blob != nil {
		RecordGarbage(w, *old.Blob, now)
	}
	if old.Upload == "" {
		return
	}
	manifest, _ := Manifests.Get(&w.View, old.Upload)
	for _, part := range manifest.Parts {
		dropPart(w, part, now)
	}
	Manifests.Delete(w, old.Upload)
}

// A proposer that loses the answer to a command may propose it again. The second recording must not turn the command's
// own blob into garbage, nor refer to a blob that has become garbage or that another key has by now.

func sameBlob(a, b *BlobRef) bool { return a != nil && b != nil && a.ID == b.ID }

func notGivenUp(v *View, blob *BlobRef) error {
	if blob != nil && (garbageTable.Has(v, blob.ID.key()) || BlobRenamed(v, blob.ID)) {
		return Errorf(ErrDenied, "%s", blob.ID)
	}
	return nil
}
