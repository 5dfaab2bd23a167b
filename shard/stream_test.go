package shard

import (
	"bytes"
	"errors"
	"testing"

	"hive/internal/vfs"
)

// streamedDisk has one shard of three whole records and a short one. It counts the bytes that go around the page cache.
type streamedDisk struct {
	*disk
	mem     *vfs.Mem
	content []byte
	direct  map[string]int // by operation
}

func newStreamedDisk(t *testing.T) *streamedDisk {
	t.Helper()
	d := &streamedDisk{mem: vfs.NewMem(1 << 30), direct: map[string]int{}}
	cfg := testDiskConfig(t, vfs.Hooked(d.mem, func(op vfs.Op) error {
		if op.Direct {
			d.direct[op.Name] += op.Len
		}
		return nil
	}))
	cfg.segmentSize = 8 << 20
	var err error
	if d.disk, err = openDisk(cfg); err != nil {
		t.Fatal(err)
	}
	for seq, n := range []int{bandSize, bandSize, bandSize, 1000} {
		if err := d.putSync(makeRecord(d.cfg.pools, testID(1), 0, uint32(seq), n < bandSize, n)); err != nil {
			t.Fatal(err)
		}
		d.content = append(d.content, fill(slotOf(testID(1), 0, uint32(seq)), n)...)
	}
	return d
}

// directRecords reads a range and returns how many records that took from around the page cache.
func (d *streamedDisk) directRecords(t *testing.T, from, to int) int {
	t.Helper()
	d.direct["read"] = 0
	got, err := readShard(d.disk, testID(1), 0, int64(from), int64(to))
	if err != nil || !bytes.Equal(got, d.content[from:to]) {
		t.Fatalf("bytes %d to %d differ: %v", from, to, err)
	}
	return d.direct["read"] / bandSize
}

func TestOnlyWholeRecordsBehindTheFirstGoAroundThePageCache(t *testing.T) {
	d := newStreamedDisk(t)
	if n := d.direct["write"] / bandSize; n != 2 {
		t.Errorf("%d records were written around the cache, not 2", n)
	}
	for _, c := range []struct{ from, to, records int }{
		{0, len(d.content), 2},
		{0, bandSize, 0},
		{bandSize, 2 * bandSize, 1},
		{bandSize + 1, len(d.content), 1},
		{100, 3*bandSize - 1, 1},
		{bandSize, bandSize + blockSize, 0},
	} {
		if n := d.directRecords(t, c.from, c.to); n != c.records {
			t.Errorf("bytes %d to %d: %d records were read around the cache, not %d", c.from, c.to, n, c.records)
		}
	}
}

func TestReadersBeyondTheStagesGoThroughThePageCache(t *testing.T) {
	d := newStreamedDisk(t)
	var waiting []*diskPieces
	for range maxStages {
		r, err := d.open(testID(1), 0, bandSize, 3*bandSize)
		if err == nil {
			_, err = r.Next(make([]byte, PieceRoom))
		}
		if err != nil {
			t.Fatal(err)
		}
		waiting = append(waiting, r)
	}
	if n := d.directRecords(t, 0, len(d.content)); n != 0 {
		t.Errorf("a reader got a stage beyond the limit, for %d records", n)
	}
	for _, r := range waiting {
		if err := errors.Join(r.Close(), r.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if n := d.directRecords(t, 0, len(d.content)); n != 2 || d.cfg.pools.stages.lent.Load() != 0 {
		t.Errorf("after the readers have ended: %d records around the cache, %d stages lent", n, d.cfg.pools.stages.lent.Load())
	}
}

func TestABorrowedBlockOutlivesItsRecordAndItsReader(t *testing.T) {
	d := newStreamedDisk(t)
	r, err := d.open(testID(1), 0, 0, int64(len(d.content)))
	if err != nil {
		t.Fatal(err)
	}
	var kept []piece
	for read := 0; read < len(d.content); read += len(kept[len(kept)-1].b) {
		p, err := r.borrow(blockSize)
		if err != nil {
			t.Fatal(err)
		}
		kept = append(kept, p)
	}
	if err := r.Close(); err != nil || d.direct["read"]/bandSize != 2 {
		t.Fatalf("%d bytes were read around the cache: %v", d.direct["read"], err)
	}
	d.directRecords(t, 2*bandSize, 3*bandSize) // it would use a stage that was given back too early
	d.directRecords(t, bandSize, 2*bandSize)
	var got []byte
	for _, p := range kept {
		got = append(got, p.b...)
		p.buf.release()
	}
	if !bytes.Equal(got, d.content) || d.cfg.pools.stages.lent.Load() != 0 {
		t.Errorf("the blocks have changed, or %d stages are still lent", d.cfg.pools.stages.lent.Load())
	}
}

func TestTheBlocksThatWaitAtTheEndOfAFeedKeepNoStage(t *testing.T) {
	d := newStreamedDisk(t)
	const end = 3 * bandSize
	r, err := d.open(testID(1), 0, 0, end)
	if err != nil {
		t.Fatal(err)
	}
	s := &Store{pools: d.cfg.pools}
	for at := 0; at < end; at += blockSize {
		p, err := s.nextPiece(r, blockSize, int64(end-at))
		if err != nil || !bytes.Equal(p.b, d.content[at:at+blockSize]) {
			t.Fatalf("the block at %d differs, or: %v", at, err)
		}
		if want := at >= bandSize && at < end-readAhead*blockSize; (p.buf == r.stage) != want {
			t.Errorf("the block at %d is in a stage: %v", at, !want)
		}
		p.buf.release()
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestDamageInAStreamedRecordIsFound(t *testing.T) {
	for name, at := range map[string]int64{"header": 30, "table": recordHeaderSize + 5, "payload": bandSize} {
		t.Run(name, func(t *testing.T) {
			d := newStreamedDisk(t)
			p, _ := d.lookup(slotOf(testID(1), 0, 1))
			if err := d.mem.Flip("/shards/"+segmentName(p.segment), int64(p.off)+at, 3); err != nil {
				t.Fatal(err)
			}
			if _, err := readShard(d.disk, testID(1), 0, 0, 3*bandSize); !errors.Is(err, ErrCorrupt) || d.direct["read"] == 0 {
				t.Fatalf("%v, with %d bytes read around the cache", err, d.direct["read"])
			}
		})
	}
}
