package fsm

import "slices"

// RenameIntent locks the source of a rename whose destination is in another index group. The steps are:
//
//	source       BeginRename                  writes the intent; the object can be neither read nor changed
//	destination  CommitRename or AbortRename  the first of them decides, and leaves that in the RenameReceipt
//	source       EndRename                    removes the intent, and the object if the rename is committed
//
// Only the request commits. Any node may abort, and end the rename as the receipt says. Intents and receipts move with
// their keys in a split.
type RenameIntent struct {
	Meta
	RenameAttempt
	// Owed has the object's pending shards meanwhile. Their rows are keyed by blob, so the two records of a committed
	// rename would share them if a split or another rename brought both into one group.
	Owed   []OwedShards `cbor:"21,keyasint,omitempty"`
	Origin Origin       `cbor:"22,keyasint"` // for the notice of the deletion, whichever node ends the rename
}

// RenameAttempt is one try to carry out a rename between groups.
type RenameAttempt struct {
	Rename
	// ID is random. It also names the destination's manifest, which must not be shared with the source either.
	ID UploadID `cbor:"20,keyasint"`
}

// RenameIntents are keyed by the source.
var RenameIntents = NewTable(Schema[ObjectID, RenameIntent]{Name: "rename-intent", Spanned: true})

// NotRenaming returns ErrMoved while a rename has locked a key, so that callers wait as they do for a split. Everything
// that serves or changes a current object must check it: the object's blobs may belong to the destination already.
func NotRenaming(v *View, id ObjectID) error {
	if RenameIntents.Has(v, id) {
		return errKeyMoved()
	}
	return nil
}

// RenameReceipt records what has become of the renames to one key with one token.
type RenameReceipt struct {
	Meta
	At        int64      `cbor:"1,keyasint"`           // Unix time in ms
	Asked     []byte     `cbor:"2,keyasint,omitempty"` // of the request that has succeeded
	Committed UploadID   `cbor:"3,keyasint,omitempty"` // its attempt, if it was between groups
	Aborted   []UploadID `cbor:"4,keyasint,omitempty"`
}

// RenameReceipts are keyed by Rename.ReceiptKey.
var RenameReceipts = NewTable(Schema[string, RenameReceipt]{Name: "rename-receipt", Spanned: true})

// Committed reports whether the attempt has taken effect. v is of the destination's group.
func (a *RenameAttempt) Committed(v *View) bool {
	receipt, _ := RenameReceipts.Get(v, a.ReceiptKey())
	return receipt.Committed == a.ID
}

// BeginRename locks the source. It is refused as RenameObject is.
type BeginRename struct{ RenameAttempt }

func (c *BeginRename) Check(v *View) error { return c.checkSource(v) }

func (c *BeginRename) Record(w *Writer) {
	owed := ContentOf(&w.View, c.Source()).Owed
	for _, row := range owed {
		dropOwed(w, row)
	}
	RenameIntents.Put(w, c.Source(), RenameIntent{RenameAttempt: c.RenameAttempt, Owed: owed, Origin: w.origin})
}

// ObjectContent is a current object with the records that it refers to.
type ObjectContent struct {
	Object Object       `cbor:"1,keyasint"`
	Parts  []Part       `cbor:"2,keyasint,omitempty"`
	Owed   []OwedShards `cbor:"3,keyasint,omitempty"`
}

// ContentOf returns the zero value if there is no such object.
func ContentOf(v *View, id ObjectID) (c ObjectContent) {
	if c.Object, _ = Objects.Get(v, id); c.Object.Upload != "" {
		manifest, _ := Manifests.Get(v, c.Object.Upload)
		c.Parts = manifest.Parts
	}
	blobs := c.partBlobs()
	if c.Object.Blob != nil {
		blobs = append(blobs, *c.Object.Blob)
	}
	for _, blob := range blobs {
		if row, ok := OwedOf(v, blob.ID); ok {
			c.Owed = append(c.Owed, row)
		}
	}
	return c
}

