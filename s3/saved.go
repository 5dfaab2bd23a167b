package s3

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
)

// SavedObject is a version or a delete marker in a backup. Its blobs are copied without decrypting them, so it keeps its
// ETag, its checksums and a customer-provided key.
type SavedObject struct {
	Key     string // in the bucket that receives it
	Object  fsm.Object
	Parts   []fsm.Part
	DataKey []byte // for SSE-S3 and SSE-KMS
	// History keeps the version's ID and time. Otherwise it is a new write, unless the key has an object.
	History bool
}

// BlobSource hands the content of a backup's blob to use.
type BlobSource func(ctx context.Context, ref fsm.BlobRef, use func(io.Reader) error) error

// Blobs returns the blobs with the object's bytes.
func (x SavedObject) Blobs() []fsm.BlobRef {
	return append(refs(x.Object.Blob), manifestRefs(fsm.Manifest{Parts: x.Parts})...)
}

// Has reports whether the bucket has the version already, or an object that it must not replace.
func (im Import) Has(ctx context.Context, x SavedObject) (found bool, err error) {
	id, version := fsm.NewObjectID(im.bucket, x.Key), ""
	if x.History {
		version = x.Object.Shown()
	}
	err = im.s.read(ctx, im.scope, id, func(v *fsm.View) error {
		o, _, ok := fsm.FindVersion(v, id, version)
		found = ok && (x.History || !o.Marker)
		return nil
	})
	return found, err
}

// Restore stores a version without its ACL and lock. It returns ErrChangedHere instead of replacing anything.
func (im Import) Restore(ctx context.Context, x SavedObject, from BlobSource) error {
	t, err := im.s.target(im.name(), &x.Key)
	if err != nil {
		return err
	}
	o := fsm.Object{ObjectHead: x.Object.ObjectHead, ObjectHeaders: x.Object.ObjectHeaders}
	o.Meta, o.Owner = fsm.Meta{}, ""
	if o.Crypt, err = im.reseal(ctx, x); err != nil {
		return err
	}
	if x.History {
		im.imported = &ImportObject{Headers: o.ObjectHeaders, Class: types.StorageClass(o.Class)}
		im.imported.ImportVersion = ImportVersion{
			// A version from before the bucket's versioning has no ID, and is the oldest.
			ID: cmp.Or(o.Version, fsm.NewVersionID(1, [12]byte{})), Null: o.IsNull(), Modified: o.Modified,
			Imported: &fsm.Imported{Version: o.Shown(), Edited: true}, // so that no import changes it
		}
	}
	if err := im.s.admitObject(ctx, im.scope, t, o.Size); err != nil {
		return err
	}
	r := objectRestore{im, t, from, fsm.Precondition{Absent: !x.History}}
	if x.Object.Upload == "" {
		err = r.whole(ctx, o, x.Object.Blob)
	} else {
		err = r.multipart(ctx, o, x.Parts)
	}
	if codeOf(err) == preconditionFailed.code {
		return ErrChangedHere
	}
	return importError(err)
}

// reseal binds a data key to the bucket that receives it.
func (im Import) reseal(ctx context.Context, x SavedObject) (*fsm.Crypt, error) {
	if x.DataKey == nil {
		return x.Object.Crypt, nil
	}
	c, owner := *x.Object.Crypt, fsm.AccountID(im.caller.Account)
	use := fsm.ObjectKeyUse(im.bucket, c.Context)
	key, err := im.s.kmsKey(ctx, owner, string(c.CustomerKey))
	if err != nil {
		return nil, err
	}
	if key != nil {
		c.Key, err = im.s.cfg.Keys.Encrypt(key, x.DataKey, use)
		return &c, err
	}
	if err := im.s.cfg.Keys.Create(ctx, owner); err != nil {
		return nil, err
	}
	return &c, im.s.local(im.s.cfg.Control, func(v *fsm.View) (err error) {
		c.Key, err = im.s.cfg.Keys.Seal(v, owner, use, x.DataKey)
		return err
	})
}

