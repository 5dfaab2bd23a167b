package fsm

import (
	"encoding/base32"
	"encoding/binary"
	"strings"
)

// Versioning tells whether a bucket keeps the objects that others replace.
type Versioning uint8

// The values of Versioning. A bucket that has had versions never becomes Unversioned again.
const (
	Unversioned Versioning = iota
	VersioningEnabled
	VersioningSuspended // new objects replace the null version
)

// VersionID identifies a version of an object among those of its key. The ids of a key sort from the newest to the
// oldest version: an id is the complement of its time and 12 random bytes. An object that was stored before its bucket
// had versioning has an empty id and is older than all others.
type VersionID string

// versionIDs preserves the order of the encoded bytes.
var versionIDs = base32.NewEncoding("0123456789abcdefghijklmnopqrstuv").WithPadding(base32.NoPadding)

// versionIDSize is the length of a VersionID.
const versionIDSize = 32

// NewVersionID returns the id of a version that is created at a time, in nanoseconds.
func NewVersionID(at uint64, random [12]byte) VersionID {
	return VersionID(versionIDs.EncodeToString(append(binary.BigEndian.AppendUint64(nil, ^at), random[:]...)))
}

// Valid reports whether the id has the form that NewVersionID gives it.
func (id VersionID) Valid() bool {
	_, err := versionIDs.DecodeString(string(id))
	return err == nil && len(id) == versionIDSize
}

// At returns the time in an id, or 0 for an object that is older than its bucket's versioning.
func (id VersionID) At() uint64 {
	raw, err := versionIDs.DecodeString(string(id))
	if err != nil || len(raw) < 8 {
		return 0
	}
	return ^binary.BigEndian.Uint64(raw)
}

// VersionKey is an ObjectID, a zero byte and a VersionID. The versions of a key are therefore adjacent, the newest one
// first.
type VersionKey string

// oldestVersion stands for an empty VersionID in a VersionKey. It sorts after every other.
const oldestVersion = "~"

func NewVersionKey(id ObjectID, version VersionID) VersionKey {
	if version == "" {
		version = oldestVersion
	}
	return VersionKey(string(id) + "\x00" + string(version))
}

// Split is the inverse of NewVersionKey.
func (k VersionKey) Split() (ObjectID, VersionID) {
	i := strings.LastIndexByte(string(k), 0)
	if i < 0 {
		return ObjectID(k), ""
	}
	id, version := ObjectID(k[:i]), VersionID(k[i+1:])
	if version == oldestVersion {
		version = ""
	}
	return id, version
}

// Versions has the delete markers, and the objects that newer versions have replaced. If the newest version of a key is
// an object, it is in Objects, so that buckets with and without versions are read and listed in the same way.
var Versions = NewTable(Schema[VersionKey, Object]{
	Name: "object-version", Spanned: true, Watch: meterObjects[VersionKey](atVersions), Watched: Metered[VersionKey],
})

// VersionHeads reads the records of Versions without the fields that a listing does not need.
var VersionHeads = NewTable(Schema[VersionKey, ObjectLine]{Name: Versions.Name, Spanned: true})

// nullVersions has the key's null version if that is in Versions.
var nullVersions = NewTable(Schema[ObjectID, nullVersion]{Name: "null-version", Spanned: true})

type nullVersion struct {
	Version VersionID `cbor:"1,keyasint,omitempty"`
}

// NullVersion is what clients call the version that objects have without versioning. A key has at most one.
const NullVersion = "null"

// Shown returns the version id as clients see it.
func (h *ObjectHead) Shown() string {
	if h.IsNull() {
		return NullVersion
	}
	return string(h.Version)
}

// IsNull reports whether the object is its key's null version.
func (h *ObjectHead) IsNull() bool { return h.Version == "" || h.Null }

// FindVersion returns a version of an object, which may be a delete marker, and whether it is the newest. version is
// what Shown returns; "" asks for the newest.
func FindVersion(v *View, id ObjectID, version string) (o Object, latest, ok bool) {
	o, current := Objects.Get(v, id)
	if current && (version == "" || o.Shown() == version) {
		return o, true, true
	}
	if version == "" {
		o, ok = firstVersion(v, id)
		return o, ok, ok
	}
	exact := VersionID(version)
	if version == NullVersion {
		null, known := nullVersions.Get(v, id)
		if !known {
			return Object{}, false, false
		}
		exact = null.Version
	}
	o, ok = Versions.Get(v, NewVersionKey(id, exact))
	if !ok || o.Shown() != version {
		return Object{}, false, false
	}
	return o, !current && NewestVersion(v, id) == o.Version, true
}

// firstVersion returns the newest version of a key that Versions has.
func firstVersion(v *View, id ObjectID) (Object, bool) {
	for _, o := range Versions.Scan(v, VersionKey(id)+"\x00") {
		return o, true
	}
	return Object{}, false
}

// NewestVersion returns the id of a key's newest version, or "" if there is none.
func NewestVersion(v *View, id ObjectID) VersionID {
	if head, ok := ObjectHeads.Get(v, id); ok {
		return head.Version
	}
	for _, head := range VersionHeads.Scan(v, VersionKey(id)+"\x00") {
		return head.Version
	}
	return ""
}

// fitsVersions refuses a new version with ErrConflict if the bucket's versioning has changed since it was made, or if
// the key has got a newer version. A version that was recorded already is accepted, because its command may have been
// proposed twice. A replica may be older than the versions that the key has.
func fitsVersions(v *View, g Gate, id ObjectID, o *Object) error {
	if err := v.Owns(id); err != nil { // Record would notice it too, but has to repeat its whole batch then
		return err
	}
	if err := NotRenaming(v, id); err != nil {
		return err
	}
	if o.Imported != nil {
		return FitsImport(v, g, id, o)
	}
	version := o.Version
	if (g.Versioning == Unversioned) != (version == "") || o.Null != (g.Versioning == VersioningSuspended) {
		return RefuseID(ErrConflict, id)
	}
	if version == "" || o.Replication.IsReplica() {
		return nil
	}
	if newest := NewestVersion(v, id); newest != "" && version > newest && !Versions.Has(v, NewVersionKey(id, version)) {
		return RefuseID(ErrConflict, id)
	}
	return nil
}

