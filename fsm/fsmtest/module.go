package fsmtest

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"hive/fsm"
)

// Account is the account that WithAccount creates.
const Account fsm.AccountID = "111111111111"

// WithAccount returns a control group that has Account and one other.
func WithAccount(t testing.TB) *Group {
	g := New(t, fsm.Control)
	g.Must(t, &fsm.CreateAccount{Account: fsm.Account{ID: "000000000001"}})
	g.Must(t, &fsm.CreateAccount{Account: fsm.Account{ID: Account}})
	return g
}

// Must applies a command that must not be refused.
func (g *Group) Must(t testing.TB, cmd fsm.Command) {
	t.Helper()
	if err := g.Propose(t.Context(), cmd); err != nil {
		t.Fatalf("%T: %v", cmd, err)
	}
}

// Read calls fn with a view of the state.
func (g *Group) Read(t testing.TB, fn func(*fsm.View)) {
	t.Helper()
	if err := g.View(func(v *fsm.View) error { fn(v); return nil }); err != nil {
		t.Fatal(err)
	}
}

// Decide applies the decision that fn drafts.
func (g *Group) Decide(t testing.TB, fn func(*fsm.Draft)) {
	t.Helper()
	var cmd fsm.Command
	g.Read(t, func(v *fsm.View) {
		d := fsm.NewDraft(v)
		fn(d)
		cmd = d.Command()
	})
	if cmd != nil {
		g.Must(t, cmd)
	}
}

// CheckErasure has fill give Account one resource of each kind of a module, and checks that they go with the account.
func CheckErasure(t *testing.T, m *fsm.Module, fill func(*fsm.Draft, fsm.AccountID)) {
	t.Helper()
	g := WithAccount(t)
	g.Decide(t, func(d *fsm.Draft) { fill(d, Account) })
	if err := g.Propose(t.Context(), &fsm.EraseAccount{ID: Account}); !errors.Is(err, fsm.ErrInUse) {
		t.Fatalf("an account with resources was deleted: %v", err)
	}
	for _, kind := range fsm.Resources() {
		if kind.Service != m.Service {
			continue
		}
		g.Decide(t, func(d *fsm.Draft) {
			v := d.View()
			ids := fsm.ResourcesOf(v, Account, kind.Type)
			if len(ids) != 1 || !fsm.ResourceExists(v, Account, ids[0]) || fsm.ResourceExists(v, "000000000001", ids[0]) ||
				fsm.TypeOf(ids[0]) != kind.Type {
				t.Errorf("want one %s that is found as the account's, have %v", kind.Type, ids)
			}
			fsm.RemoveOf(d, Account, kind.Type, 1)
		})
	}
	g.Must(t, &fsm.EraseAccount{ID: Account})
	g.Read(t, func(v *fsm.View) {
		for _, table := range m.Tables {
			if table.Count(v) > 0 {
				t.Errorf("table %s still has records", table)
			}
		}
	})
}

// Marshal encodes a record as the state does.
func Marshal(record any) ([]byte, error) {
	mode, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		return nil, err
	}
	return mode.Marshal(record)
}

// CheckBytes compares examples of a module's commands, and of its records by table, with the files in testdata, because
// logs and snapshots of earlier versions contain them. Each example must fill all fields.
func CheckBytes(t *testing.T, m *fsm.Module, commands []fsm.Command, records map[string]any) {
	t.Helper()
	for _, row := range m.Commands {
		i := slices.IndexFunc(commands, func(cmd fsm.Command) bool { return fsm.KindOf(cmd) == row.Kind })
		if i < 0 {
			t.Fatalf("kind %d has no example", row.Kind)
		}
		entry, err := fsm.EncodeCommand(commands[i])
		back, undecoded := fsm.DecodeCommand(row.Class, entry)
		if err := errors.Join(err, undecoded); err != nil || !reflect.DeepEqual(back, commands[i]) {
			t.Errorf("kind %d decodes as %+v: %v", row.Kind, back, err)
		}
		checkFile(t, fmt.Sprint(row.Kind), commands[i], entry)
	}
	for table, record := range records {
		raw, err := Marshal(record)
		if err != nil {
			t.Fatal(err)
		}
		checkFile(t, table, record, raw)
	}
}

func checkFile(t *testing.T, name string, example any, raw []byte) {
	t.Helper()
	if field := unfilled(reflect.ValueOf(example)); field != "" {
		t.Errorf("the example of %s does not fill %s", name, field)
	}
	want, err := os.ReadFile(filepath.Join("testdata", name+".hex"))
	if got := hex.EncodeToString(raw); err != nil || got != strings.TrimSpace(string(want)) {
		t.Errorf("bytes of %s (%v):\n got %s\nwant %s", name, err, got, want)
	}
}

// unfilled returns the path of the first field without a value. The state machine sets Meta, and a field with the tag
// level is newer than the file.
func unfilled(v reflect.Value) string {
	switch {
	case v.Type() == reflect.TypeFor[fsm.Meta]():
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return unfilled(v.Elem())
	case v.Kind() == reflect.Slice && v.Len() > 0:
		return unfilled(v.Index(0))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if f, inner := v.Type().Field(i), unfilled(v.Field(i)); inner != "" && f.Tag.Get("level") == "" {
				return f.Name + "." + inner
			}
		}
	case v.IsZero():
		return v.Type().String()
	}
	return ""
}
