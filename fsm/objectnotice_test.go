package fsm

import (
	"bytes"
	"encoding/hex"
	"errors"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// objectNotices applies changes of objects at a level. It returns their notices as they are read and as they are stored.
func objectNotices(t *testing.T, level int) (read []Noticed, stored [][]byte) {
	t.Helper()
	const owner, guest = "123456789012", "210987654321"
	m, err := Open(Config{Path: filepath.Join(t.TempDir(), "state"), Class: Index, BootID: "boot", Log: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer closeMachine(t, m)
	put := func(bucket BucketName, head ObjectHead) Command {
		head.MD5 = bytes.Repeat([]byte{0xab}, 16)
		return &PutObject{Bucket: bucket, Born: 1, Key: "dir/key", Object: Object{ObjectHead: head}}
	}
	for i, c := range []struct {
		by  AccountID
		cmd Command
	}{
		{owner, &OpenGate{Name: "plain", Owner: owner, Born: 1, Seq: 1}},
		{owner, &OpenGate{Name: "versions", Owner: owner, Born: 1, Seq: 1, Versioning: VersioningEnabled}},
		{owner, put("plain", ObjectHead{})},
		{guest, put("plain", ObjectHead{Size: 5, Parts: 3})},
		{"", put("versions", ObjectHead{Size: 5, Version: "v1"})},
		{owner, &DeleteObjects{Bucket: "plain", Born: 1, Keys: []string{"dir/key"}, Now: 1}},
	} {
		entry, err := EncodeEntry(c.cmd, &Origin{Request: "REQUEST", Op: "PutObject", Account: c.by, IP: "192.0.2.7", Level: level})
		if err != nil {
			t.Fatal(err)
		}
		if answer := m.Apply(&raft.Log{Index: uint64(i + 1), Data: entry, AppendedAt: time.UnixMilli(1_700_000_000_000)}); answer != nil {
			t.Fatal(answer)
		}
	}
	view(t, m, func(v *View) {
		read = Notices(v, 0, 10)
		if _, again := NoticesAfter(v, 0, 10); !reflect.DeepEqual(again, read) {
			t.Errorf("by place: %+v", again)
		}
		for _, raw := range v.scan(notices.Name, nil, nil) {
			stored = append(stored, bytes.Clone(raw))
		}
	})
	return read, stored
}

func TestShortNoticesSayTheSameInHalfTheRoom(t *testing.T) {
	want, long := objectNotices(t, 0)
	got, short := objectNotices(t, shortNoticesLevel)
	if len(want) != 4 || !reflect.DeepEqual(got, want) {
		t.Fatalf("short: %+v\nlong: %+v", got, want)
	}
	for i := range short {
		if len(short[i]) > len(long[i])*2/3 || want[i].DetailType == objectCreated && len(short[i]) > len(long[i])/2 {
			t.Errorf("notice %d has %d bytes, and %d in the long form", i, len(short[i]), len(long[i]))
		}
	}
	detail := map[string]string{
		"version": "0", "bucket.name": "plain", "object.key": "dir/key", "object.sequencer": "0000000000000004", "object.size#": "5",
		"object.etag": "abababababababababababababababab-3", "reason": "PutObject", "request-id": "REQUEST", "requester": "210987654321",
		"source-ip-address": "192.0.2.7",
	}
	if !reflect.DeepEqual(got[1].Detail, detail) {
		t.Errorf("%v", got[1].Detail)
	}
	if got[0].Detail["requester"] != "123456789012" || got[2].Detail["requester"] != "" || got[2].Detail["object.version-id"] != "v1" {
		t.Errorf("%+v", got)
	}
	checkGolden(t, filepath.Join("testdata", "notices-short.hex"), hex.EncodeToString(bytes.Join(short, nil)))
}

// Members of the first release compare their states with those of later ones, and refuse fields that they do not know.
func TestTheFirstReleaseMeetsNoShortNotice(t *testing.T) {
	_, long := objectNotices(t, 0)
	for _, raw := range long {
		var kept keptNotice
		if _, err := decoder.UnmarshalFirst(raw, &kept); err != nil || kept.Object != nil || kept.Source != "aws.s3" {
			t.Errorf("%+v, %v", kept, err)
		}
	}
	entry, err := EncodeEntry(&OpenGate{Name: "b"}, &Origin{Level: shortNoticesLevel})
	if err != nil {
		t.Fatal(err)
	}
	if err := CheckLevel(1, entry); !errors.Is(err, ErrNewer) {
		t.Errorf("an origin with a level: %v", err)
	}
}