type objectRestore struct {
	Import
	t    target
	from BlobSource
	when fsm.Precondition
}

func (r objectRestore) copyBlob(ctx context.Context, saved *fsm.BlobRef) (out stored, err error) {
	if saved == nil {
		return out, nil
	}
	err = r.from(ctx, *saved, func(content io.Reader) error {
		ref, owed, err := r.s.cfg.Blobs.Write(ctx, r.t.blobKey(), content, saved.Size)
		out = stored{blob: &ref, owed: owed}
		return err
	})
	return out, err
}

func (r objectRestore) whole(ctx context.Context, o fsm.Object, saved *fsm.BlobRef) error {
	blob, err := r.copyBlob(ctx, saved)
	if err != nil {
		return err
	}
	put := &fsm.PutObject{Bucket: r.bucket, Key: r.t.key, Object: o, Precondition: r.when}
	return r.s.commit(ctx, r.scope, r.t, blob, put)
}

// multipart aborts the uploads of earlier attempts, so the versions of a key must be restored one at a time.
func (r objectRestore) multipart(ctx context.Context, o fsm.Object, parts []fsm.Part) (err error) {
	if err := r.abortUploads(ctx, r.t); err != nil {
		return err
	}
	u := fsm.Upload{ObjectHeaders: fsm.ObjectHeaders{ContentType: importUpload}, Initiated: r.s.now(), Crypt: o.Crypt}
	if o.Upload, err = r.s.newUploadID(u.Initiated); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.abort(context.WithoutCancel(ctx), r.t, o.Upload))
		}
	}()
	err = r.s.write(ctx, r.scope, r.t.id, func(gate fsm.Gate) error {
		create := &fsm.CreateUpload{Bucket: r.bucket, Born: gate.Born, Key: r.t.key, ID: o.Upload, Upload: u}
		return r.s.propose(ctx, r.t.id, create)
	})
	if err != nil {
		return err
	}
	cmd := &fsm.CompleteUpload{Bucket: r.bucket, Key: r.t.key, ID: o.Upload, Object: o, Precondition: r.when}
	for _, part := range parts {
		if err := r.addPart(ctx, cmd, part); err != nil {
			return err
		}
	}
	err = r.s.write(ctx, r.scope, r.t.id, func(gate fsm.Gate) error {
		cmd.Object.Modified = r.s.now()
		if err := r.s.give(ctx, objectScope{r.scope, r.t.key}, gate, &cmd.Object); err != nil {
			return err
		}
		return r.s.propose(ctx, r.t.id, cmd)
	})
	return preconditionOf(err, r.t, conditionName(r.when))
}

func (r objectRestore) addPart(ctx context.Context, to *fsm.CompleteUpload, part fsm.Part) error {
	blob, err := r.copyBlob(ctx, part.Blob)
	if err != nil {
		return err
	}
	part.Meta, part.Blob, part.Modified = fsm.Meta{}, blob.blob, r.s.now()
	number := uint16(len(to.Parts) + 1)
	put := &fsm.PutPart{Bucket: r.bucket, Key: r.t.key, ID: to.ID, Number: number, Part: part, Owed: blob.owed}
	if err := r.s.propose(ctx, r.t.id, put); err != nil {
		return err
	}
	to.Parts = append(to.Parts, fsm.PartChoice{Number: number})
	return r.s.read(ctx, r.scope, r.t.id, func(v *fsm.View) error {
		// A key rotation reseals the upload's data key meanwhile.
		u, open := fsm.Uploads.Get(v, fsm.NewUploadKey(r.bucket, r.t.key, to.ID))
		recorded, _ := fsm.Parts.Get(v, fsm.NewPartKey(to.ID, number))
		if !open || !slices.Equal(refs(recorded.Blob), refs(part.Blob)) {
			return noUpload(to.ID)
		}
		to.Object.Crypt, to.Parts[number-1].Rev = u.Crypt, recorded.Rev
		return nil
	})
}
