package fsm

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var freeze = flag.Bool("freeze", false, "write the vocabulary of this version, for its release")

// vocabularyNow has the lines of this version's vocabulary.
func vocabularyNow(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{"origin": fieldsOf(t, reflect.TypeFor[Origin]())}
	for kind, row := range kinds {
		out[fmt.Sprint(kind)] = fieldsOf(t, reflect.TypeOf(row.New()))
	}
	for name, table := range decided {
		record := reflect.TypeOf(table.newRecord())
		out["table "+name] = cmp.Or(fieldsOf(t, record), "()") // a record can be a plain value
	}
	for _, bucket := range indexBuckets {
		table, index, _ := strings.Cut(strings.TrimPrefix(bucket, indexPrefix), "\x00")
		out[indexWord(table, IndexName(index))] = "()"
	}
	return out
}

// fieldsOf returns the numbers of a type's fields, and of their fields, in the form of the vocabulary files.
func fieldsOf(t *testing.T, typ reflect.Type) string {
	t.Helper()
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return fieldsOf(t, typ.Elem())
	case reflect.Struct:
	default:
		return ""
	}
	var all []string
	for i := range typ.NumField() {
		f := typ.Field(i)
		number, options, _ := strings.Cut(f.Tag.Get("cbor"), ",")
		inner := fieldsOf(t, f.Type)
		switch {
		case number == "-":
		case f.Anonymous && number == "":
			all = append(all, inner[1:len(inner)-1])
		case !strings.Contains(options, "keyasint"):
			t.Fatalf("%v.%s is not encoded by a number", typ, f.Name)
		default:
			all = append(all, number+inner)
		}
	}
	return "(" + strings.Join(all, " ") + ")"
}

// What a release could read stays readable, so a later vocabulary has every field of an earlier one. That of a released version does
// not change: a new command or field needs a new Level. At a release, `go test ./fsm -run Vocabulary -freeze` writes the file.
func TestVocabulariesOnlyGrow(t *testing.T) {
	lines := vocabularyNow(t)
	now := make([]string, 0, len(lines))
	for _, name := range slices.Sorted(maps.Keys(lines)) {
		now = append(now, name+lines[name])
	}
	text := strings.Join(now, "\n") + "\n"
	if *freeze {
		if err := os.WriteFile(vocabularyFile(Level), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if frozen, err := os.ReadFile(vocabularyFile(Level)); err == nil && string(frozen) != text {
		t.Errorf("level %d was released: what is new needs the next Level", Level)
	}
	have, err := parseVocabulary(text)
	if err != nil {
		t.Fatal(err)
	}
	all, err := vocabularyOf()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) != Level-1 {
		t.Fatalf("%d vocabularies for levels below %d", len(all), Level)
	}
	for level, words := range all {
		for name, old := range words {
			if missing := old.missingIn(have[name]); missing != "" {
				t.Errorf("%s, field%s: level %d has it, this version does not", name, missing, level)
			}
		}
	}
}

func (f fields) missingIn(later fields) string {
	if f != nil && later == nil {
		return " list"
	}
	for number, inner := range f {
		newer, ok := later[number]
		if !ok {
			return fmt.Sprintf(" %d", number)
		}
		if missing := inner.missingIn(newer); missing != "" {
			return fmt.Sprintf(" %d,%s", number, missing)
		}
	}
	return ""
}

// The golden commands that the first release knows have only fields that it knows.
func TestTheFirstReleaseReadsWhatHasNothingNew(t *testing.T) {
	all, err := vocabularyOf()
	if err != nil {
		t.Fatal(err)
	}
	known := 0
	for _, cmd := range goldenExamples {
		entry, err := EncodeEntry(cmd, &Origin{Request: "r", Op: "PutObject", Account: "1"})
		if err != nil {
			t.Fatal(err)
		}
		_, old := all[1][fmt.Sprint(KindOf(cmd))]
		err = CheckLevel(1, entry)
		old = old || waitsForNone(KindOf(cmd))
		if old != (err == nil) || !old && !errors.Is(err, ErrNewer) {
			t.Errorf("%T, known to level 1: %v, but %v", cmd, old, err)
		}
		if old {
			known++
		}
	}
	if known < len(all[1])/2 {
		t.Errorf("only %d examples of %d commands", known, len(all[1]))
	}
}

func TestANewFieldWaitsForTheUpgrade(t *testing.T) {
	check := func(cmd Command) error {
		t.Helper()
		entry, err := EncodeCommand(cmd)
		if err != nil {
			t.Fatal(err)
		}
		if err := CheckLevel(Level, entry); err != nil {
			t.Errorf("%T: %v at this version's own level", cmd, err)
		}
		return CheckLevel(1, entry)
	}
	plain := &PutObject{Bucket: "b", Key: "k", Object: Object{Upload: "u"}}
	if err := check(plain); err != nil {
		t.Errorf("a plain object: %v", err)
	}
	locked := *plain
	locked.Object.Lock = ObjectLock{Hold: HoldOn}
	if err := check(&locked); !errors.Is(err, ErrNewer) {
		t.Errorf("an object with a legal hold: %v, want ErrNewer", err)
	}
}
