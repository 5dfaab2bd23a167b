package fsm

import (
	"slices"
	"strings"
)

// Replication is what the record of a version says about its copies in other buckets. The request that writes the version
// decides which buckets get one. A worker makes the copies later: see package s3/replicate.
type Replication struct {
	Replica bool          `cbor:"1,keyasint,omitempty"` // the version itself is a copy
	Copies  []ReplicaCopy `cbor:"2,keyasint,omitempty"`
}

// ReplicaCopy is the copy of a version in another bucket.
type ReplicaCopy struct {
	Bucket  BucketName `cbor:"1,keyasint"`
	Due     ReplicaDue `cbor:"2,keyasint,omitempty"`
	Version string     `cbor:"3,keyasint,omitempty"` // its version id there; "" if there is no copy yet
	Failed  bool       `cbor:"4,keyasint,omitempty"`
	// Changes counts what was due so far. A worker that made an older state of the copy does not settle a newer one.
	Changes uint32 `cbor:"5,keyasint,omitempty"`
}

// ReplicaDue says what a copy lacks.
type ReplicaDue uint8

// These are bits. DueObject stands for the whole object or delete marker.
const (
	DueObject ReplicaDue = 1 << iota
	DueTags
	DueACL
	DueLock
)

// Status returns the status of a version's replication as AWS names it, or "" if it has none.
func (r *Replication) Status() string {
	status := ""
	switch {
	case r == nil:
		return ""
	case r.Replica:
		return "REPLICA"
	case len(r.Copies) > 0:
		status = "COMPLETED"
	}
	for i := range r.Copies {
		if r.Copies[i].Due != 0 {
			return "PENDING"
		}
		if r.Copies[i].Failed {
			status = "FAILED"
		}
	}
	return status
}

// IsReplica reports whether the version is a copy from another bucket.
func (r *Replication) IsReplica() bool { return r != nil && r.Replica }

// Copy returns the copy in a bucket, or nil.
func (r *Replication) Copy(to BucketName) *ReplicaCopy {
	if r == nil {
		return nil
	}
	if i := slices.IndexFunc(r.Copies, func(c ReplicaCopy) bool { return c.Bucket == to }); i >= 0 {
		return &r.Copies[i]
	}
	return nil
}

func (c *ReplicaCopy) lacks(due ReplicaDue) {
	if c.Version == "" {
		due = DueObject
	}
	c.Due, c.Failed = c.Due|due, false
	c.Changes++
}

// ReplicaKey identifies a copy that is due: the bucket, the bucket of the copy, the object's key and the VersionID, with zero
// bytes between them. So the copies between two buckets are adjacent, and among them the versions of a key, the newest first.
type ReplicaKey string

func NewReplicaKey(bucket, to BucketName, key string, version VersionID) ReplicaKey {
	if version == "" {
		version = oldestVersion
	}
	return ReplicaKey(Key(string(bucket), string(to), key, string(version)))
}

// Split is the inverse of NewReplicaKey.
func (k ReplicaKey) Split() (bucket, to BucketName, key string, version VersionID) {
	parts := strings.SplitN(string(k), "\x00", 4)
	if len(parts) != 4 {
		return "", "", "", ""
	}
	if parts[3] != oldestVersion {
		version = VersionID(parts[3])
	}
	return BucketName(parts[0]), BucketName(parts[1]), parts[2], version
}

// DueReplica is a copy that a worker has to make or to change.
type DueReplica struct {
	Since int64 `cbor:"1,keyasint,omitempty"` // Unix time in ms
	Late  bool  `cbor:"2,keyasint,omitempty"` // there was a notice that it is late
}

// DueReplicas has the copies that are due, of the objects of this index group.
var DueReplicas = NewTable(Schema[ReplicaKey, DueReplica]{Name: "replica-due"})

// queueReplicas records which copies of a version are due, after its own record was written.
func queueReplicas(w *Writer, id ObjectID, o *Object) {
	if o.Replication == nil {
		return
	}
	bucket, key := id.Split()
	for i := range o.Replication.Copies {
		k := NewReplicaKey(bucket, o.Replication.Copies[i].Bucket, key, o.Version)
		if due := o.Replication.Copies[i].Due != 0; due && !DueReplicas.Has(&w.View, k) {
			DueReplicas.Put(w, k, DueReplica{Since: w.time})
		}
	}
}

