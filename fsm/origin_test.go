package fsm

import (
	"bytes"
	"encoding/hex"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/hashicorp/raft"
)

func goldenOrigin(t testing.TB) *Origin {
	t.Helper()
	for _, cmd := range accountGolden {
		if r, ok := cmd.(*RecordAudit); ok {
			return &Origin{Request: "req-1", Op: "CreateUser", Account: goldenAccount, IP: "192.0.2.7", Call: &r.Events[0]}
		}
	}
	t.Fatal("no example of an audit event")
	return nil
}

func TestGoldenBytesOfAnOriginStay(t *testing.T) {
	o := goldenOrigin(t)
	checkOrigin(t, o, "origin.hex")
	o.Level = 2
	checkOrigin(t, o, "origin-level.hex")
	if field := zeroField(reflect.ValueOf(o).Elem()); field != "" {
		t.Errorf("the example does not fill %s", field)
	}
}

func checkOrigin(t *testing.T, o *Origin, file string) {
	t.Helper()
	cmd := token(1)
	data, err := EncodeEntry(cmd, o)
	if err != nil {
		t.Fatal(err)
	}
	back, origin, err := decodeEntry(Control, data)
	if err != nil || !reflect.DeepEqual(back, cmd) || !reflect.DeepEqual(&origin, o) {
		t.Fatalf("decoded %+v from %+v: %v", back, origin, err)
	}
	checkGolden(t, filepath.Join("testdata", file), hex.EncodeToString(data))
}

// A command about an object carries no audit event, because its index group has no audit trail.
func TestOnlyTheControlGroupHasOpenCalls(t *testing.T) {
	data, err := EncodeEntry(objectGolden[0], goldenOrigin(t))
	if err != nil {
		t.Fatal(err)
	}
	_, origin, err := decodeEntry(Index, data)
	if err != nil || origin.Call != nil || origin.Request != "req-1" {
		t.Errorf("%+v, %v", origin, err)
	}
	if bytes.Contains(data, []byte("iam.amazonaws.com")) {
		t.Error("the event is in the entry")
	}
}

func TestACallIsOpenFromItsFirstChangeToItsEvent(t *testing.T) {
	m := newMachine(t)
	index := uint64(0)
	apply := func(cmd Command, o *Origin) error {
		t.Helper()
		data, err := EncodeEntry(cmd, o)
		if err != nil {
			t.Fatal(err)
		}
		index++
		refusal, _ := m.Apply(&raft.Log{Index: index, Type: raft.LogCommand, Data: data}).(error)
		return refusal
	}
	open := func() (out []AuditEvent) {
		t.Helper()
		if err := m.View(func(v *View) error { out = OpenCalls(v, ""); return nil }); err != nil {
			t.Fatal(err)
		}
		return out
	}
	o := goldenOrigin(t)
	if err := apply(token(1), o); err != nil {
		t.Fatal(err)
	}
	if got := open(); len(got) != 0 {
		t.Errorf("calls of an account that is none: %+v", got)
	}
	if err := apply(&CreateAccount{Account: Account{ID: goldenAccount}}, nil); err != nil {
		t.Fatal(err)
	}
	if err := apply(token(1), o); err == nil || len(open()) != 0 {
		t.Errorf("a command that was refused (%v) has opened %+v", err, open())
	}
	for i := range 2 { // of one call
		if err := apply(token(2+i), o); err != nil {
			t.Fatal(err)
		}
	}
	if got := open(); len(got) != 1 || !reflect.DeepEqual(got[0], *o.Call) {
		t.Errorf("open calls %+v", got)
	}
	if err := apply(&RecordAudit{Events: []AuditEvent{*o.Call}}, nil); err != nil || len(open()) != 0 {
		t.Errorf("%v, still open %+v", err, open())
	}
}
