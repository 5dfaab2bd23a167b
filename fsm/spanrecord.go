package fsm

import (
	"bytes"
	"fmt"
	"iter"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// spannedTables are the tables with Spanned set.
var spannedTables = []string{
	Objects.Name, Versions.Name, nullVersions.Name, Uploads.Name, RenameIntents.Name, RenameReceipts.Name,
	keyedBlobs.Name,
}

// attachedTables have the records that go with those of spannedTables when a key moves to another group.
var attachedTables = []string{DueReplicas.Name, Manifests.Name, Parts.Name, owedTable.Name}

func moves(table string) bool {
	return slices.Contains(attachedTables, table) || slices.Contains(spannedTables, table)
}

// MovedRecord is a record on its way to another index group. It keeps its bytes, and so its revision.
type MovedRecord struct {
	Table  string          `cbor:"1,keyasint"`
	Key    []byte          `cbor:"2,keyasint"`
	Record cbor.RawMessage `cbor:"3,keyasint"`
	Upload UploadKey       `cbor:"4,keyasint,omitempty"` // of a part
}

func (r *MovedRecord) size() int { return len(r.Table) + len(r.Key) + len(r.Record) + len(r.Upload) }

func movedRecord(table string, key, raw []byte) MovedRecord {
	body, err := openValue(table, key, raw)
	if err != nil {
		panic(corruptState{fmt.Errorf("record %s/%q: %w", table, key, err)})
	}
	return MovedRecord{Table: table, Key: bytes.Clone(key), Record: bytes.Clone(body)}
}

// spanPosition is a record of a span. table counts through spannedTables, which DueReplicas follows.
type spanPosition struct {
	table int
	key   string
}

// spanRecords iterates over the records of a span from a position on. Each comes with those that it refers to.
func spanRecords(v *View, span Span, from spanPosition) iter.Seq2[spanPosition, []MovedRecord] {
	return func(yield func(spanPosition, []MovedRecord) bool) {
		_, manifests := Manifests.raw.edge(v, false)
		_, owed := owedTable.raw.edge(v, false)
		for ; from.table < len(spannedTables); from = (spanPosition{table: from.table + 1}) {
			table := spannedTables[from.table]
			for k, raw := range v.scanSpan(table, Span{max(span.Start, ObjectID(from.key)), span.End}, nil) {
				records := []MovedRecord{movedRecord(table, k, raw)}
				switch {
				case table == Uploads.Name:
					records = appendParts(records, v, UploadKey(k))
				case table == keyedBlobs.Name && owed:
					records = appendOwed(records, v, &recordOf(keyedBlobs, records[0].Record).Ref)
				case (table == Objects.Name || table == Versions.Name) && (manifests || owed):
					records = appendContent(records, v, recordOf(Objects, records[0].Record))
				}
				if !yield(spanPosition{from.table, string(k)}, records) {
					return
				}
			}
		}
		for k, raw := range dueReplicasIn(v, span, from.key) {
			if !yield(spanPosition{from.table, string(k)}, []MovedRecord{movedRecord(DueReplicas.Name, k, raw)}) {
				return
			}
		}
	}
}

func appendStored(records []MovedRecord, v *View, table, key string) []MovedRecord {
	if raw := v.stored(table, key); raw != nil {
		return append(records, movedRecord(table, []byte(key), raw))
	}
	return records
}

func appendOwed(records []MovedRecord, v *View, blobs ...*BlobRef) []MovedRecord {
	for _, blob := range blobs {
		if blob != nil {
			records = appendStored(records, v, owedTable.Name, string(blob.ID.key()))
		}
	}
	return records
}

func appendContent(records []MovedRecord, v *View, o *Object) []MovedRecord {
	if o.Upload != "" {
		records = appendStored(records, v, Manifests.Name, string(o.Upload))
	}
	return appendOwed(records, v, BlobsOf(v, o)...)
}

func appendParts(records []MovedRecord, v *View, upload UploadKey) []MovedRecord {
	_, _, id := upload.Split()
	for k, raw := range v.scan(Parts.Name, []byte(id), []byte(id)) {
		part := movedRecord(Parts.Name, k, raw)
		part.Upload = upload
		records = appendOwed(append(records, part), v, recordOf(Parts, part.Record).Blob)
	}
	return records
}

// dueReplicasIn iterates over the due replicas of the objects in a span, from a key of their table on.
func dueReplicasIn(v *View, span Span, from string) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for _, pair := range PairsOfReplicas(v) {
			if !span.Overlaps(BucketSpan(pair[0])) {
				continue
			}
			prefix := Key(string(pair[0]), string(pair[1]), "")
			_, first := max(span.Start, NewObjectID(pair[0], "")).Split()
			for k, raw := range v.scan(DueReplicas.Name, []byte(max(prefix+first, from)), []byte(prefix)) {
				if bucket, _, key, _ := ReplicaKey(k).Split(); !span.Contains(NewObjectID(bucket, key)) {
					break
				}
				if !yield(k, raw) {
					return
				}
			}
		}
	}
}

// put writes the record in its new group. metered is false if the group has no meters.
func (r *MovedRecord) put(w *Writer, metered bool) {
	if r.Table == owedTable.Name {
		row := recordOf(owedTable, r.Record)
		if old, ok := OwedOf(&w.View, row.Ref.ID); ok {
			dropOwed(w, old)
		}
		RecordOwed(w, row.Ref, row.Owed)
		return
	}
	bucket, have := w.prepare(r.Table, r.Key)
	if metered {
		if have != nil { // from an interrupted attempt
			old := movedRecord(r.Table, r.Key, have)
			old.Upload = r.Upload
			old.meter(w, -1)
		}
		r.meter(w, 1)
	}
	w.store(bucket, r.Table, r.Key, have, slices.Clip(r.Record))
}

// drop deletes the record in its old group.
func (r *MovedRecord) drop(w *Writer, metered bool) {
	if r.Table == owedTable.Name {
		dropOwed(w, *recordOf(owedTable, r.Record))
		return
	}
	if metered {
		r.meter(w, -1)
	}
	bucket := w.table(r.Table)
	w.erase(bucket, r.Table, r.Key, w.lookup(bucket, r.Table, r.Key))
}

func (r *MovedRecord) meter(w *Writer, sign int64) {
	table, key, bytes := r.metered()
	w.meter(table, key, sign*bytes)
}

// metered returns the record's position in its bucket's meter, and its bytes.
func (r *MovedRecord) metered() (table, key string, bytes int64) {
	switch r.Table {
	case Objects.Name:
		return atObjects, string(r.Key), recordOf(ObjectHeads, r.Record).Size
	case Versions.Name:
		return atVersions, string(r.Key), recordOf(VersionHeads, r.Record).Size
	case Parts.Name:
		return atUploads, string(r.Upload), recordOf(Parts, r.Record).Size
	}
	return "", "", 0
}

// ReleasedBytes returns the part of each meter that counts records which the group has released but not dropped.
func ReleasedBytes(v *View) map[BucketName]int64 {
	o := v.ownedSpan()
	if !o.Released {
		return nil
	}
	out := map[BucketName]int64{}
	for _, records := range spanRecords(v, Span{Start: o.End}, spanPosition{}) {
		for i := range records {
			table, key, bytes := records[i].metered()
			if bytes == 0 {
				continue
			}
			if m, _ := meters.Get(v, bucketIn(key)); table+key < m.Next {
				out[bucketIn(key)] += bytes
			}
		}
	}
	return out
}
