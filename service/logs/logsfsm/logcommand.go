package logsfsm

import (
	"iter"

	"hive/fsm"
)

// Like the commands of messages, these know nothing of the group's record, and have the proposer's times in Unix ms.
var logKinds = []fsm.KindEntry{
	{Kind: 1260, Class: fsm.Index, New: func() fsm.Command { return new(CreateLogStream) }},
	{Kind: 1261, Class: fsm.Index, New: func() fsm.Command { return new(DeleteLogStream) }},
	{Kind: 1262, Class: fsm.Index, New: func() fsm.Command { return new(PutLogBatch) }},
	{Kind: 1263, Class: fsm.Index, New: func() fsm.Command { return new(ExpireLogs) }},
}

// CreateLogStream adds a stream to a group.
type CreateLogStream struct {
	Group LogGroupID `cbor:"1,keyasint"`
	Name  string     `cbor:"2,keyasint"`
	Now   int64      `cbor:"3,keyasint"`
	Limit int64      `cbor:"4,keyasint"` // of the group's streams
}

// Check refuses a stream that exists (ErrExists), or one too many (ErrLimit).
func (c *CreateLogStream) Check(v *fsm.View) error {
	if logStreams.Has(v, c.Group.key(c.Name)) {
		return fsm.Errorf(fsm.ErrExists, "log stream")
	}
	if LogUsageOf(v, c.Group).Streams >= c.Limit {
		return fsm.OverLimit("streams-per-log-group", c.Limit)
	}
	return nil
}

func (c *CreateLogStream) Record(w *fsm.Writer) {
	u := LogUsageOf(&w.View, c.Group)
	u.Last, u.Streams = u.Last+1, u.Streams+1
	replaceLogStream(w, c.Group, nil, &LogStream{Name: c.Name, Number: u.Last, Created: c.Now})
	logUsages.Put(w, c.Group.key(), u)
}

// DeleteLogStream deletes a stream, and hides its batches until ExpireLogs has deleted them.
type DeleteLogStream struct {
	Group LogGroupID `cbor:"1,keyasint"`
	Name  string     `cbor:"2,keyasint"`
}

func (c *DeleteLogStream) Check(v *fsm.View) error { return hasLogStream(v, c.Group, c.Name) }

func hasLogStream(v *fsm.View, g LogGroupID, name string) error {
	if !logStreams.Has(v, g.key(name)) {
		return fsm.Errorf(fsm.ErrNotFound, "log stream")
	}
	return nil
}

func (c *DeleteLogStream) Record(w *fsm.Writer) {
	x, _ := LogStreamOf(&w.View, c.Group, c.Name)
	u := LogUsageOf(&w.View, c.Group)
	u.Streams--
	replaceLogStream(w, c.Group, &x, nil)
	deletedLogStreams.Put(w, c.Group.key(fsm.KeyNumber(x.Number)), struct{}{})
	logUsages.Put(w, c.Group.key(), u)
}

// PutLogBatch adds a blob of events to a stream.
type PutLogBatch struct {
	Group    LogGroupID  `cbor:"1,keyasint"`
	Stream   string      `cbor:"2,keyasint"`
	First    int64       `cbor:"3,keyasint"`
	Last     int64       `cbor:"4,keyasint"`
	Now      int64       `cbor:"5,keyasint"`
	Blob     fsm.NewBlob `cbor:"6,keyasint"`
	LimitMiB int64       `cbor:"7,keyasint"` // of the group, or NoLimit
}

// NewBlobs implements fsm.BlobKeeper.
func (c *PutLogBatch) NewBlobs() []fsm.NewBlob { return []fsm.NewBlob{c.Blob} }

// Check refuses events for a missing stream (ErrNotFound) or a full group (ErrLimit).
func (c *PutLogBatch) Check(v *fsm.View) error {
	switch {
	case c.First <= 0 || c.Last < c.First || c.Last-c.First > MaxLogBatchTime:
		return fsm.Errorf(fsm.ErrInvalid, "log batch")
	case c.LimitMiB != fsm.NoLimit && LogUsageOf(v, c.Group).Bytes>>20 >= c.LimitMiB:
		return fsm.OverLimit(QuotaLogMiB, c.LimitMiB)
	}
	return hasLogStream(v, c.Group, c.Stream)
}