func (c *ObjectContent) partBlobs() (blobs []BlobRef) {
	for i := range c.Parts {
		if blob := c.Parts[i].Blob; blob != nil {
			blobs = append(blobs, *blob)
		}
	}
	return blobs
}

// CommitRename writes the destination. It is refused as RenameObject is, and with ErrConflict after AbortRename.
type CommitRename struct {
	RenameAttempt
	Content ObjectContent `cbor:"21,keyasint"`
}

func (c *CommitRename) Check(v *View) error {
	receipt, _ := RenameReceipts.Get(v, c.ReceiptKey())
	// A rename waits only for the lock of a higher key, so a cycle of renames cannot deadlock.
	if slices.Contains(receipt.Aborted, c.ID) || c.To < c.From && RenameIntents.Has(v, c.Destination()) {
		return RefuseID(ErrConflict, c.Destination())
	}
	return c.checkDestination(v)
}

func (c *CommitRename) Record(w *Writer) {
	o := c.Content.Object
	if o.Upload != "" {
		o.Upload = c.ID
		Manifests.Put(w, o.Upload, Manifest{Parts: c.Content.Parts})
	}
	for _, row := range c.Content.Owed {
		RecordOwed(w, row.Ref, row.Owed)
	}
	c.putDestination(w, o)
	c.remember(w, o.Blob, c.Content.partBlobs())
	c.putReceipt(w, c.ID)
}

// AbortRename ensures that an attempt never commits. It is refused with ErrExists if it has.
type AbortRename struct {
	RenameAttempt
	At int64 `cbor:"21,keyasint"` // Unix time in ms
}

func (c *AbortRename) Check(v *View) error {
	if c.Committed(v) {
		return RefuseID(ErrExists, c.Destination())
	}
	return nil
}

func (c *AbortRename) Record(w *Writer) {
	if receipt, _ := RenameReceipts.Get(&w.View, c.ReceiptKey()); !slices.Contains(receipt.Aborted, c.ID) {
		receipt.At, receipt.Aborted = max(receipt.At, c.At), append(receipt.Aborted, c.ID)
		RenameReceipts.Put(w, c.ReceiptKey(), receipt)
	}
}

// EndRename unlocks the source. It does nothing if the attempt has ended already.
type EndRename struct {
	Source    ObjectID `cbor:"1,keyasint"`
	ID        UploadID `cbor:"2,keyasint"`
	Committed bool     `cbor:"3,keyasint,omitempty"`
}

func (c *EndRename) Check(v *View) error { return v.Owns(c.Source) }

func (c *EndRename) Record(w *Writer) {
	intent, ok := RenameIntents.Get(&w.View, c.Source)
	if !ok || intent.ID != c.ID {
		return
	}
	RenameIntents.Delete(w, c.Source)
	if !c.Committed {
		for _, row := range intent.Owed {
			RecordOwed(w, row.Ref, row.Owed)
		}
		return
	}
	o, _ := Objects.Get(&w.View, c.Source)
	if o.Upload != "" {
		Manifests.Delete(w, o.Upload)
	}
	forgetReplicas(w, c.Source, &o) // the bucket may have got versioning and rules since the commit
	w.origin = intent.Origin
	intent.deleteSource(w, &o)
	intent.remember(w, o.Blob, nil)
}

// ForgetReceipts removes receipts, except those that have changed or left the group. Its proposer must have seen that
// no intent needs them.
type ForgetReceipts struct {
	Receipts []SeenReceipt `cbor:"1,keyasint"`
}

// SeenReceipt names a receipt and the revision in which the proposer saw it.
type SeenReceipt struct {
	Key string `cbor:"1,keyasint"`
	Rev uint64 `cbor:"2,keyasint"`
}

func (c *ForgetReceipts) Check(*View) error { return nil }

func (c *ForgetReceipts) Record(w *Writer) {
	for _, x := range c.Receipts {
		if w.Owns(ObjectID(x.Key)) != nil {
			continue
		}
		if receipt, ok := RenameReceipts.Get(&w.View, x.Key); ok && receipt.Rev == x.Rev {
			RenameReceipts.Delete(w, x.Key)
		}
	}
}
