package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"sync/atomic"
	"testing"
	"time"

	"hive/fsm"
)

// memory has blobs of one byte, which is the first of their ids. A blob that is false is listed and cannot be read.
type memory map[byte]bool

var errGone = errors.New("gone")

func (m memory) Live(_ context.Context, yield func(fsm.BlobRef) bool) error {
	for b := range m {
		if !yield(fsm.BlobRef{ID: fsm.BlobID{b}, Size: 1}) {
			return nil
		}
	}
	return nil
}

func (m memory) Read(_ context.Context, ref fsm.BlobRef, _, _ int64) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(ref.ID[:1])), nil
}

func (m memory) KeyHash(_ context.Context, ref fsm.BlobRef) (key [32]byte, err error) {
	if !m[ref.ID[0]] {
		err = errGone
	}
	key[0] = ref.ID[0]
	return key, err
}

func (memory) Gone(err error) bool { return errors.Is(err, errGone) }

// counting counts the blobs that are written.
type counting struct {
	Directory
	blobs *atomic.Int32
}

func (c counting) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	if _, ok := blobOf(name); ok {
		c.blobs.Add(1)
	}
	return c.Directory.Put(ctx, name, content, size)
}

func TestContentIsSentOnceAndDeletedWithTheLastBackupThatNamesIt(t *testing.T) {
	var sent atomic.Int32
	dir, key := counting{Directory(t.TempDir()), &sent}, newKey(t)
	for i, blobs := range []memory{{1: true, 2: true, 3: false}, {2: true, 4: true}} {
		sender, err := NewSender(t.Context(), dir, key.Recipient(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // before and after the states are read
			if err := sender.Send(t.Context(), blobs, func(string) {}); err != nil {
				t.Fatal(err)
			}
		}
		m := save(t, dir, key, time.Unix(1_800_000_000+int64(i)*60, 0))
		if m.Data, err = sender.List(t.Context(), m.Name); err != nil || m.Data.Blobs != 2 || m.Data.Missing != 1-i {
			t.Fatal(m.Data, err)
		}
		if err := putJSON(t.Context(), dir, m.Name+"/"+fileManifest, m); err != nil {
			t.Fatal(err)
		}
		if err := Check(t.Context(), dir, &m, func(Part) {}); err != nil {
			t.Error(err)
		}
	}
	if sent.Load() != 3 {
		t.Errorf("%d blobs were sent, not 3", sent.Load())
	}
	b, err := Open(t.Context(), dir, Latest, key)
	for i := range 2 { // backups without data do not displace it
		save(t, dir, key, time.Unix(1_800_001_000+int64(i), 0))
	}
	if gone, err := Prune(t.Context(), dir, saved, 1); err != nil || len(gone) != 2 {
		t.Fatal(gone, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	for id, there := range map[byte]bool{1: false, 2: true, 4: true} {
		err := b.Blob(t.Context(), fsm.BlobID{id}, func(hash [32]byte, content io.Reader) error {
			got, err := io.ReadAll(content)
			if hash[0] != id || !bytes.Equal(got, []byte{id}) {
				t.Errorf("blob %d: %v %v", id, hash, got)
			}
			return err
		})
		if there && err != nil || !there && !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("blob %d: %v", id, err)
		}
	}
}
