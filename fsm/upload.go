package fsm

import (
	"encoding/binary"
	"strings"
)

// UploadID identifies a multipart upload. It has 36 characters that sort by the time of its creation.
type UploadID string

// UploadKey is an ObjectID, a zero byte and an UploadID. Uploads are therefore in the order in which AWS lists them: by
// bucket, key and time of creation.
type UploadKey string

func NewUploadKey(bucket BucketName, key string, id UploadID) UploadKey {
	return UploadKey(string(NewObjectID(bucket, key)) + "\x00" + string(id))
}

// Split is the inverse of NewUploadKey.
func (k UploadKey) Split() (BucketName, string, UploadID) {
	object, id := string(k), ""
	if i := strings.LastIndexByte(object, 0); i >= 0 {
		object, id = object[:i], object[i+1:]
	}
	bucket, key := ObjectID(object).Split()
	return bucket, key, UploadID(id)
}

// Upload is a multipart upload that has been neither completed nor aborted.
type Upload struct {
	Meta
	ObjectHeaders
	Initiated int64    `cbor:"1,keyasint"`           // Unix time in ms
	Initiator string   `cbor:"2,keyasint,omitempty"` // ARN
	Sum       Checksum `cbor:"3,keyasint,omitzero"`  // the algorithm and type of the object's checksum
	Class     string   `cbor:"9,keyasint,omitempty"` // the object's storage class

	Lock  ObjectLock `cbor:"13,keyasint,omitzero"` // of the object
	Crypt *Crypt     `cbor:"14,keyasint,omitempty"`

	Owner  AccountID `cbor:"12,keyasint,omitempty"` // of the object: see ObjectHead
	Grants ACL       `cbor:"15,keyasint,omitempty"`
}

// PartKey is an UploadID and a part number in two bytes, big endian.
type PartKey string

func NewPartKey(id UploadID, number uint16) PartKey {
	return PartKey(binary.BigEndian.AppendUint16([]byte(id), number))
}

// Number returns the part's number, 1 to 10000.
func (k PartKey) Number() uint16 { return binary.BigEndian.Uint16([]byte(k[len(k)-2:])) }

// Part is a part of a multipart upload. After the upload's completion it is in the object's Manifest.
type Part struct {
	Meta
	Size     int64    `cbor:"1,keyasint,omitempty"`
	Modified int64    `cbor:"2,keyasint"` // Unix time in ms
	MD5      []byte   `cbor:"3,keyasint"`
	Sum      Checksum `cbor:"5,keyasint,omitzero"`
	Blob     *BlobRef `cbor:"10,keyasint,omitempty"` // nil when it has no bytes
	Salt     []byte   `cbor:"11,keyasint,omitempty"` // of an encrypted part: the random bytes of its nonces
	Sent     Checksum `cbor:"12,keyasint,omitzero"`  // by the client, if it is of another algorithm than Sum; not kept in a Manifest
}

// Manifest lists the parts of a completed upload, in order.
type Manifest struct {
	Meta
	Parts []Part `cbor:"1,keyasint"`
}

// Uploads has the open uploads and Parts their parts. Manifests has the parts of completed ones.
var (
	Uploads   = NewTable(Schema[UploadKey, Upload]{Name: "upload", Spanned: true})
	Parts     = NewTable(Schema[PartKey, Part]{Name: "part"})
	Manifests = NewTable(Schema[UploadID, Manifest]{Name: "manifest"})
)

var uploadKinds = []KindEntry{
	{1020, Index, func() Command { return new(CreateUpload) }},
	{1021, Index, func() Command { return new(PutPart) }},
	{1022, Index, func() Command { return new(CompleteUpload) }},
	{1023, Index, func() Command { return new(AbortUpload) }},
}

// CreateUpload begins a multipart upload. It is refused with ErrConflict when the bucket has no open gate with this
// Born.
type CreateUpload struct {
	Bucket BucketName `cbor:"1,keyasint"`
	Born   uint64     `cbor:"2,keyasint"`
	Key    string     `cbor:"3,keyasint"`
	ID     UploadID   `cbor:"4,keyasint"`
	Upload Upload     `cbor:"5,keyasint"`
}

func (c *CreateUpload) Check(v *View) error {
	_, err := gateOpen(v, c.Bucket, c.Born)
	return err
}

func (c *CreateUpload) Record(w *Writer) {
	Uploads.Put(w, NewUploadKey(c.Bucket, c.Key, c.ID), c.Upload)
}

// PutPart records a part whose bytes are stored. The bytes of the part that it replaces become garbage. It is refused
// with ErrNotFound when there is no such upload, and with ErrDenied when its bytes have become garbage already.
type PutPart struct {
	Bucket BucketName  `cbor:"1,keyasint"`
	Key    string      `cbor:"2,keyasint"`
	ID     UploadID    `cbor:"3,keyasint"`
	Number uint16      `cbor:"4,keyasint"`
	Part   Part        `cbor:"5,keyasint"`
	Owed   []Owed      `cbor:"6,keyasint,omitempty"`
	Limits *ByteLimits `cbor:"7,keyasint,omitempty"`
}

