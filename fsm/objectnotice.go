package fsm

import (
	"fmt"
	"maps"
)

// Every write of an object records a notice, so these are most of an index group's outbox. The short form stores the facts and leaves
// out the names of the details, which halves the record. It is expanded when it is read. Members of the first release do not know it, so a
// command is recorded in it only if its origin names a later level.
const shortNoticesLevel = 2

// objectFacts is the part of a notice about an object that the short form does not keep in Notice.
type objectFacts struct {
	Bucket  BucketName `cbor:"1,keyasint"`
	Key     string     `cbor:"2,keyasint"`
	Version string     `cbor:"3,keyasint,omitempty"` // "" in a bucket without versions
	Request string     `cbor:"4,keyasint,omitempty"`
	// Requester is nil when the bucket's owner has made the request.
	Requester *AccountID `cbor:"5,keyasint,omitempty"`
	IP        string     `cbor:"6,keyasint,omitempty"`
	Offset    uint64     `cbor:"11,keyasint,omitempty"` // see OwnedSpan

	// The following fields are set for a new object.
	Size  int64  `cbor:"7,keyasint,omitempty"`
	MD5   []byte `cbor:"8,keyasint,omitempty"`
	Parts int    `cbor:"9,keyasint,omitempty"`
	Op    string `cbor:"10,keyasint,omitempty"`
}

const objectCreated = "Object Created"

// expand completes a notice of the short form. Its DetailType is empty for a new object.
func (f *objectFacts) expand(n Noticed) Noticed {
	requester := n.Account
	if f.Requester != nil {
		requester = *f.Requester
	}
	detail := map[string]string{
		"version": "0", "bucket.name": string(f.Bucket), "object.key": f.Key,
		"object.sequencer": fmt.Sprintf("%016X", n.Index+f.Offset),
		"request-id":       f.Request, "requester": string(requester), "source-ip-address": f.IP,
	}
	if f.Version != "" {
		detail["object.version-id"] = f.Version
	}
	if n.DetailType == "" {
		head := ObjectHead{MD5: f.MD5, Parts: f.Parts}
		n.DetailType, detail["object.size#"], detail["object.etag"], detail["reason"] = objectCreated, number(f.Size), head.ETag(), f.Op
	}
	maps.Copy(detail, n.Detail)
	n.Source, n.Resources, n.Detail = "aws.s3", []string{"arn:aws:s3:::" + string(f.Bucket)}, detail
	return n
}

// The following functions record the notices about objects. Tables call their Watch for every change of a record, but
// a version that moves between Objects and Versions is not news.

func tellCreated(w *Writer, id ObjectID, o *Object) {
	w.tellFacts(id, o, Notice{}, objectFacts{Size: o.Size, MD5: o.MD5, Parts: o.Parts, Op: w.origin.Op})
}

func tellDeleted(w *Writer, id ObjectID, o *Object, how string) {
	w.tellObject(id, o, "Object Deleted", map[string]string{"deletion-type": how, "reason": "DeleteObject"})
}

func tellTagged(w *Writer, id ObjectID, o *Object) {
	detail := "Object Tags Added"
	if len(o.Tags) == 0 {
		detail = "Object Tags Deleted"
	}
	w.tellObject(id, o, detail, map[string]string{"object.etag": o.ETag()})
}

func (w *Writer) tellObject(id ObjectID, o *Object, what string, detail map[string]string) {
	w.tellFacts(id, o, Notice{DetailType: what, Detail: detail}, objectFacts{})
}

// tellFacts adds what all notices about objects have, and records the notice.
func (w *Writer) tellFacts(id ObjectID, o *Object, n Notice, f objectFacts) {
	f.Bucket, f.Key = id.Split()
	gate, ok := Gates.Get(&w.View, f.Bucket)
	if !ok {
		return // the bucket and its gate are gone: there is no owner to notify
	}
	n.Account, f.Request, f.IP, f.Offset = gate.Owner, w.origin.Request, w.origin.IP, w.ownedSpan().Offset
	if requester := w.origin.Account; requester != gate.Owner {
		f.Requester = &requester
	}
	if gate.Versioning != Unversioned {
		f.Version = o.Shown()
	}
	if w.origin.Level >= shortNoticesLevel {
		w.keep(n, &f)
	} else {
		w.Publish(f.expand(Noticed{Index: w.index, Notice: n}).Notice)
	}
}
