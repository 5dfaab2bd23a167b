package archive

import (
	"crypto/rand"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/internal/seal"
	"hive/node/cluster"
)

// clusterState returns the control group of a new cluster.
func clusterState(t *testing.T) *fsmtest.Group {
	t.Helper()
	box, err := seal.New(make([]byte, 32), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	founded, err := cluster.Found(saved, cluster.Founding{
		Region: "ap-southeast-2", Target: 1, IndexGroups: 1, Partitions: 16, TokenLife: time.Hour, Now: began, Random: rand.Reader,
		Self: fsm.Member{ID: "n-1", Addr: "127.0.0.1:1", Gossip: "127.0.0.1:2", Zone: "ap-southeast-2a"},
	}, box)
	if err != nil {
		t.Fatal(err)
	}
	g := fsmtest.New(t, fsm.Control)
	if err := g.Propose(t.Context(), &founded.Command); err != nil {
		t.Fatal(err)
	}
	return g
}

// TestBadContentIsNamedWithItsObject damages the content of one object, and removes that of another.
func TestBadContentIsNamedWithItsObject(t *testing.T) {
	dir, key := Directory(t.TempDir()), newKey(t)
	index := fsmtest.New(t, fsm.Index)
	blob := func(b byte) *fsm.BlobRef { return &fsm.BlobRef{ID: fsm.BlobID{b}, Size: 1} }
	commands := []fsm.Command{&fsm.OpenGate{Name: "photos", Owner: "123456789012", Born: 1, Seq: 1}}
	for i, name := range []string{"good", "rotten", "short", "gone"} {
		commands = append(commands, &fsm.PutObject{Bucket: "photos", Born: 1, Key: name, Object: fsm.Object{ObjectHead: fsm.ObjectHead{Size: 1}, Blob: blob(byte(i + 1))}})
	}
	commands = append(commands, &fsm.RecordChunks{Lineage: "vol-1", Chunks: []fsm.Chunk{{Ref: *blob(5), Volume: "vol-1"}, {Ref: *blob(6), Volume: "vol-1"}}})
	for _, c := range commands {
		if err := index.Propose(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	sender, err := NewSender(t.Context(), dir, key.Recipient(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := sender.Send(t.Context(), memory{1: true, 2: true, 3: true, 4: true, 5: true, 6: false}, func(string) {}); err != nil {
		t.Fatal(err)
	}
	m := saveGroups(t, dir, key, began, clusterState(t), index)
	if m.Data, err = sender.List(t.Context(), m.Name); err != nil {
		t.Fatal(err)
	}
	if err := putJSON(t.Context(), dir, m.Name+"/"+fileManifest, m); err != nil {
		t.Fatal(err)
	}
	verify := func() Checked {
		t.Helper()
		b, err := Open(t.Context(), dir, Latest, key)
		if err != nil {
			t.Fatal(err)
		}
		_, sum, err := b.VerifyData(t.Context(), func(Part) {}, func(Checked) {})
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}
	if sum := verify(); sum.Blobs != 5 || sum.BadAll != 0 {
		t.Errorf("%+v", sum)
	}

	path := func(b byte) string { return dir.path(blobFile(m.Data.Dir, fsm.BlobID{b})) }
	raw, err := os.ReadFile(path(2))
	if err != nil {
		t.Fatal(err)
	}
	raw[len(raw)-1] ^= 1
	err = errors.Join(os.WriteFile(path(2), raw, 0o600), os.Truncate(path(3), int64(len(raw)-5)), os.Remove(path(4)), os.Remove(path(5)))
	if err != nil {
		t.Fatal(err)
	}
	sum := verify()
	var bad []string
	for _, b := range sum.Bad {
		bad = append(bad, b.Of+" "+strings.Join(strings.Fields(b.Cause)[:3], " "))
	}
	slices.Sort(bad)
	want := "s3://photos/gone it is missing,s3://photos/rotten it is damaged:,s3://photos/short it is damaged:,volume vol-1 it is missing"
	if sum.BadAll != 4 || strings.Join(bad, ",") != want {
		t.Errorf("%+v", sum)
	}
}
