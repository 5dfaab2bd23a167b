package s3

import (
	"cmp"
	"context"
	"errors"
	"hash"
	"io"
	"iter"
	"reflect"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// Reasons why an import leaves something as it is.
var (
	ErrChangedHere = errors.New("changed in Hive, so Hive's state was kept")
	ErrLockedHere  = errors.New("locked in Hive, so Hive's state was kept")
)

// Import is the receiving side of `hive s3 import` for one bucket. It is for operators only: it sets times and version
// IDs, and no bucket policy applies.
type Import struct {
	s *Service
	scope
}

// Import returns the Import for a bucket of an account.
func (s *Service) Import(account fsm.AccountID, bucket fsm.BucketName) Import {
	id := string(account)
	root := &principal.Caller{Account: id, ARN: principal.RootARN(id), UserID: id, Root: true, Region: s.cfg.Region}
	return Import{s, scope{caller: root, bucket: bucket}}
}

func (im Import) name() *string { return new(string(im.bucket)) }

// ImportVersion is a version or a delete marker in Hive, or one that is to be imported.
type ImportVersion struct {
	Key      string
	ID       fsm.VersionID // its position among the key's versions, also for a null version
	Null     bool
	Marker   bool
	Size     int64
	Modified int64         // Unix ms
	Imported *fsm.Imported // nil for a user's write
}

// ImportObject is a version with its attributes at the source.
type ImportObject struct {
	ImportVersion
	Headers      fsm.ObjectHeaders
	Lock         fsm.ObjectLock
	Class        types.StorageClass
	Encryption   types.ServerSideEncryption
	Checksum     types.ChecksumAlgorithm
	ChecksumType types.ChecksumType
	Parts        []int64 // sizes; nil unless it is a multipart object
}

// ImportQuery selects a page of versions.
type ImportQuery struct {
	Key  string // "" for all keys
	From string // Next of the previous page
}

// ImportPage has versions in the order of their keys, for each key the newest first.
type ImportPage struct {
	Versions []ImportVersion
	Next     string // "" on the last page
}

var importListing = newListing("s3.list-imports", func(bucket fsm.BucketName) rows[ImportVersion] {
	return func(v *fsm.View, from string) iter.Seq2[string, ImportVersion] {
		return func(yield func(string, ImportVersion) bool) {
			for name, line := range versionsIn(bucket)(v, from) {
				key, _, _ := strings.Cut(name, "\x00")
				o, _ := fsm.ExactVersion(v, fsm.NewObjectID(bucket, key), line.Version)
				if !yield(name, ImportVersion{key, o.Version, o.IsNull(), o.Marker, o.Size, o.Modified, o.Imported}) {
					return
				}
			}
		}
	}
})

// Versions lists the bucket's versions and delete markers.
func (im Import) Versions(ctx context.Context, in ImportQuery) (ImportPage, error) {
	q := listQuery{scope: im.scope, from: in.From, max: 1000}
	if in.Key != "" {
		q.prefix = in.Key + "\x00"
	}
	page, next, err := list(ctx, im.s, q, importListing)
	out := ImportPage{Next: next}
	for _, e := range page {
		out.Versions = append(out.Versions, e.Item)
	}
	return out, err
}

// checked validates an object as PutObject would, and normalizes its headers.
func (im Import) checked(ctx context.Context, o *ImportObject) (t target, err error) {
	if t, err = im.s.target(im.name(), &o.Key); err != nil {
		return t, err
	}
	if o.Imported == nil {
		return t, errors.New("the version has no source")
	}
	h := &o.Headers
	h.ContentEncoding = storedEncoding(h.ContentEncoding)
	if h.UserMeta, err = userMeta(h.UserMeta); err != nil {
		return t, err
	}
	var tags []types.Tag
	for k, v := range h.Tags {
		tags = append(tags, types.Tag{Key: &k, Value: &v})
	}
	if len(tags) == 0 {
		h.Tags = nil
	}
	if _, err = objectTags(tags); err != nil || o.Lock == (fsm.ObjectLock{}) {
		return t, err
	}
	return t, im.s.lockable(ctx, im.scope, t.id)
}

// Put stores a version, but only once body has returned io.EOF. So the sender can verify all bytes and then withdraw.
func (im Import) Put(ctx context.Context, o ImportObject, body io.Reader) error {
	t, err := im.checked(ctx, &o)
	if err != nil {
		return err
	}
	if !o.ID.Valid() || o.Size < 0 || len(o.Parts) > maxPartNumber {
		return errors.New("invalid version ID, size or number of parts")
	}
	if !IsStorageClass(o.Class) {
		o.Class = ""
	}
	im.imported = &o
	if err := im.abortUploads(ctx, t); err != nil {
		return err
	}
	if err := im.s.admitObject(ctx, im.scope, t, o.Size); err != nil {
		return err
	}
	if len(o.Parts) > 0 {
		return importError(im.putParts(ctx, t, body))
	}
	return importError(im.putWhole(ctx, t, body))
}

// IsStorageClass reports whether Hive has a storage class. Objects of others, such as MinIO's tiers, become STANDARD.
func IsStorageClass(class types.StorageClass) bool { return checkClass(class) == nil }

// NewChecksum returns the hash of a checksum algorithm, or the default one if that is unknown.
func NewChecksum(name types.ChecksumAlgorithm) hash.Hash {
	known, _ := algorithmNamed(name)
	return cmp.Or(known, defaultSum).new()
}

func importError(err error) error {
	switch {
	case errors.Is(err, fsm.ErrInUse):
		return ErrChangedHere
	case errors.Is(err, fsm.ErrDenied):
		return ErrLockedHere
	}
	return err
}

func (im Import) putWhole(ctx context.Context, t target, body io.Reader) error {
	o, put := im.imported, &fsm.PutObject{Bucket: t.bucket, Key: t.key}
	if put.Object.Marker = o.Marker; o.Marker {
		return im.s.commit(ctx, im.scope, t, stored{}, put)
	}
	u, err := bodyOf(body, &o.Size, nil)
	if err != nil {
		return err
	}
	if u.sum, err = algorithmNamed(cmp.Or(o.Checksum, defaultSum.name)); err != nil {
		return err
	}
	if u.crypt, err = im.s.encrypt(ctx, objectScope{im.scope, t.key}, cryptWish{method: o.Encryption}); err != nil {
		return err
	}
	blob, err := im.s.store(ctx, t, u)
	if err != nil {
		return err
	}
	put.Object.Size, put.Object.MD5, put.Object.Sum, put.Object.Crypt = blob.size, blob.md5, blob.sum, u.crypt.record()
	return im.s.commit(ctx, im.scope, t, blob, put)
}

// importUpload is the content type of an import's incomplete uploads. No header can have this value.
const importUpload = "\nimport"

// abortUploads removes the parts of an earlier attempt.
func (im Import) abortUploads(ctx context.Context, t target) error {
	var ids []fsm.UploadID
	err := im.s.read(ctx, im.scope, t.id, func(v *fsm.View) error {
		for key, u := range fsm.Uploads.Scan(v, fsm.NewUploadKey(t.bucket, t.key, "")) {
			if _, _, id := key.Split(); u.ContentType == importUpload {
				ids = append(ids, id)
			}
		}
		return nil
	})
	for _, id := range ids {
		err = errors.Join(err, im.abort(ctx, t, id))
	}
	return err
}

func (im Import) abort(ctx context.Context, t target, id fsm.UploadID) error {
	err := im.s.propose(ctx, t.id, &fsm.AbortUpload{Bucket: t.bucket, Key: t.key, ID: id, Now: im.s.now()})
	if errors.Is(err, fsm.ErrNotFound) {
		return nil
	}
	return err
}

func (im Import) putParts(ctx context.Context, t target, body io.Reader) (err error) {
	o := im.imported
	created, err := im.s.CreateMultipartUpload(context.WithoutCancel(ctx), im.caller, &sdk.CreateMultipartUploadInput{
		Bucket: im.name(), Key: &o.Key, ContentType: new(importUpload), ServerSideEncryption: o.Encryption,
		ChecksumAlgorithm: o.Checksum, ChecksumType: o.ChecksumType,
	})
	if err != nil {
		return err
	}
	q := &completion{scope: im.scope, target: t, id: fsm.UploadID(*created.UploadId)}
	q.in = &sdk.CompleteMultipartUploadInput{MpuObjectSize: &o.Size}
	defer func() {
		if err != nil {
			err = errors.Join(err, im.abort(context.WithoutCancel(ctx), t, q.id))
		}
	}()
	for i, size := range o.Parts {
		in := &sdk.UploadPartInput{
			Bucket: im.name(), Key: &o.Key, UploadId: created.UploadId, PartNumber: new(int32(i + 1)),
			ContentLength: &size, Body: io.LimitReader(body, size),
		}
		if i == len(o.Parts)-1 {
			in.Body = body // to its end
		}
		part, err := im.s.UploadPart(ctx, im.caller, in)
		if err != nil {
			return err
		}
		q.listed = append(q.listed, types.CompletedPart{PartNumber: in.PartNumber, ETag: part.ETag})
	}
	_, err = im.s.complete(ctx, q)
	return err
}

// giveImported is give for an imported version.
func (s *Service) giveImported(ctx context.Context, sc objectScope, gate fsm.Gate, o *fsm.Object) (err error) {
	from, id := sc.imported, fsm.NewObjectID(sc.bucket, sc.key)
	o.Imported = new(*from.Imported)
	o.Imported.At = s.now()
	o.Version, o.Null, o.Modified = from.ID, from.Null, from.Modified
	o.ObjectHeaders, o.Lock, o.Class = from.Headers, from.Lock, storedClass(from.Class)
	if gate.Versioning == fsm.Unversioned {
		if !o.Null || o.Marker {
			return errors.New("the source has versions, but the bucket in Hive has no versioning")
		}
		o.Version, o.Null = "", false
	}
	if o.Replication, err = s.copiesOf(sc.bucket, sc.key, o); err != nil {
		return err
	}
	return s.peekKey(ctx, id, func(v *fsm.View) error { return fsm.FitsImport(v, gate, id, o) })
}

// Update gives an imported version the headers, tags and lock of o, and reports whether they differed.
func (im Import) Update(ctx context.Context, o ImportObject) (changed bool, err error) {
	t, err := im.checked(ctx, &o)
	if err != nil {
		return false, err
	}
	err = im.s.read(ctx, im.scope, t.id, func(v *fsm.View) error {
		have, ok := fsm.ExactVersion(v, t.id, o.ID)
		changed = ok && (have.Lock != o.Lock || !reflect.DeepEqual(have.ObjectHeaders, o.Headers))
		return nil
	})
	if err != nil || !changed {
		return false, err
	}
	return true, im.revise(ctx, t, o.ImportVersion, &fsm.ReviseImported{Headers: o.Headers, Lock: o.Lock})
}

// Delete permanently deletes an imported version.
func (im Import) Delete(ctx context.Context, x ImportVersion) error {
	t, err := im.checked(ctx, &ImportObject{ImportVersion: x})
	if err != nil {
		return err
	}
	return im.revise(ctx, t, x, &fsm.ReviseImported{Delete: true})
}

func (im Import) revise(ctx context.Context, t target, x ImportVersion, cmd *fsm.ReviseImported) error {
	cmd.Bucket, cmd.Key, cmd.Version, cmd.Imported, cmd.Now = t.bucket, t.key, x.ID, *x.Imported, im.s.agreed(ctx)
	return importError(im.s.write(ctx, im.scope, t.id, func(gate fsm.Gate) error {
		cmd.Born = gate.Born
		return im.s.propose(ctx, t.id, cmd)
	}))
}

// Read writes the content of an imported version to w.
func (im Import) Read(ctx context.Context, x ImportVersion, w io.Writer) error {
	version := string(x.ID)
	if x.Null {
		version = fsm.NullVersion
	}
	out, err := im.s.GetObject(ctx, im.caller, &sdk.GetObjectInput{Bucket: im.name(), Key: &x.Key, VersionId: &version})
	if err != nil {
		return err
	}
	_, err = io.Copy(w, out.Body)
	return errors.Join(err, out.Body.Close())
}
