package fsm

import (
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write golden files that do not exist yet")

// goldenExamples has one example of every command. Each *_golden_test.go file declares those of its own commands.
var goldenExamples = slices.Concat(
	clusterGolden,
	blobGolden,
	partitionGolden,
	iamGolden,
	entityGolden,
	recordsGolden,
	sessionGolden,
	bucketGolden,
	objectGolden,
	ec2Golden,
	accountGolden,
	eventGolden,
	notifyGolden,
	recycleGolden,
)

func goldenPath(k Kind) string { return filepath.Join("testdata", "golden", fmt.Sprintf("%d.hex", k)) }

// The bytes of a command never change, because logs of older versions contain them. -update only adds files. The file
// of a wrong command that no release has written may be removed by hand.
func TestGoldenBytesOfEveryCommandStay(t *testing.T) {
	for _, cmd := range goldenExamples {
		t.Run(fmt.Sprint(KindOf(cmd)), func(t *testing.T) {
			entry, err := EncodeCommand(cmd)
			if err != nil {
				t.Fatal(err)
			}
			back, err := DecodeCommand(kinds[KindOf(cmd)].Class, entry)
			if err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(back, cmd) {
				t.Fatalf("decoded %+v, encoded %+v", back, cmd)
			}
			checkGolden(t, goldenPath(KindOf(cmd)), hex.EncodeToString(entry))
		})
	}
}

func checkGolden(t *testing.T, path, got string) {
	t.Helper()
	want, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) && *update {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		want, err = []byte(got+"\n"), os.WriteFile(path, []byte(got+"\n"), 0o644)
	}
	if err != nil {
		t.Fatalf("%v (go test ./fsm -run Golden -update writes the files of new kinds)", err)
	}
	if got != strings.TrimSpace(string(want)) {
		t.Errorf("bytes changed:\n got %s\nwant %s", got, strings.TrimSpace(string(want)))
	}
}

func TestGoldenExampleForEveryKindExactlyOnceAndComplete(t *testing.T) {
	seen := map[Kind]bool{}
	for _, cmd := range goldenExamples {
		if seen[KindOf(cmd)] {
			t.Errorf("kind %d has two examples", KindOf(cmd))
		}
		seen[KindOf(cmd)] = true
		if field := zeroField(reflect.ValueOf(cmd).Elem()); field != "" {
			t.Errorf("kind %d: the example does not fill %s, so its bytes would not show a change of it", KindOf(cmd), field)
		}
	}
	for _, k := range KnownKinds() {
		inModule, err := filepath.Glob(fmt.Sprintf("../service/*/*fsm/testdata/%d.hex", k))
		if err != nil || !seen[k] && inModule == nil {
			t.Errorf("kind %d has no example: add one to its room's *_golden_test.go", k)
		}
	}
}

// A kind is never removed: once there is a golden file, the command must stay in the table.
func TestGoldenFileOfEveryKindHasItsCommand(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("testdata", "golden", "*.hex"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		known := slices.ContainsFunc(KnownKinds(), func(k Kind) bool { return goldenPath(k) == f })
		if !known {
			t.Errorf("%s: no command of that kind", f)
		}
	}
}

var metaType = reflect.TypeFor[Meta]()

// zeroField returns the path of the first field without a value. It ignores Meta, which the state machine sets.
func zeroField(v reflect.Value) string {
	switch {
	case v.Type() == metaType:
		return ""
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return zeroField(v.Elem())
	case v.Kind() == reflect.Slice && v.Len() > 0:
		return zeroField(v.Index(0))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Tag.Get("cbor") == "-" || slices.Contains(added[v.Type().Name()], v.Type().Field(i).Name) {
				continue
			}
			if inner := zeroField(v.Field(i)); inner != "" {
				return v.Type().Field(i).Name + "." + inner
			}
		}
		return ""
	case v.IsZero():
		return v.Type().String()
	}
	return ""
}
