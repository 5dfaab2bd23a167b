package fsm

import (
	"bytes"
	"encoding/hex"
	"errors"
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// sealedOtherwise are fields whose values the seal key of the cluster does not seal, or that are in no record.
var sealedOtherwise = []string{
	"Crypt.Key", "Volume.Key", "Snapshot.Key", "SetObjectKey.Old", "MessageContent.Key", // with an account's key
	"KeyRotation.Other", // no other rotation runs while the seal key is replaced
	"KeyRotation.Known", // no secret
}

// A field whose comment says that it is sealed is one that a rotation of the seal key renews.
func TestARotationOfTheSealKeyRenewsEverySealedField(t *testing.T) {
	reached := map[string]bool{}
	for _, table := range sealedTables {
		fields := table.sealedFields()
		if len(fields) == 0 {
			t.Errorf("table %s has no sealed values", table.name())
		}
		for _, name := range fields {
			reached[name] = true
		}
	}
	want := map[string]bool{}
	files, err := filepath.Glob("*.go")
	ofModules, badPattern := filepath.Glob("../service/*/*fsm/*.go")
	if err := errors.Join(err, badPattern); err != nil {
		t.Fatal(err)
	}
	for _, name := range append(files, ofModules...) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(gotoken.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok {
				if of, ok := spec.Type.(*ast.StructType); ok {
					for _, f := range of.Fields.List {
						if f.Tag != nil && f.Comment != nil && strings.Contains(strings.ToLower(f.Comment.Text()), "seal") && isBytes(f.Type) {
							want[spec.Name.Name+"."+f.Names[0].Name] = true
						}
					}
				}
			}
			return true
		})
	}
	for _, name := range sealedOtherwise {
		delete(want, name)
	}
	if a, b := slices.Sorted(maps.Keys(reached)), slices.Sorted(maps.Keys(want)); !slices.Equal(a, b) {
		t.Errorf("renewed are\n%v, sealed are\n%v: sealedTables and sealedOtherwise decide", a, b)
	}
}

func isBytes(x ast.Expr) bool {
	list, ok := x.(*ast.ArrayType)
	if !ok {
		return false
	}
	of, ok := list.Elt.(*ast.Ident)
	return ok && of.Name == "byte" || isBytes(list.Elt)
}

// nameBytes gives all byte slices in a record the name of their field.
func nameBytes(v reflect.Value, name string, out map[*[]byte]string) {
	if p, ok := v.Addr().Interface().(*[]byte); ok {
		out[p] = name
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				nameBytes(v.Field(i), v.Type().Name()+"."+v.Type().Field(i).Name, out)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			nameBytes(v.Index(i), name, out)
		}
	}
}

func TestASecretIsReplacedUnlessItHasChanged(t *testing.T) {
	m := newMachine(t)
	apply := func(cmd Command) {
		if err, _ := m.Apply(entry(t, m.Applied()+1, cmd)).(error); err != nil {
			t.Fatal(err)
		}
	}
	apply(&Decision{Write: []Writing{{Table: "bgp-peer", Key: "192.0.2.1", Record: must(encoder.Marshal(BGPPeer{Address: "192.0.2.1", Password: []byte("old")}))}}})
	place := func() (at SealedPlace, value []byte) {
		err := m.View(func(v *View) error {
			SealedFrom(v, SealedPlace{}, func(found SealedPlace, x SealedValue) bool { at, value = found, *x.Value; return true })
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return at, value
	}
	at, _ := place()
	for _, x := range []struct{ old, now, want string }{{"old", "new", "new"}, {"old", "late", "new"}} {
		cmd := &Reseal{}
		cmd.Add(at, []byte(x.old), []byte(x.now))
		apply(cmd)
		if _, have := place(); !bytes.Equal(have, []byte(x.want)) {
			t.Errorf("%q, want %q", have, x.want)
		}
	}
}

func TestTheBytesOfARotationStay(t *testing.T) {
	x := KeyRotation{ID: "A", Step: KeyUse, Began: 1, Since: 2, Other: []byte{3}, Known: []byte{4}, Vouched: []byte{5}, Hasty: true, Until: 6}
	if got := hex.EncodeToString(must(encoder.Marshal(x))); got != "a901614102030301040205410306410407410508f50906" {
		t.Error(got)
	}
}

func TestKeysAreNotRotatedBeforeAllNodesKnowHow(t *testing.T) {
	wanted := &Decision{Write: []Writing{{Table: KeyRotations.Name, Key: string(KeyGossip), Record: must(encoder.Marshal(KeyRotation{ID: "A", Step: KeyWanted}))}}}
	if err := CheckLevel(1, must(EncodeCommand(wanted))); !errors.Is(err, ErrNewer) {
		t.Errorf("nodes of the first release: %v", err)
	}
}

// sealedFields names the fields that the table reports as sealed.
func (t SealedTable) sealedFields() (fields []string) {
	record, named := t.table.newRecord(), map[*[]byte]string{}
	fillByName(reflect.ValueOf(record).Elem(), "")
	nameBytes(reflect.ValueOf(record).Elem(), "", named)
	for _, x := range t.values("1", record) {
		fields = append(fields, named[x.Value])
	}
	return fields
}