// recorded reports whether a version was recorded already.
func recorded(v *View, id ObjectID, version VersionID) bool {
	head, ok := ObjectHeads.Get(v, id)
	return ok && head.Version == version || Versions.Has(v, NewVersionKey(id, version))
}

// addVersion records a version as the newest one of its key. The object that it replaces remains as an older version.
// If the new version is the null version, it removes the previous null version. A replica or an imported version
// takes its place among the versions that are there already.
func addVersion(w *Writer, id ObjectID, o Object) {
	if recorded(&w.View, id, o.Version) {
		return
	}
	if o.Null {
		dropNullVersion(w, id, o.written())
	}
	if o.Imported != nil {
		promoteVersion(w, id) // the dropped version may have been the current one
	}
	if o.Replication.IsReplica() || o.Imported != nil {
		if newest := NewestVersion(&w.View, id); newest != "" && newest < o.Version { // ids sort from the newest to the oldest
			keepVersion(w, id, o)
			return
		}
	}
	if old, ok := Objects.Get(&w.View, id); ok {
		Objects.Delete(w, id)
		keepVersion(w, id, old)
	}
	if o.Marker {
		keepVersion(w, id, o)
	} else {
		Objects.Put(w, id, o)
	}
}

func keepVersion(w *Writer, id ObjectID, o Object) {
	Versions.Put(w, NewVersionKey(id, o.Version), o)
	if o.IsNull() {
		nullVersions.Put(w, id, nullVersion{o.Version})
	}
}

func forgetVersion(w *Writer, id ObjectID, o Object) {
	Versions.Delete(w, NewVersionKey(id, o.Version))
	if o.IsNull() {
		nullVersions.Delete(w, id)
	}
}

func dropNullVersion(w *Writer, id ObjectID, now int64) {
	if o, _, ok := FindVersion(&w.View, id, NullVersion); ok {
		dropVersion(w, id, o, now)
	}
}

// dropVersion removes a version for ever. Its bytes become garbage.
func dropVersion(w *Writer, id ObjectID, o Object, now int64) {
	dropBytes(w, o, now)
	forgetReplicas(w, id, &o)
	if head, ok := ObjectHeads.Get(&w.View, id); ok && head.Version == o.Version {
		Objects.Delete(w, id)
	} else {
		forgetVersion(w, id, o)
	}
}

// promoteVersion makes the newest of the remaining versions the current object, unless that is a delete marker.
func promoteVersion(w *Writer, id ObjectID) {
	if Objects.Has(&w.View, id) {
		return
	}
	if first, ok := firstVersion(&w.View, id); ok && !first.Marker {
		forgetVersion(w, id, first)
		Objects.Put(w, id, first)
	}
}

// changeVersion changes the record of an existing version without creating a new one.
func changeVersion(w *Writer, id ObjectID, version string, change func(*Object)) (o Object, ok bool) {
	if o, _, ok = FindVersion(&w.View, id, version); !ok || o.Marker {
		return o, false
	}
	change(&o)
	if head, current := ObjectHeads.Get(&w.View, id); current && head.Version == o.Version {
		Objects.Put(w, id, o)
	} else {
		Versions.Put(w, NewVersionKey(id, o.Version), o)
	}
	return o, true
}

// ObjectVersion names a version of an object.
type ObjectVersion struct {
	Key     string `cbor:"1,keyasint"`
	Version string `cbor:"2,keyasint"` // as ObjectHead.Shown returns it
}

// DeleteVersions removes versions of objects for ever and skips those that do not exist. If a version was the newest of
// its key, the next one takes its place. It is refused with ErrConflict when Born is that of another bucket, with
// ErrDenied when a version is locked, and with the errors of Precondition, which is about the version that is removed.
type DeleteVersions struct {
	Bucket   BucketName      `cbor:"1,keyasint"`
	Born     uint64          `cbor:"2,keyasint"`
	Versions []ObjectVersion `cbor:"3,keyasint"`
	Now      int64           `cbor:"4,keyasint"` // Unix time in ms

	Bypass bool `cbor:"5,keyasint,omitempty"` // removes versions that are retained in governance mode

	Precondition
}

func (c *DeleteVersions) Check(v *View) error {
	if g, ok := Gates.Get(v, c.Bucket); !ok || g.Born != c.Born {
		return RefuseID(ErrConflict, c.Bucket)
	}
	for _, x := range c.Versions {
		id := NewObjectID(c.Bucket, x.Key)
		if err := NotRenaming(v, id); err != nil {
			return err
		}
		o, _, ok := FindVersion(v, id, x.Version)
		if err := c.Precondition.of(&o.ObjectHead, ok && !o.Marker, id); err != nil {
			return err
		}
		if o.Lock.Keeps(v, c.Now, c.Bypass) {
			return RefuseID(ErrDenied, id)
		}
	}
	return nil
}

func (c *DeleteVersions) Record(w *Writer) {
	for _, x := range c.Versions {
		id := NewObjectID(c.Bucket, x.Key)
		o, _, ok := FindVersion(&w.View, id, x.Version)
		if !ok {
			continue
		}
		dropVersion(w, id, o, c.Now)
		promoteVersion(w, id)
		tellDeleted(w, id, &o, "Permanently Deleted")
	}
}
