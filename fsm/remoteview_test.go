package fsm

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
)

// machineWith returns a machine with the records that put writes.
func machineWith(t *testing.T, put func(*Writer)) *Machine {
	m := newMachine(t)
	err := transact(m.db.DB, func(tx *bbolt.Tx) error {
		h := headerOf(tx)
		put(&Writer{View: View{tx: tx, tables: m.db.tables}, header: &h, written: map[string]bool{}, fillings: fillings{}})
		return h.write(tx)
	})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// sameRemotely checks that read has the same result on a remote view, and returns the number of rows of each fetch.
func sameRemotely(t *testing.T, m *Machine, hint ObjectID, read func(*View) string) (fetches []int) {
	t.Helper()
	err := m.View(func(local *View) error {
		x := local.Excerpt(hint)
		return x.View(func(s Selection, limit int) (Fetched, error) {
			f, err := local.Fetch(s, limit)
			fetches = append(fetches, len(f.Rows))
			return f, err
		}, func(remote *View) error {
			if got, want := read(remote), read(local); got != want {
				return fmt.Errorf("remote: %.300q\nlocal:  %.300q", got, want)
			}
			return nil
		})
	})
	if err != nil {
		t.Error(err)
	}
	return fetches
}

func joinedKeys(all iter.Seq2[ObjectID, Object]) string {
	var keys []ObjectID
	for k := range all {
		keys = append(keys, k)
	}
	return fmt.Sprint(keys)
}

func TestARemoteViewReadsWhatTheLocalOneDoes(t *testing.T) {
	m := machineWith(t, func(w *Writer) {
		for i := range 600 {
			Objects.Put(w, NewObjectID(BucketName("abc"[i%3:i%3+1]), fmt.Sprint(i)), Object{})
		}
		w.setOwnedSpan(OwnedSpan{Span: Span{"a\x003", "c\x004"}})
	})
	for _, at := range []ObjectID{"", "a", "b\x00", "b\x004", "b\x00\xff", "c", "z"} {
		sameRemotely(t, m, at, func(v *View) string {
			first, _ := Objects.raw.edge(v, false)
			last, _ := Objects.raw.edge(v, true)
			_, uploads := Uploads.raw.edge(v, true)
			return fmt.Sprint(first, last, uploads, v.Records(), v.OwnedSpan(), Objects.Has(v.Unbounded(), at),
				joinedKeys(Objects.Scan(v, at)), joinedKeys(Objects.From(v, at)), joinedKeys(Objects.From(v.Unbounded(), at)),
				joinedKeys(Objects.Back(v, at, "")), joinedKeys(Objects.Back(v, "", at)))
		})
	}
}

func TestRemoteScansFetchGrowingBatchesOfLimitedSize(t *testing.T) {
	m := machineWith(t, func(w *Writer) {
		for i := range 1000 {
			Objects.Put(w, NewObjectID("small", fmt.Sprint(i)), Object{})
		}
		for i := range 5 {
			large := ObjectHeaders{Redirect: strings.Repeat("x", maxFetchBytes/2)}
			Objects.Put(w, NewObjectID("large", fmt.Sprint(i)), Object{ObjectHeaders: large})
		}
	})
	for prefix, want := range map[ObjectID][]int{"small": {16, 128, 856}, "large": {2, 2, 1}} {
		got := sameRemotely(t, m, "", func(v *View) string { return joinedKeys(Objects.Scan(v, prefix)) })
		if !slices.Equal(got, want) {
			t.Errorf("%s: batches of %v, want %v", prefix, got, want)
		}
	}
}

func TestAnExcerptHasAllThatAGetReads(t *testing.T) {
	m := machineWith(t, func(w *Writer) {
		Gates.Put(w, "b", Gate{Born: 1})
		Objects.Put(w, "b\x00plain", Object{})
		Objects.Put(w, "b\x00parts", Object{Upload: "u"})
		Manifests.Put(w, "u", Manifest{Parts: make([]Part, 3)})
		for _, id := range []VersionID{"1", "2"} {
			Versions.Put(w, NewVersionKey("b\x00deleted", id), Object{ObjectHead: ObjectHead{Version: id, Marker: true}})
		}
	})
	for _, id := range []ObjectID{"b\x00plain", "b\x00parts", "b\x00deleted", "b\x00absent", "other\x00key"} {
		fetches := sameRemotely(t, m, id, func(v *View) string {
			if err := NotRenaming(v, id); err != nil {
				return err.Error()
			}
			bucket, _ := id.Split()
			o, latest, ok := FindVersion(v, id, "")
			return fmt.Sprint(Gates.Has(v, bucket), o, latest, ok, o.Upload != "" && Manifests.Has(v, o.Upload))
		})
		if len(fetches) > 0 {
			t.Errorf("%q needed %d fetches", id, len(fetches))
		}
	}
}

func TestFailuresOfARemoteViewAreNotCorruption(t *testing.T) {
	key, lost := []byte(spanKey), errors.New("connection lost")
	for name, tc := range map[string]struct {
		fetched Fetched
		err     error
	}{
		"transport":   {err: lost},
		"checksum":    {fetched: Fetched{Rows: []FetchedRow{{Key: key, Value: []byte("damaged")}}}},
		"encoding":    {fetched: Fetched{Rows: []FetchedRow{{Key: key, Value: sealValue(spanTable, key, []byte{0xff})}}}},
		"no progress": {fetched: Fetched{More: true}},
	} {
		tc.fetched.Table = spanTable
		err := new(Excerpt).View(
			func(Selection, int) (Fetched, error) { return tc.fetched, tc.err },
			func(v *View) error { return v.Owns("b\x00key") },
		)
		if err == nil || errors.Is(err, ErrStateCorrupt) || tc.err != nil && !errors.Is(err, tc.err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAFetchReportsDamageWhereItIs(t *testing.T) {
	m := machineWith(t, func(w *Writer) {
		if err := w.makeTable(Gates.Name).Put([]byte("b"), []byte("damaged")); err != nil {
			t.Fatal(err)
		}
	})
	for s, corrupt := range map[Selection]bool{
		{Mode: fetchOne, Table: Gates.Name, Key: "b"}:   true,
		{Mode: fetchForward, Table: string(metaBucket)}: false,
		{Mode: 9, Table: Gates.Name}:                    false,
	} {
		err := m.View(func(v *View) error { _, err := v.Fetch(s, 1); return err })
		if err == nil || errors.Is(err, ErrStateCorrupt) != corrupt {
			t.Errorf("%+v: %v", s, err)
		}
	}
}