func (c *PutLogBatch) Record(w *fsm.Writer) {
	old, _ := LogStreamOf(&w.View, c.Group, c.Stream)
	x, u := old, LogUsageOf(&w.View, c.Group)
	if x.Last, x.Ingested = max(x.Last, c.Last), c.Now; x.First == 0 || c.First < x.First {
		x.First = c.First
	}
	u.Last, u.Bytes = u.Last+1, u.Bytes+c.Blob.Ref.Size
	b := LogBatch{Stream: x.Name, StreamNumber: x.Number, Number: u.Last, First: c.First, Last: c.Last, Ingested: c.Now}
	logBatches.Put(w, b.key(c.Group, 0), b)
	logBatches.Put(w, b.key(c.Group, x.Number), b)
	c.Blob.Keep(w, c.Group.key(fsm.KeyNumber(b.Number)))
	replaceLogStream(w, c.Group, &old, &x)
	logUsages.Put(w, c.Group.key(), u)
}

// ExpireLogs deletes some of a group's batches that are too old or have lost their stream. It is repeated until it is refused.
type ExpireLogs struct {
	Group  LogGroupID `cbor:"1,keyasint"`
	Now    int64      `cbor:"2,keyasint"`
	Before int64      `cbor:"3,keyasint,omitempty"`
	All    bool       `cbor:"4,keyasint,omitempty"` // the group has been deleted, so all of its records go
}

// batchesAtOnce keeps one command from delaying others. It determines the state, so it must not change.
const batchesAtOnce = 500

// expired returns batches whose whole class has ended before c.Before, so it reads none that stays.
func (c *ExpireLogs) expired(v *fsm.View, most int) (out []LogBatch) {
	for class, longest := range logClasses {
		for _, b := range logBatches.Scan(v, c.Group.classKey(0, class)) {
			if len(out) == most || !c.All && b.First+longest >= c.Before {
				break
			}
			out = append(out, b)
		}
	}
	return out
}

// Check refuses the command if nothing is left to delete (ErrNotFound).
func (c *ExpireLogs) Check(v *fsm.View) error {
	if logUsages.Has(v, c.Group.key()) &&
		(c.All || len(c.expired(v, 1))+len(firstKeys(deletedLogStreams.Scan(v, c.Group.key()), 1)) > 0) {
		return nil
	}
	return fsm.Errorf(fsm.ErrNotFound, "log batch")
}

func (c *ExpireLogs) Record(w *fsm.Writer) {
	u, left := LogUsageOf(&w.View, c.Group), batchesAtOnce
	remove := func(b LogBatch) {
		key := c.Group.key(fsm.KeyNumber(b.Number))
		blob, _ := fsm.KeyedBlobAt(&w.View, key)
		u.Bytes, left = u.Bytes-blob.Ref.Size, left-1
		logBatches.Delete(w, b.key(c.Group, 0))
		logBatches.Delete(w, b.key(c.Group, b.StreamNumber))
		fsm.DropKeyedBlob(w, key, c.Now)
	}
	for _, b := range c.expired(&w.View, left) {
		remove(b)
	}
	for _, stream := range firstKeys(deletedLogStreams.Scan(&w.View, c.Group.key()), left) {
		for _, key := range firstKeys(logBatches.Scan(&w.View, stream), left) { // its key is that of the stream's scope
			b, _ := logBatches.Get(&w.View, key)
			remove(b)
		}
		if left > 0 {
			deletedLogStreams.Delete(w, stream)
			left--
		}
	}
	if c.All {
		for _, key := range firstKeys(logStreams.Scan(&w.View, c.Group.key()), left) {
			x, _ := logStreams.Get(&w.View, key)
			replaceLogStream(w, c.Group, &x, nil)
			u.Streams, left = u.Streams-1, left-1
		}
	}
	if c.All && left > 0 {
		logUsages.Delete(w, c.Group.key())
	} else {
		logUsages.Put(w, c.Group.key(), u)
	}
}

func firstKeys[V any](all iter.Seq2[string, V], most int) (keys []string) {
	for key := range all {
		if len(keys) == most {
			break
		}
		keys = append(keys, key)
	}
	return keys
}
