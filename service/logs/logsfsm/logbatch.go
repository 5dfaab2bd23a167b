package logsfsm

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"hive/fsm"
)

// LogBatch is the index entry of the events of one request, which are in a blob. It is stored in two scopes: 0 for its group,
// and the number of its stream. Its times are Unix ms.
//
// A range of time has the batches that begin in it, and some that begin before it. To bound how far before, batches are
// divided into classes by their duration, and a query reads each class from its longest duration before the range.
type LogBatch struct {
	Stream       string `cbor:"1,keyasint"`
	StreamNumber uint64 `cbor:"2,keyasint"`
	Number       uint64 `cbor:"3,keyasint"`
	First        int64  `cbor:"4,keyasint"`
	Last         int64  `cbor:"5,keyasint"`
	Ingested     int64  `cbor:"6,keyasint"`
}

// MaxLogBatchTime is the longest time between the events of a batch, in ms.
const MaxLogBatchTime = 24 * 3_600_000

// logClasses has the longest duration of each class. It is a part of the format.
var logClasses = []int64{1_000, 10_000, 100_000, 1_000_000, 10_000_000, MaxLogBatchTime}

func (b *LogBatch) class() int {
	class, _ := slices.BinarySearch(logClasses, b.Last-b.First)
	return class
}

func (g LogGroupID) classKey(scope uint64, class int) string {
	return g.key(fsm.KeyNumber(scope), string([]byte{byte(class)}))
}

func timeKey(first int64, number uint64) string {
	return fsm.KeyNumber(uint64(max(first, 0))) + fsm.KeyNumber(number)
}

func (b *LogBatch) key(g LogGroupID, scope uint64) string {
	return g.classKey(scope, b.class()) + timeKey(b.First, b.Number)
}

// LogPosition orders the events of a group: by time, then as they were stored.
type LogPosition struct{ Time, Batch, Index int64 }

// LogStart is before all positions in both directions.
var LogStart = LogPosition{Time: -math.MaxInt64 / 2}

// Compare returns the order of two positions.
func (p LogPosition) Compare(q LogPosition) int {
	return cmp.Or(cmp.Compare(p.Time, q.Time), cmp.Compare(p.Batch, q.Batch), cmp.Compare(p.Index, q.Index))
}

// LogRange is a range of time in a group, with a direction.
type LogRange struct {
	Group      LogGroupID
	Streams    []string // if not empty, only these
	Prefix     string   // of the names of streams
	Start, End int64    // both are included
	Backward   bool
}

// Orient converts between an event's position and one that ascends in the direction of the range.
func (r *LogRange) Orient(p LogPosition) LogPosition {
	if r.Backward {
		return LogPosition{-p.Time, -p.Batch, -p.Index}
	}
	return p
}

// Reach returns an oriented position that is before all events of a batch. Batches are listed in this order.
func (r *LogRange) Reach(b *LogBatch) LogPosition {
	p := LogPosition{Time: b.First, Batch: int64(b.Number)}
	if r.Backward {
		p.Time += logClasses[b.class()]
	}
	p = r.Orient(p)
	p.Index = -math.MaxInt32
	return p
}

// StoredLogBatch is a batch with its blob.
type StoredLogBatch struct {
	LogBatch
	Blob fsm.BlobRef `cbor:"20,keyasint"`
}

// LogBatchPage is a part of the batches of a range.
type LogBatchPage struct {
	Batches []StoredLogBatch
	More    bool
	Next    LogPosition // the Reach of the last batch that was examined
}

// Batches examines up to most batches whose Reach is above after. Errors: ErrNotFound for a single stream that does not
// exist.
func (r *LogRange) Batches(v *fsm.View, after LogPosition, most int) (page LogBatchPage, err error) {
	var scope uint64
	if len(r.Streams) == 1 {
		x, ok := LogStreamOf(v, r.Group, r.Streams[0])
		if scope = x.Number; !ok {
			return page, fsm.Errorf(fsm.ErrNotFound, "log stream")
		}
	}
	var all []LogBatch
	for class := range logClasses {
		n := 0
		for b := range r.ofClass(v, scope, class, after) {
			if all, n = append(all, b), n+1; n == most {
				break
			}
		}
	}
	slices.SortFunc(all, func(a, b LogBatch) int { return r.Reach(&a).Compare(r.Reach(&b)) })
	for _, b := range all[:min(len(all), most)] {
		if page.More, page.Next = len(all) >= most, r.Reach(&b); r.wants(v, &b) {
			blob, _ := fsm.KeyedBlobAt(v, r.Group.key(fsm.KeyNumber(b.Number)))
			page.Batches = append(page.Batches, StoredLogBatch{b, blob.Ref})
		}
	}
	return page, v.Owns(LogObject(r.Group))
}

func (r *LogRange) wants(v *fsm.View, b *LogBatch) bool {
	return b.Last >= r.Start && strings.HasPrefix(b.Stream, r.Prefix) && (len(r.Streams) == 0 || slices.Contains(r.Streams, b.Stream)) &&
		!deletedLogStreams.Has(v, r.Group.key(fsm.KeyNumber(b.StreamNumber)))
}

// ofClass iterates over the batches of a class that can be in the range, by Reach.
func (r *LogRange) ofClass(v *fsm.View, scope uint64, class int, after LogPosition) iter.Seq[LogBatch] {
	prefix, longest, at := r.Group.classKey(scope, class), logClasses[class], r.Orient(after)
	all := logBatches.From(v, prefix+max(timeKey(r.Start-longest, 0), timeKey(at.Time, uint64(at.Batch)+1)))
	if r.Backward {
		all = logBatches.Back(v, prefix, prefix+min(timeKey(r.End, math.MaxUint64), timeKey(at.Time-longest, uint64(at.Batch))))
	}
	return func(yield func(LogBatch) bool) {
		for key, b := range all {
			if !strings.HasPrefix(key, prefix) || b.First > r.End || b.First+longest < r.Start || !yield(b) {
				return
			}
		}
	}
}
