package logsfsm

import (
	"iter"
	"strings"

	"hive/fsm"
)

// The streams of a log group and the index of its events are in the index group that owns LogObject. Like those of a queue,
// all of their keys start with that and a zero byte, and numbers in keys are 8 bytes, big endian:
//
//	log-usage           (nothing follows)
//	log-stream          name
//	log-stream-order    time of the last event, name
//	log-stream-deleted  number of a stream that still has batches
//	log-batch           scope, class, time of the first event, number: see logbatch.go
//	keyed-blob          number of a batch
var (
	logUsages         = fsm.NewTable(fsm.Schema[string, LogUsage]{Name: "log-usage", Spanned: true})
	logStreams        = fsm.NewTable(fsm.Schema[string, LogStream]{Name: "log-stream", Spanned: true})
	logStreamOrder    = fsm.NewTable(fsm.Schema[string, struct{}]{Name: "log-stream-order", Spanned: true})
	deletedLogStreams = fsm.NewTable(fsm.Schema[string, struct{}]{Name: "log-stream-deleted", Spanned: true})
	logBatches        = fsm.NewTable(fsm.Schema[string, LogBatch]{Name: "log-batch", Spanned: true})
)

// logBucket sorts before all buckets, for the same reason as queueBucket.
const logBucket = "+logs"

// LogObject returns the position of a log group in the index.
func LogObject(g LogGroupID) fsm.ObjectID { return fsm.NewObjectID(logBucket, string(g)) }

// LogSpan returns the span of all log groups.
func LogSpan() fsm.Span { return fsm.BucketSpan(logBucket) }

func (g LogGroupID) key(parts ...string) string {
	return string(LogObject(g)) + "\x00" + strings.Join(parts, "")
}

// LogUsage has the counters of a log group. It exists from the first stream on.
type LogUsage struct {
	Last    uint64 `cbor:"1,keyasint"` // the highest number of a stream or a batch
	Streams int64  `cbor:"2,keyasint,omitempty"`
	Bytes   int64  `cbor:"3,keyasint,omitempty"` // of its blobs
}

// LogStream is a stream of a log group. Its times are Unix ms.
type LogStream struct {
	Name     string `cbor:"1,keyasint"`
	Number   uint64 `cbor:"2,keyasint"` // differs from that of a deleted stream with its name
	Created  int64  `cbor:"3,keyasint"`
	First    int64  `cbor:"4,keyasint,omitempty"` // of an event
	Last     int64  `cbor:"5,keyasint,omitempty"`
	Ingested int64  `cbor:"6,keyasint,omitempty"`
}

// Order returns the stream's position among those of its group: by name, or by its last event.
func (x *LogStream) Order(byTime bool) string {
	if byTime {
		return fsm.KeyNumber(uint64(x.Last)) + x.Name
	}
	return x.Name
}

// LogUsageOf returns the counters of a log group.
func LogUsageOf(v *fsm.View, g LogGroupID) LogUsage {
	u, _ := logUsages.Get(v, g.key())
	return u
}

// LogGroupsAfter iterates over the log groups with a LogUsage whose IDs are above after.
func LogGroupsAfter(v *fsm.View, after LogGroupID) iter.Seq[LogGroupID] {
	return func(yield func(LogGroupID) bool) {
		for key := range logUsages.From(v, after.key("\x00")) {
			if !yield(LogGroupID(key[len(logBucket)+1 : len(key)-1])) {
				return
			}
		}
	}
}

// LogStreamOf returns a stream of a group.
func LogStreamOf(v *fsm.View, g LogGroupID, name string) (LogStream, bool) {
	return logStreams.Get(v, g.key(name))
}

// LogStreamListing selects streams of a group.
type LogStreamListing struct {
	Group              LogGroupID
	Prefix             string // of their names; not with ByTime
	ByTime, Descending bool
	After              string // the Order of the last one that has been listed, or ""
	Most               int
}

// Read returns the streams.
func (l LogStreamListing) Read(v *fsm.View) (page []LogStream, err error) {
	keys := listedKeys(v, logStreams, l)
	if l.ByTime {
		keys = listedKeys(v, logStreamOrder, l)
	}
	for key := range keys {
		name := key[len(l.Group.key()):]
		if l.ByTime {
			name = name[8:]
		}
		x, _ := LogStreamOf(v, l.Group, name)
		if page = append(page, x); len(page) == l.Most {
			break
		}
	}
	return page, v.Owns(LogObject(l.Group))
}

func listedKeys[V any](v *fsm.View, t *fsm.Table[string, V], l LogStreamListing) iter.Seq[string] {
	prefix, after := l.Group.key(l.Prefix), ""
	if l.After != "" {
		after = l.Group.key(l.After)
	}
	all := t.From(v, max(prefix, after+"\x00"))
	if l.Descending {
		all = t.Back(v, prefix, after)
	}
	return func(yield func(string) bool) {
		for key := range all {
			if !strings.HasPrefix(key, prefix) || !yield(key) {
				return
			}
		}
	}
}

// replaceLogStream keeps the order in step with the streams. old is nil for a new one, and now is nil to remove it.
func replaceLogStream(w *fsm.Writer, g LogGroupID, old, now *LogStream) {
	moved := old == nil || now == nil || old.Last != now.Last
	if old != nil && moved {
		logStreamOrder.Delete(w, g.key(old.Order(true)))
	}
	if now == nil {
		logStreams.Delete(w, g.key(old.Name))
		return
	}
	if logStreams.Put(w, g.key(now.Name), *now); moved {
		logStreamOrder.Put(w, g.key(now.Order(true)), struct{}{})
	}
}
