package fsm

import "strings"

// A meter counts the bytes that a bucket has in one index group: all versions, and the parts of incomplete uploads.
// Only buckets under a byte quota have one. MeterBucket counts existing records in steps while writes continue: a write
// updates the meter if the count has passed its record, and is otherwise left to a later step.
type meter struct {
	Bytes int64  `cbor:"1,keyasint,omitempty"`
	Next  string `cbor:"2,keyasint,omitempty"` // position of the first record that is not counted
}

// A record's position is one of these prefixes and its key. Parts have the position of their upload.
const (
	atObjects  = "1"
	atVersions = "2"
	atUploads  = "3"
	atEnd      = "4"
)

// meterStep is the number of records after which MeterBucket stops. It determines the state, so it must not change.
const meterStep = 5000

var meters = NewTable(Schema[BucketName, meter]{Name: "bucket-meter"})

var meterKinds = []KindEntry{{1095, Index, func() Command { return new(MeterBucket) }}}

func bucketIn[K ~string](key K) BucketName {
	name, _, _ := strings.Cut(string(key), "\x00")
	return BucketName(name)
}

// Metered reports whether a bucket has a meter. key is the bucket's name or the key of one of its records.
func Metered[K ~string](v *View, key K) bool { return meters.Has(v, bucketIn(key)) }

// MeteredBytes returns the bytes of a bucket in an index group, and whether they are counted completely.
func MeteredBytes(v *View, bucket BucketName) (bytes int64, complete bool) {
	m, _ := meters.Get(v, bucket)
	return m.Bytes, m.Next == atEnd || !Gates.Has(v, bucket)
}

func meterObjects[K ~string](table string) func(*Writer, K, *Object, *Object) {
	return func(w *Writer, key K, old, now *Object) {
		var by int64
		if old != nil {
			by -= old.Size
		}
		if now != nil {
			by += now.Size
		}
		w.meter(table, string(key), by)
	}
}

// meter accounts for a change in a record's size.
func (w *Writer) meter(table, key string, by int64) {
	bucket := bucketIn(key)
	if by == 0 || !meters.Has(&w.View, bucket) {
		return
	}
	if m, _ := meters.Get(&w.View, bucket); table+key < m.Next {
		m.add(w, bucket, by)
	}
}

// add also updates the owner's total in this index group.
func (m meter) add(w *Writer, bucket BucketName, by int64) {
	m.Bytes += by
	meters.Put(w, bucket, m)
	gate, _ := Gates.Get(&w.View, bucket)
	w.AddUsage(gate.Owner, QuotaS3Bytes, by)
}

// MeterBucket starts or continues the count of a bucket's bytes, or removes its meter. It is never refused.
type MeterBucket struct {
	Bucket BucketName `cbor:"1,keyasint"`
	Remove bool       `cbor:"2,keyasint,omitempty"`
}

func (c *MeterBucket) Check(*View) error { return nil }

func (c *MeterBucket) Record(w *Writer) {
	m, _ := meters.Get(&w.View, c.Bucket)
	switch {
	case c.Remove:
		m.add(w, c.Bucket, -m.Bytes)
		meters.Delete(w, c.Bucket)
	case Gates.Has(&w.View, c.Bucket):
		count := BucketCount{Bucket: c.Bucket, Next: m.Next}
		count.Step(w.Unbounded()) // records in transit are subtracted when they leave
		m.Next = count.Next
		m.add(w, c.Bucket, count.Bytes)
	}
}

// BucketCount adds up the bytes of a bucket in steps of bounded length.
type BucketCount struct {
	Bucket BucketName
	Bytes  int64
	Next   string // see meter

	left int // records in this step
}

// Step counts the next records and reports whether the count is complete.
func (c *BucketCount) Step(v *View) (complete bool) {
	c.left = meterStep
	size := func(_ string, o *ObjectLine) int64 { return o.Size }
	parts := func(key string, _ *Upload) (bytes int64) {
		_, _, id := UploadKey(key).Split()
		for _, p := range Parts.Scan(v, PartKey(id)) {
			bytes += p.Size
			c.left--
		}
		return bytes
	}
	if countTable(c, v, ObjectHeads, atObjects, size) && countTable(c, v, VersionHeads, atVersions, size) &&
		countTable(c, v, Uploads, atUploads, parts) {
		c.Next = atEnd
	}
	return c.Next == atEnd
}

// countTable reports whether the count has passed the bucket's records in t, whose positions start with at.
func countTable[K ~string, V any](c *BucketCount, v *View, t *Table[K, V], at string,
	size func(string, *V) int64) bool {
	from, within := strings.CutPrefix(max(c.Next, at+Key(string(c.Bucket), "")), at)
	if !within {
		return true
	}
	for key, record := range t.From(v, K(from)) {
		if bucketIn(key) != c.Bucket {
			break
		}
		if c.left--; c.left < 0 {
			c.Next = at + string(key)
			return false
		}
		c.Bytes += size(string(key), &record)
	}
	return true
}

// ByteLimits are the bytes that a bucket and its owner may have, or NoLimit. An index group cannot read quotas, so a
// write carries them, reduced by the usage in the other index groups.
type ByteLimits struct {
	Bucket  int64 `cbor:"1,keyasint"`
	Account int64 `cbor:"2,keyasint"`
}

// Check refuses more bytes with ErrLimit, named QuotaBucketBytes or QuotaS3Bytes. Writes that add none always pass.
func (l *ByteLimits) Check(v *View, bucket BucketName, more int64) error {
	if more <= 0 {
		return nil
	}
	if m, _ := meters.Get(v, bucket); l.Bucket != NoLimit && m.Bytes+more > l.Bucket {
		return OverLimit(QuotaBucketBytes, l.Bucket)
	}
	if gate, _ := Gates.Get(v, bucket); l.Account != NoLimit && UsedOf(v, gate.Owner, QuotaS3Bytes)+more > l.Account {
		return OverLimit(QuotaS3Bytes, l.Account)
	}
	return nil
}

// ReplacedBytes returns the size of the version that a write to a key removes.
func ReplacedBytes(v *View, id ObjectID) int64 {
	if gate, _ := Gates.Get(v, bucketIn(id)); gate.Versioning == VersioningEnabled {
		return 0
	}
	old, _, _ := FindVersion(v, id, NullVersion)
	return old.Size
}
