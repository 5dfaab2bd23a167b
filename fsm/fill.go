package fsm

import (
	"hash/crc32"

	"go.etcd.io/bbolt"
)

// When bbolt splits a page, the first part gets the bucket's FillPercent and the second one the rest. Which split wastes least depends on
// where the next keys go:
//
//   - Keys that grow, such as those of notices and of objects named by date, never come back to the first part. It should be full.
//   - Keys in no order, such as hashes, go to both parts. Halves leave pages 69 % full on average, and a full first part 42 %.
//
// So each node observes the keys of each table. The layout of pages is not a part of the replicated state.
const (
	fullPages = 0.9
	halfPages = 0.5
)

// fillings has what was observed of each table. Only the writing transaction uses it.
type fillings map[string]*filling

// filling observes the keys that are added to a table. A growing key goes in front of the same record as an earlier one did, or to the
// end, however many series grow side by side.
type filling struct {
	successors [256]uint32 // checksums of the keys that followed the last new ones
	scattered  float32     // moving average of the share of new keys that had a new successor
}

// scatteredAbove is above one half, because concurrent clients add growing keys a little out of order.
const scatteredAbove = 0.75

// add notes a new key of a table by its successor, which is nil at the end.
func (f fillings) add(table string, successor []byte) {
	if f == nil {
		return
	}
	t := f[table]
	if t == nil {
		t = new(filling)
		f[table] = t
	}
	sum := crc32.ChecksumIEEE(successor)
	t.scattered -= t.scattered / 64
	if slot := &t.successors[sum%uint32(len(t.successors))]; *slot != sum {
		*slot = sum
		t.scattered += 1.0 / 64
	}
}

// percent returns the FillPercent that suits a table.
func (f fillings) percent(table string) float64 {
	if t := f[table]; t != nil && t.scattered > scatteredAbove {
		return halfPages
	}
	return fullPages
}

// prepare returns the bucket of a table in which key is about to be written, and the value that key has now, or nil.
func (w *Writer) prepare(table string, key []byte) (*bbolt.Bucket, []byte) {
	bucket := w.makeTable(table)
	k, have := pages{w.cursor(bucket), &w.View, table}.find(key)
	if string(k) != string(key) {
		w.fillings.add(table, k)
		have = nil
	}
	bucket.FillPercent = w.fillings.percent(table)
	return bucket, have
}