// Check need not look at the gate: a bucket with an upload cannot be deleted.
func (c *PutPart) Check(v *View) error {
	if err := uploadExists(v, c.Bucket, c.Key, c.ID); err != nil {
		return err
	}
	if err := notGivenUp(v, c.Part.Blob); err != nil || c.Limits == nil {
		return err
	}
	old, _ := Parts.Get(v, NewPartKey(c.ID, c.Number))
	return c.Limits.Check(v, c.Bucket, c.Part.Size-old.Size)
}

func (c *PutPart) Record(w *Writer) {
	k := NewPartKey(c.ID, c.Number)
	old, ok := Parts.Get(&w.View, k)
	if ok && !sameBlob(old.Blob, c.Part.Blob) {
		dropPart(w, old, c.Part.Modified)
	}
	Parts.Put(w, k, c.Part)
	w.meter(atUploads, string(NewUploadKey(c.Bucket, c.Key, c.ID)), c.Part.Size-old.Size)
	if c.Part.Blob != nil {
		RecordOwed(w, *c.Part.Blob, c.Owed)
	}
}

// PartChoice is a part that the completed object consists of, with the Rev that the proposer saw.
type PartChoice struct {
	Number uint16 `cbor:"1,keyasint"`
	Rev    uint64 `cbor:"2,keyasint"`
}

// CompleteUpload creates an object from parts. The other parts become garbage. It is refused with ErrNotFound when
// there is no such upload, with ErrConflict when a part has changed or when the object's Version does not fit, and with
// the errors of Precondition.
type CompleteUpload struct {
	Bucket BucketName   `cbor:"1,keyasint"`
	Key    string       `cbor:"2,keyasint"`
	ID     UploadID     `cbor:"3,keyasint"`
	Parts  []PartChoice `cbor:"4,keyasint"`
	Object Object       `cbor:"5,keyasint"`
	Precondition
}

func (c *CompleteUpload) Check(v *View) error {
	if err := uploadExists(v, c.Bucket, c.Key, c.ID); err != nil {
		return err
	}
	next := 0
	for k, part := range Parts.Scan(v, PartKey(c.ID)) {
		if next < len(c.Parts) && k.Number() == c.Parts[next].Number && part.Rev == c.Parts[next].Rev {
			next++
		}
	}
	if next != len(c.Parts) {
		return RefuseID(ErrConflict, c.ID)
	}
	gate, _ := Gates.Get(v, c.Bucket) // a bucket with an upload has one
	id := NewObjectID(c.Bucket, c.Key)
	if err := fitsVersions(v, gate, id, &c.Object); err != nil {
		return err
	}
	return c.Precondition.Check(v, id)
}

func (c *CompleteUpload) Record(w *Writer) {
	var manifest Manifest
	numbers, parts := endUpload(w, NewUploadKey(c.Bucket, c.Key, c.ID), c.ID)
	for i, part := range parts {
		if next := len(manifest.Parts); next < len(c.Parts) && numbers[i] == c.Parts[next].Number {
			part.Sent = Checksum{}
			manifest.Parts = append(manifest.Parts, part)
		} else {
			dropPart(w, part, c.Object.written())
		}
	}
	id := NewObjectID(c.Bucket, c.Key)
	Manifests.Put(w, c.ID, manifest)
	if c.Object.Version != "" {
		gate, _ := Gates.Get(&w.View, c.Bucket)
		addVersion(w, id, gate.Lock.retained(&w.View, c.Object))
	} else {
		if old, ok := Objects.Get(&w.View, id); ok {
			dropBytes(w, old, c.Object.written())
		}
		Objects.Put(w, id, c.Object)
	}
	queueReplicas(w, id, &c.Object)
	tellCreated(w, id, &c.Object)
}

// AbortUpload removes an upload without creating an object. It is refused with ErrNotFound when there is no such
// upload.
type AbortUpload struct {
	Bucket BucketName `cbor:"1,keyasint"`
	Key    string     `cbor:"2,keyasint"`
	ID     UploadID   `cbor:"3,keyasint"`
	Now    int64      `cbor:"4,keyasint"` // Unix time in ms
}

func (c *AbortUpload) Check(v *View) error { return uploadExists(v, c.Bucket, c.Key, c.ID) }

func (c *AbortUpload) Record(w *Writer) {
	_, parts := endUpload(w, NewUploadKey(c.Bucket, c.Key, c.ID), c.ID)
	for _, part := range parts {
		dropPart(w, part, c.Now)
	}
}

func uploadExists(v *View, bucket BucketName, key string, id UploadID) error {
	if !Uploads.Has(v, NewUploadKey(bucket, key, id)) {
		return RefuseID(ErrNotFound, id)
	}
	return nil
}

// endUpload removes an upload and its parts. It returns the parts in order of their numbers.
func endUpload(w *Writer, key UploadKey, id UploadID) (numbers []uint16, parts []Part) {
	for k, part := range Parts.Scan(&w.View, PartKey(id)) {
		numbers, parts = append(numbers, k.Number()), append(parts, part)
	}
	var size int64
	for i, n := range numbers {
		Parts.Delete(w, NewPartKey(id, n))
		size += parts[i].Size
	}
	w.meter(atUploads, string(key), -size)
	Uploads.Delete(w, key)
	return numbers, parts
}

func dropPart(w *Writer, part Part, now int64) {
	if part.Blob != nil {
		RecordGarbage(w, *part.Blob, now)
	}
}
