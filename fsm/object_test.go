package fsm

import (
	"bytes"
	"reflect"
	"testing"
)

func TestAListingReadsTheHeadOfAnObjectWithEveryField(t *testing.T) {
	full := goldenObject
	full.Version, full.Null, full.Marker = NewVersionID(1, [12]byte{2}), true, true
	full.Class, full.Lock = "STANDARD_IA", ObjectLock{Hold: HoldOn}
	full.Crypt = &Crypt{Kind: SSES3}
	full.Owner, full.Grants, full.Replication, full.Restored = "123456789012", EmptyACL(), &Replication{}, 1
	raw, err := encoder.Marshal(full)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []any{full, full.ObjectHead, full.ObjectHeaders} {
		for f, v := range reflect.ValueOf(part).Fields() {
			if v.IsZero() && f.Type != metaType {
				t.Fatalf("the example does not fill %s", f.Name)
			}
		}
	}
	var line ObjectLine
	if err := decoder.Unmarshal(raw, &line); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(line.ObjectHead, full.ObjectHead) {
		t.Errorf("read %+v, want %+v", line.ObjectHead, full.ObjectHead)
	}
	if !decodesAlike(t, raw) {
		t.Error("the record is not taken for a usual one")
	}
	for i, was := range raw {
		decodesAlike(t, raw[:i])
		for b := range 256 {
			raw[i] = byte(b)
			decodesAlike(t, raw)
		}
		raw[i] = was
	}
}

// decodesAlike fails if the quick way gives a record another meaning than the decoder does. It reports whether that way takes it.
func decodesAlike(t *testing.T, record []byte) bool {
	t.Helper()
	var got, want ObjectLine
	borrowed := bytes.Clone(record)
	usual := got.decodeUsual(borrowed)
	clear(borrowed)
	if usual {
		if err := decoder.Unmarshal(record, &want); err != nil {
			t.Fatalf("%x is taken, and the decoder says: %v", record, err)
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%x is read as %+v, want %+v", record, got, want)
	}
	return usual
}

func FuzzObjectLine(f *testing.F) {
	for _, o := range []Object{{}, goldenObject, {ObjectHead: ObjectHead{MD5: []byte{}, Modified: -1}}} {
		f.Add(must(encoder.Marshal(o)))
	}
	f.Fuzz(func(t *testing.T, record []byte) { decodesAlike(t, record) })
}

func TestUploadsOfOneKeySortBetweenKeys(t *testing.T) {
	a, b := NewUploadKey("bucket", "a", "2"), NewUploadKey("bucket", "a!", "1")
	if a >= b {
		t.Errorf("%q sorts behind %q", a, b)
	}
	if bucket, key, id := a.Split(); bucket != "bucket" || key != "a" || id != "2" {
		t.Errorf("split into %q, %q, %q", bucket, key, id)
	}
}
