package fsm

import (
	"bytes"
	"encoding/binary"
	"strconv"
)

var renameKinds = []KindEntry{
	{1090, Index, func() Command { return new(RenameObject) }},
	{1091, Index, func() Command { return new(ForgetRenames) }},
	{1085, Index, func() Command { return new(BeginRename) }},
	{1086, Index, func() Command { return new(CommitRename) }},
	{1087, Index, func() Command { return new(AbortRename) }},
	{1088, Index, func() Command { return new(EndRename) }},
	{1089, Index, func() Command { return new(ForgetReceipts) }},
}

// pastRename is what is remembered of a rename until ForgetRenames.
type pastRename struct {
	Meta
	At    int64     `cbor:"1,keyasint"`           // Unix time in ms
	Token string    `cbor:"2,keyasint"`           // its key in renameTokens
	Blob  *BlobRef  `cbor:"3,keyasint,omitempty"` // nil for an empty object, and for one of parts
	Parts []BlobRef `cbor:"4,keyasint,omitempty"` // of a manifest that has come from another group
}

type renameToken struct {
	Asked []byte `cbor:"1,keyasint"`
}

// renameMark names a log entry.
type renameMark struct {
	Index uint64 `cbor:"1,keyasint"`
}

var (
	// pastRenames has the index of the command as its key, in 8 bytes, big endian.
	pastRenames = NewTable(Schema[string, pastRename]{Name: "rename"})
	// renameTokens has the tokens of pastRenames: see tokenKey.
	renameTokens = NewTable(Schema[string, renameToken]{Name: "rename-token"})
	// renamedBlobs has the last rename of each blob in pastRenames.
	renamedBlobs = NewTable(Schema[blobKey, renameMark]{Name: "rename-blob"})
	// forgottenRenames has one record: the last rename that was forgotten.
	forgottenRenames = NewTable(Schema[string, renameMark]{Name: "rename-forgotten"})
)

const lastForgotten = "last"

func renameKey(index uint64) string { return string(binary.BigEndian.AppendUint64(nil, index)) }

func renameIndex(key string) uint64 { return binary.BigEndian.Uint64([]byte(key)) }

// Rename is a request to give an object another key in its bucket.
type Rename struct {
	Bucket  BucketName `cbor:"1,keyasint"`
	Born    uint64     `cbor:"2,keyasint"`
	From    string     `cbor:"3,keyasint"`
	FromRev uint64     `cbor:"4,keyasint"`
	To      string     `cbor:"5,keyasint"`
	ToRev   *uint64    `cbor:"6,keyasint,omitempty"` // 0: there must be no object; nil: any may be replaced
	Token   string     `cbor:"7,keyasint"`
	Asked   []byte     `cbor:"8,keyasint"` // a digest of the request
	Now     int64      `cbor:"9,keyasint"` // Unix time in ms
}

// Source returns the object that is renamed.
func (c *Rename) Source() ObjectID { return NewObjectID(c.Bucket, c.From) }

// Destination returns what it becomes.
func (c *Rename) Destination() ObjectID { return NewObjectID(c.Bucket, c.To) }

// Repeats reports whether the destination's group remembers a rename with the token, and whether that was the same
// request.
func (c *Rename) Repeats(v *View) (used, same bool) {
	if receipt, _ := RenameReceipts.Get(v, c.ReceiptKey()); receipt.Asked != nil {
		return true, bytes.Equal(receipt.Asked, c.Asked)
	}
	return c.TokenUsed(v)
}

// TokenUsed is like Repeats for any group, but knows only the renames in which that has taken part.
func (c *Rename) TokenUsed(v *View) (used, same bool) {
	past, used := renameTokens.Get(v, c.tokenKey())
	return used, used && bytes.Equal(past.Asked, c.Asked)
}

// tokenKey has Born, so that a bucket does not inherit the tokens of an earlier one with its name.
func (c *Rename) tokenKey() string { return Key(string(c.Bucket), renameKey(c.Born)+c.Token) }

// ReceiptKey returns the key of the rename in RenameReceipts.
func (c *Rename) ReceiptKey() string {
	return Key(string(c.Destination()), strconv.FormatUint(c.Born, 10), c.Token)
}

func (c *Rename) checkSource(v *View) error {
	if c.FromRev == 0 || c.From == c.To {
		return RefuseID(ErrConflict, c.Source())
	}
	return c.checkKey(v, c.Source(), &c.FromRev)
}

func (c *Rename) checkDestination(v *View) error {
	if used, _ := c.Repeats(v); used {
		return RefuseID(ErrConflict, c.Destination())
	}
	return c.checkKey(v, c.Destination(), c.ToRev)
}

func (c *Rename) checkKey(v *View, id ObjectID, rev *uint64) error {
	if err := NotRenaming(v, id); err != nil {
		return err
	}
	gate, err := gateOpen(v, c.Bucket, c.Born)
	if err != nil {
		return err
	}
	if head, _ := ObjectHeads.Get(v, id); gate.Versioning != Unversioned || rev != nil && head.Rev != *rev {
		return RefuseID(ErrConflict, id)
	}
	return nil
}