// forgetReplicas is called when a version is removed for ever. Its copies stay.
func forgetReplicas(w *Writer, id ObjectID, o *Object) {
	if o.Replication == nil {
		return
	}
	bucket, key := id.Split()
	for i := range o.Replication.Copies {
		DueReplicas.Delete(w, NewReplicaKey(bucket, o.Replication.Copies[i].Bucket, key, o.Version))
	}
}

// Spreading says where a change of a version's tags, access control list or lock goes.
type Spreading struct {
	Mirrored bool         `cbor:"40,keyasint,omitempty"` // the change comes from another copy, so it goes nowhere else
	To       []BucketName `cbor:"41,keyasint,omitempty"` // get the change although the version is a replica
}

// spread marks what the copies of a version lack after a change.
func (o *Object) spread(due ReplicaDue, s Spreading) {
	if s.Mirrored || o.Replication == nil {
		return
	}
	r := Replication{Replica: o.Replication.Replica, Copies: slices.Clone(o.Replication.Copies)}
	if r.Replica {
		for _, to := range s.To {
			if r.Copy(to) == nil {
				r.Copies = append(r.Copies, ReplicaCopy{Bucket: to, Version: o.Shown()})
			}
		}
	}
	for i := range r.Copies {
		if !r.Replica || slices.Contains(s.To, r.Copies[i].Bucket) {
			r.Copies[i].lacks(due)
		}
	}
	o.Replication = &r
}

var replicationKinds = []KindEntry{
	{1060, Index, func() Command { return new(SettleReplica) }},
	{1061, Index, func() Command { return new(QueueReplicas) }},
	{1062, Index, func() Command { return new(TellLateReplicas) }},
}

// recordedVersion returns the record of a version, which may be a delete marker, and a function that replaces it.
func recordedVersion(v *View, id ObjectID, version VersionID) (o Object, put func(*Writer, Object), ok bool) {
	if o, ok = Objects.Get(v, id); ok && o.Version == version {
		return o, func(w *Writer, o Object) { Objects.Put(w, id, o) }, true
	}
	k := NewVersionKey(id, version)
	o, ok = Versions.Get(v, k)
	return o, func(w *Writer, o Object) { Versions.Put(w, k, o) }, ok
}

// ExactVersion returns the record of a version, which may be a delete marker.
func ExactVersion(v *View, id ObjectID, version VersionID) (Object, bool) {
	o, _, ok := recordedVersion(v, id, version)
	return o, ok
}

// SettleReplica records the result of a worker. It is not refused if the version is gone.
type SettleReplica struct {
	Bucket  BucketName `cbor:"1,keyasint"`
	Key     string     `cbor:"2,keyasint"`
	Version VersionID  `cbor:"3,keyasint,omitempty"`
	To      BucketName `cbor:"4,keyasint"`
	Changes uint32     `cbor:"5,keyasint,omitempty"` // of the ReplicaCopy that the worker has read
	As      string     `cbor:"6,keyasint,omitempty"` // the version id of the copy
	Failed  bool       `cbor:"7,keyasint,omitempty"` // the copy cannot be made

	Told *ReplicaTold `cbor:"8,keyasint,omitempty"` // a notice about the result
}

func (c *SettleReplica) Check(*View) error { return nil }

func (c *SettleReplica) Record(w *Writer) {
	id, due := NewObjectID(c.Bucket, c.Key), NewReplicaKey(c.Bucket, c.To, c.Key, c.Version)
	o, put, ok := recordedVersion(&w.View, id, c.Version)
	if !ok || o.Replication.Copy(c.To) == nil {
		DueReplicas.Delete(w, due)
		return
	}
	copied := o.Replication.Copy(c.To)
	if c.As != "" {
		copied.Version = c.As
	}
	if copied.Changes != c.Changes && !c.Failed { // something else has become due since
		if copied.Due &^= DueObject; copied.Due == 0 {
			copied.Due = DueTags | DueACL | DueLock
		}
		put(w, o)
		return
	}
	copied.Due, copied.Failed = 0, c.Failed
	put(w, o)
	DueReplicas.Delete(w, due)
	if c.Told != nil {
		w.tellReplica(id, &o, c.To, c.Told)
	}
}

