package uefivars

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"testing"
)

func examples() []Variable {
	return []Variable{
		{Name: "PK", Vendor: GUID([]byte(globalVendor)), Attributes: 0x27, Data: []byte("key"), Time: [16]byte{0xe8, 7, 1, 1}},
		{Name: "Größe", Vendor: GUID{1}, Attributes: 7, Data: []byte{0, 1, 0, 0, 0}},
		{Name: "Signed", Vendor: GUID{2}, Attributes: 0x27, Data: []byte("x"), Time: [16]byte{9}, Signer: bytes.Repeat([]byte{5}, 32)},
	}
}

// form returns flash memory with room for records.
func form(room int) []byte {
	flash := make([]byte, 72)
	copy(flash[40:], "_FVH")
	flash[48] = 72
	flash = binary.LittleEndian.AppendUint32(append(flash, signedKind...), uint32(storeHeader+room))
	return slices.Concat(flash, make([]byte, 8), bytes.Repeat([]byte{0xff}, room), []byte("the rest"))
}

func TestVariablesComeBackFromBothFormats(t *testing.T) {
	store, err := Encode(append(examples(), Variable{Name: "Volatile", Attributes: 6, Data: []byte{1}}))
	if err != nil {
		t.Fatal(err)
	}
	vars, err := Decode(store, nil)
	if err != nil || !reflect.DeepEqual(vars, examples()) {
		t.Fatalf("%+v, %v", vars, err)
	}
	flash, err := ToFlash(form(1024), vars)
	if err != nil || !bytes.HasSuffix(flash, []byte("\xffthe rest")) {
		t.Fatal(err)
	}
	if vars, err = FromFlash(flash); err != nil || !reflect.DeepEqual(vars, examples()) {
		t.Errorf("%+v, %v", vars, err)
	}
	if keys := Keys(vars); len(keys) != 1 || !Enrolled(keys) || Enrolled(vars[1:]) {
		t.Errorf("the keys: %+v", keys)
	}
	if _, err := ToFlash(form(100), vars); !errors.Is(err, ErrFormat) {
		t.Errorf("too little room: %v", err)
	}
}

func TestAnUpdateCountsOnceItIsWritten(t *testing.T) {
	record := func(data string, state byte) []byte {
		out := records([]Variable{{Name: "A", Attributes: 7, Data: []byte(data)}})
		out[2] = state
		return out
	}
	const deleted, begun = 0x3c, 0x7f
	for want, all := range map[string][][]byte{
		"old": {record("older", deleted), record("old", outgoing), record("new", begun)},
		"new": {record("old", outgoing), record("new", added)},
	} {
		flash := form(1024)
		copy(flash[72+storeHeader:], slices.Concat(all...))
		if vars, err := FromFlash(flash); err != nil || len(vars) != 1 || string(vars[0].Data) != want {
			t.Errorf("%+v, %v; want %s", vars, err, want)
		}
	}
}

func TestAStoreWithADictionaryNeedsThatOne(t *testing.T) {
	dictionary := []byte("PK Größe Signed " + globalVendor)
	store, err := encode(examples(), dictionary)
	if err != nil {
		t.Fatal(err)
	}
	for _, wrong := range [][]byte{nil, []byte("another")} {
		if _, err := Decode(store, wrong); !errors.Is(err, ErrDictionary) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
	if vars, err := Decode(store, dictionary); err != nil || !reflect.DeepEqual(vars, examples()) {
		t.Errorf("%+v, %v", vars, err)
	}
}

func TestBadStoresAreRefused(t *testing.T) {
	of := func(vars ...Variable) []byte {
		store, err := Encode(vars)
		if err != nil {
			t.Fatal(err)
		}
		return store
	}
	good := of(examples()...)
	for name, store := range map[string][]byte{
		"empty": nil, "another format": form(100), "cut": good[:len(good)-1], "twice": of(examples()[0], examples()[0]), "nameless": of(Variable{}),
		"too large": of(Variable{Name: "A", Attributes: 7, Data: make([]byte, Room)}), "a bomb": of(Variable{Name: "A", Data: make([]byte, maxUnpacked)}),
	} {
		if _, err := Decode(store, nil); !errors.Is(err, ErrFormat) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A guest writes its flash memory, and so can put anything there.
func FuzzFromFlash(f *testing.F) {
	f.Add(records(examples()))
	f.Fuzz(func(t *testing.T, all []byte) {
		flash := form(len(all))
		copy(flash[72+storeHeader:], all)
		vars, err := FromFlash(flash)
		if err == nil {
			_, err = Encode(vars)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
}
