package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/bbolt"
)

// An index finds the records of a table by a value in them, for example instances by account or subnets by VPC. Put and
// Delete keep the indexes up to date.
//
// Indexes exist in the state file only. The log, snapshots and digests do not contain them, so nodes of different
// versions agree although they keep different indexes. When a file lacks an index of this version, or when another
// version has written to it, its indexes are built again as it is opened.
//
// Each index is a bucket of its own. A key in it is the value, a zero byte and the key of the record. The entry behind
// the key has no content but the checksum that every entry has.

// IndexName names an index after the value by which it finds records.
type IndexName string

// These are the names of all indexes. Each table declares those that it has.
const (
	ByID            IndexName = "id"
	ByAccount       IndexName = "account"
	ByVPC           IndexName = "vpc"
	BySubnet        IndexName = "subnet"
	BySecurityGroup IndexName = "security-group"
	ByPeer          IndexName = "peer" // a security group that a rule refers to
	ByPrefixList    IndexName = "prefix-list"
	ByInsightsPath  IndexName = "insights-path"
	ByAccepter      IndexName = "accepter" // for peering connections: the account of the accepter VPC
	ByInstance      IndexName = "instance"
	ByInterface     IndexName = "interface"
	ByNode          IndexName = "node" // the node that runs an instance, or that owns a volume or keeps a copy of its log
	ByVolume        IndexName = "volume"
	BySnapshot      IndexName = "snapshot"
	ByLineage       IndexName = "lineage"  // for volumes and snapshots, which share chunks within a lineage
	ByLauncher      IndexName = "launcher" // for images and snapshots: an account that may use it, or LaunchedByAll
	ByState         IndexName = "state"
	ByHour          IndexName = "hour"        // for client tokens: the hour of creation
	ByAssociation   IndexName = "association" // for instances: the association with an instance profile
	ByResource      IndexName = "resource"    // for tags
	ByName          IndexName = "name"        // the account, a slash and the name; for access points: the alias
	ByZone          IndexName = "zone"        // for members: zoneMark and the zone
	ByPrincipal     IndexName = "principal"   // for KMS grants: the grantee and the retiring principal
	ByBucket        IndexName = "bucket"
	ByScalingGroup  IndexName = "scaling-group"
	ByUnfinished    IndexName = "unfinished" // for activities that go on: their scaling group
	ByEndpoint      IndexName = "endpoint"   // for subscriptions: Subscription.EndpointKey

	ByPlacementGroup IndexName = "placement-group"
)

// TableIndex declares an index of a table.
type TableIndex[V any] struct {
	Name IndexName
	// Of returns the values by which the index finds a record. Empty strings are left out.
	Of func(*V) []string
}

// Under converts ids to strings, for TableIndex.Of.
func Under[T ~string](ids ...T) []string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = string(id)
	}
	return out
}

// rawIndex is a TableIndex of a rawTable.
type rawIndex struct {
	name IndexName
	of   func(record any) []string
}

// addImpliedIndexes adds the indexes that Owner and ID imply.
func (t *rawTable) addImpliedIndexes() {
	if t.owner != nil {
		t.indexes = append(t.indexes, rawIndex{ByAccount, t.underOwner})
	}
	if t.id != nil {
		t.indexes = append(t.indexes, rawIndex{ByID, t.underID})
	}
}

func (t *rawTable) underOwner(record any) []string { return Under(t.owner(record)) }
func (t *rawTable) underID(record any) []string    { return Under(t.id(record)) }

// indexPrefix begins the name of each index's bucket. No table's name begins with it.
const indexPrefix = "\x01"

func isIndex(bucket []byte) bool { return len(bucket) > 0 && bucket[0] == indexPrefix[0] }

func indexBucket(table string, index IndexName) string {
	return indexPrefix + table + "\x00" + string(index)
}

func (t *rawTable) by(v *View, index IndexName, value string) storedRecords {
	keys := t.keysBy(v, index, value)
	return func(yield func([]byte, []byte) bool) {
		for key := range keys {
			raw := v.stored(t.name, key)
			if raw == nil {
				panic(corruptState{fmt.Errorf("index %s of table %s lists the missing record %q", index, t.name, key)})
			}
			if !yield([]byte(key), raw) {
				return
			}
		}
	}
}

func (t *rawTable) keysBy(v *View, index IndexName, value string) iter.Seq[string] {
	if !t.hasIndex(index) {
		panic(fmt.Sprintf("fsm: table %s has no index by %s", t.name, index))
	}
	return v.listed(indexBucket(t.name, index), value)
}

func (t *rawTable) hasIndex(name IndexName) bool {
	return slices.ContainsFunc(t.indexes, func(ix rawIndex) bool { return ix.name == name })
}

// listed iterates over the keys that an index's bucket has for a value.
func (v *View) listed(index, value string) iter.Seq[string] {
	return func(yield func(string) bool) {
		bucket := v.table(index)
		if bucket == nil || value == "" {
			return
		}
		prefix := value + "\x00"
		c := pages{bucket.Cursor(), v, index}
		for k, raw := c.seek([]byte(prefix)); k != nil; k, raw = c.after(k) {
			c.whole(k, raw)
			rest, in := strings.CutPrefix(string(k), prefix)
			if !in || !yield(rest) {
				return
			}
		}
	}
}

