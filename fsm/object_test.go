package fsm

import (
	"reflect"
	"testing"
)

func TestAListingReadsTheHeadOfAnObjectWithEveryField(t *testing.T) {
	full := goldenObject
	full.Version, full.Null, full.Marker = NewVersionID(1, [12]byte{2}), true, true
	full.Class, full.Lock = "STANDARD_IA", ObjectLock{Hold: HoldOn}
	full.Crypt, full.Imported = &Crypt{Kind: SSES3}, &Imported{}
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