func (c *Rename) putDestination(w *Writer, o Object) {
	id := c.Destination()
	if old, ok := Objects.Get(&w.View, id); ok {
		dropBytes(w, old, c.Now)
	}
	o.Imported = nil // the import's source does not have this key
	Objects.Put(w, id, o)
	tellCreated(w, id, &o)
}

func (c *Rename) deleteSource(w *Writer, o *Object) {
	Objects.Delete(w, c.Source())
	detail := map[string]string{"deletion-type": "Permanently Deleted", "reason": "RenameObject"}
	w.tellObject(c.Source(), o, "Object Deleted", detail)
}

func (c *Rename) remember(w *Writer, blob *BlobRef, parts []BlobRef) {
	pastRenames.Put(w, renameKey(w.index), pastRename{At: c.Now, Token: c.tokenKey(), Blob: blob, Parts: parts})
	renameTokens.Put(w, c.tokenKey(), renameToken{c.Asked})
	if blob != nil {
		renamedBlobs.Put(w, blob.ID.key(), renameMark{w.index})
	}
}

// putReceipt drops the aborted attempts, because a used token keeps them from committing.
func (c *Rename) putReceipt(w *Writer, attempt UploadID) {
	RenameReceipts.Put(w, c.ReceiptKey(), RenameReceipt{At: c.Now, Asked: c.Asked, Committed: attempt})
}

// RenameObject carries out a rename whose keys are in one group. The bytes of the object that it replaces become
// garbage. It is refused with ErrConflict when the bucket has no open gate with this Born, when it has versioning, when
// a record has another Rev than the proposer saw, and when the token was used already.
type RenameObject struct {
	Rename
	Receipt bool `cbor:"10,keyasint,omitempty"` // write one, so that the token survives a split; from level 3
}

func (c *RenameObject) Check(v *View) error {
	if err := c.checkSource(v); err != nil {
		return err
	}
	return c.checkDestination(v)
}

func (c *RenameObject) Record(w *Writer) {
	o, _ := Objects.Get(&w.View, c.Source())
	c.putDestination(w, o)
	c.deleteSource(w, &o)
	c.remember(w, o.Blob, nil)
	if c.Receipt {
		c.putReceipt(w, "")
	}
}

// BlobRenamed reports whether a rename is remembered that has taken a blob to another key.
func BlobRenamed(v *View, id BlobID) bool { return renamedBlobs.Has(v, id.key()) }

// RenamedAfter returns the blobs of up to limit renames behind a log entry, and the index after which to go on. That is the view's own when
// no rename is left. It returns ErrNotFound if such a rename was forgotten already.
func RenamedAfter(v *View, index uint64, limit int) (blobs []BlobRef, next uint64, err error) {
	if last, _ := forgottenRenames.Get(v, lastForgotten); last.Index > index {
		return nil, 0, Errorf(ErrNotFound, "renames after entry %d", index)
	}
	for key, x := range pastRenames.From(v, renameKey(index+1)) {
		if x.Blob != nil {
			blobs = append(blobs, *x.Blob)
		}
		blobs = append(blobs, x.Parts...)
		if limit -= 1 + len(x.Parts); limit <= 0 {
			return blobs, renameIndex(key), nil
		}
	}
	return blobs, v.Index(), nil
}

// ForgetRenames removes what is remembered of the oldest renames, up to forgottenAtOnce of them. It is refused with ErrNotFound when there is
// nothing to remove.
type ForgetRenames struct {
	Before int64 `cbor:"1,keyasint"` // Unix time in ms
}

const forgottenAtOnce = 1000

func (c *ForgetRenames) Check(v *View) error {
	if len(c.due(v, 1)) == 0 {
		return Errorf(ErrNotFound, "renames to forget")
	}
	return nil
}

func (c *ForgetRenames) due(v *View, limit int) (out []pastRename) {
	for key, x := range pastRenames.From(v, "") {
		if x.At >= c.Before || len(out) == limit {
			break
		}
		x.Rev = renameIndex(key) // without the group's offset
		out = append(out, x)
	}
	return out
}

func (c *ForgetRenames) Record(w *Writer) {
	due := c.due(&w.View, forgottenAtOnce)
	for _, x := range due {
		pastRenames.Delete(w, renameKey(x.Rev))
		renameTokens.Delete(w, x.Token)
		if x.Blob == nil {
			continue
		}
		if last, _ := renamedBlobs.Get(&w.View, x.Blob.ID.key()); last.Index == x.Rev {
			renamedBlobs.Delete(w, x.Blob.ID.key())
		}
	}
	forgottenRenames.Put(w, lastForgotten, renameMark{due[len(due)-1].Rev}) // Check has seen one
}