// ReplicaWish names a version and the buckets that are to get a copy of it.
type ReplicaWish struct {
	Key     string       `cbor:"1,keyasint"`
	Version VersionID    `cbor:"2,keyasint,omitempty"`
	To      []BucketName `cbor:"3,keyasint"`
}

// QueueReplicas has existing versions copied, also those that were copied before. It skips versions that are gone. It is
// refused with ErrConflict when the bucket has no open gate with this Born.
type QueueReplicas struct {
	Bucket BucketName    `cbor:"1,keyasint"`
	Born   uint64        `cbor:"2,keyasint"`
	Wishes []ReplicaWish `cbor:"3,keyasint,omitempty"`
	Resync *Resync       `cbor:"4,keyasint,omitempty"` // how far the search for versions has come; nil if nobody searches
}

func (c *QueueReplicas) Check(v *View) error {
	if c.Resync != nil && v.ownedSpan().Released { // the search would miss the keys in transit
		return errKeyMoved()
	}
	_, err := gateOpen(v, c.Bucket, c.Born)
	return err
}

func (c *QueueReplicas) Record(w *Writer) {
	for _, x := range c.Wishes {
		id := NewObjectID(c.Bucket, x.Key)
		o, put, ok := recordedVersion(&w.View, id, x.Version)
		if !ok {
			continue
		}
		r := Replication{}
		if o.Replication != nil {
			r = Replication{Replica: o.Replication.Replica, Copies: slices.Clone(o.Replication.Copies)}
		}
		for _, to := range x.To {
			if r.Copy(to) == nil {
				r.Copies = append(r.Copies, ReplicaCopy{Bucket: to})
			}
			r.Copy(to).lacks(DueObject | DueTags | DueACL | DueLock)
		}
		o.Replication = &r
		put(w, o)
		queueReplicas(w, id, &o)
	}
	if c.Resync != nil {
		Resyncs.Put(w, c.Bucket, *c.Resync)
	}
}

// Resync is the progress of a search, in this index group, for existing versions that have no copy yet.
type Resync struct {
	Meta
	Started int64  `cbor:"1,keyasint,omitempty"` // Unix time in ms
	From    string `cbor:"2,keyasint,omitempty"` // where the search continues
	Done    bool   `cbor:"3,keyasint,omitempty"`
	Queued  int64  `cbor:"4,keyasint,omitempty"` // number of versions found
	Again   bool   `cbor:"5,keyasint,omitempty"` // versions that have a copy are queued too
}

// Resyncs has the last search of each bucket.
var Resyncs = NewTable(Schema[BucketName, Resync]{Name: "replica-resync"})

// PairsOfReplicas returns the pairs of buckets between which copies are due.
func PairsOfReplicas(v *View) (pairs [][2]BucketName) {
	from := ReplicaKey("")
	for more := true; more; {
		more = false
		for k := range DueReplicas.From(v, from) {
			bucket, to, _, _ := k.Split()
			pairs, more = append(pairs, [2]BucketName{bucket, to}), true
			from = ReplicaKey(Key(string(bucket), string(to)) + "\x01")
			break
		}
	}
	return pairs
}

// CountDueReplicas calls tell for each pair of buckets with the number of copies that are due, which is at most limit, and with
// the time since when the oldest of these is. more reports whether there are others.
func CountDueReplicas(v *View, limit int, tell func(bucket, to BucketName, count int, more bool, oldest int64)) {
	for _, pair := range PairsOfReplicas(v) {
		n, more, oldest := 0, false, int64(0)
		for _, due := range DueReplicas.Scan(v, ReplicaKey(Key(string(pair[0]), string(pair[1]), ""))) {
			if more = n == limit; more {
				break
			}
			if n++; oldest == 0 || due.Since < oldest {
				oldest = due.Since
			}
		}
		tell(pair[0], pair[1], n, more, oldest)
	}
}