// indexView is one index in a view.
type indexView struct {
	view  *View
	table string
	name  IndexName
}

// values yields each value in the index once, in byte order.
func (ix indexView) values(yield func(string) bool) {
	index := indexBucket(ix.table, ix.name)
	bucket := ix.view.table(index)
	if bucket == nil {
		return
	}
	c := pages{bucket.Cursor(), ix.view, index}
	for k, _ := c.seek(nil); k != nil; {
		value, _, _ := strings.Cut(string(k), "\x00")
		if !yield(value) {
			return
		}
		k, _ = c.seek([]byte(value + "\x01"))
	}
}

// reindex updates the table's indexes after a change of a record.
func (t *rawTable) reindex(w *Writer, key string, old, now any) {
	for _, ix := range t.indexes {
		var before, after []string
		if old != nil {
			before = ix.of(old)
		}
		if now != nil {
			after = ix.of(now)
		}
		for _, value := range before {
			if value != "" && !slices.Contains(after, value) {
				w.unlist(indexBucket(t.name, ix.name), indexKey(value, key))
			}
		}
		for _, value := range after {
			if value != "" && !slices.Contains(before, value) {
				w.list(indexBucket(t.name, ix.name), indexKey(value, key))
			}
		}
	}
}

func indexKey(value, key string) []byte { return []byte(value + "\x00" + key) }

func (w *Writer) list(index string, key []byte) {
	bucket, have := w.prepare(index, key)
	if have != nil {
		return // the record contains the value twice
	}
	raw := sealValue(index, key, nil)
	if err := edit(func() error { return bucket.Put(key, raw) }); err != nil {
		panic(corruptState{fmt.Errorf("put %s/%q: %w", index, key, err)})
	}
	w.header.indexes.add(raw)
}

func (w *Writer) unlist(index string, key []byte) {
	bucket := w.table(index)
	if bucket == nil {
		return
	}
	w.header.indexes.remove(w.lookup(bucket, index, key))
	if err := edit(func() error { return bucket.Delete(key) }); err != nil {
		panic(corruptState{fmt.Errorf("delete %s/%q: %w", index, key, err)})
	}
}

// definitions returns the names of the buckets of the table's indexes.
func (t *rawTable) definitions() (out []string) {
	for _, ix := range t.indexes {
		out = append(out, indexBucket(t.name, ix.name))
	}
	return out
}

func (t *rawTable) reindexAll(w *Writer) {
	for k, x := range t.decoded(t.scan(&w.View, "", "")) {
		t.reindex(w, k, nil, x)
	}
}

// keyIndexes is the key in the header's bucket under which the state file describes its indexes:
//
//	4 bytes CRC32C of the rest | applied index when the indexes were last updated (8 bytes) |
//	CRC32C of the names of all indexes (4 bytes) | count of entries | sum of their CRCs (8 bytes each)
//
// A version without indexes does not update this value, so its applied index is then behind the header's.
var keyIndexes = []byte("indexes")

const indexesSize = 4 + 8 + 4 + 8 + 8

// indexBuckets are the sorted bucket names of this version's indexes. allIndexes identifies that set in the state file.
var indexBuckets, allIndexes = listIndexes()

func listIndexes() (names []string, sum uint32) {
	for _, t := range indexedTables {
		names = append(names, t.definitions()...)
	}
	slices.Sort(names)
	return names, crc32.Checksum([]byte(strings.Join(names, "\n")), castagnoli)
}

func (h *header) encodeIndexes() []byte {
	out := make([]byte, 4, indexesSize)
	out = binary.BigEndian.AppendUint64(out, h.applied)
	out = binary.BigEndian.AppendUint32(out, allIndexes)
	out = binary.BigEndian.AppendUint64(out, h.indexes.records)
	out = binary.BigEndian.AppendUint64(out, h.indexes.sum)
	binary.BigEndian.PutUint32(out, crc32.Checksum(out[4:], castagnoli))
	return out
}

// readIndexes decodes raw, the value under keyIndexes. It reports whether the file has the indexes of this version, up
// to date with the header's applied index.
func (h *header) readIndexes(raw []byte) bool {
	if len(raw) != indexesSize || binary.BigEndian.Uint32(raw) != crc32.Checksum(raw[4:], castagnoli) {
		return false
	}
	h.indexes = tally{records: binary.BigEndian.Uint64(raw[16:]), sum: binary.BigEndian.Uint64(raw[24:])}
	return binary.BigEndian.Uint64(raw[4:]) == h.applied && binary.BigEndian.Uint32(raw[12:]) == allIndexes
}

// buildIndexes builds all indexes of a state file again.
func buildIndexes(tx *bbolt.Tx, h *header, tables *sync.Map) error {
	var gone [][]byte
	err := tx.ForEach(func(name []byte, _ *bbolt.Bucket) error {
		if isIndex(name) {
			gone = append(gone, slices.Clone(name))
		}
		return nil
	})
	for _, name := range gone {
		err = errors.Join(err, tx.DeleteBucket(name))
		tables.Delete(string(name))
	}
	if err != nil {
		return fmt.Errorf("remove old indexes: %w", err)
	}
	h.indexes = tally{}
	w := &Writer{View: View{tx: tx, index: h.applied, tables: tables}, header: h, fillings: fillings{}}
	for _, t := range indexedTables {
		t.reindexAll(w)
	}
	return nil
}
