package shard

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"unsafe"

	"hive/internal/vfs"
)

// mixedRecords are those of a large shard between small ones.
var mixedRecords = []struct {
	blob   int
	seq    uint32
	final  bool
	length int
}{
	{1, 0, true, 100}, {2, 0, false, bandSize}, {2, 1, false, bandSize}, {3, 0, true, bandSize}, {2, 2, false, bandSize},
	{2, 3, true, bandSize/2 + 3}, {4, 0, true, 3000},
}

// putMixed stores mixedRecords with a sync after each, and calls stored then.
func putMixed(t *testing.T, d *disk, stored func()) {
	t.Helper()
	for _, r := range mixedRecords {
		if err := d.putSync(makeRecord(d.cfg.pools, testID(r.blob), 0, r.seq, r.final, r.length)); err != nil {
			t.Fatal(err)
		}
		stored()
	}
}

func checkMixed(t *testing.T, d *disk, count int) {
	t.Helper()
	if len(d.damage) > 0 {
		t.Fatalf("damage: %v", d.damage)
	}
	for _, r := range mixedRecords[:count] {
		from := int64(r.seq) * bandSize
		got, err := readShard(d, testID(r.blob), 0, from, from+int64(r.length))
		if err != nil || !bytes.Equal(got, fill(slotOf(testID(r.blob), 0, r.seq), r.length)) {
			t.Fatalf("record %+v differs: %v", r, err)
		}
	}
}

// The positions are the formats on disk.
func TestLargeRecordsEndAtAPageBoundaryOnlyAfterTheUpgrade(t *testing.T) {
	for format, want := range map[uint32]string{
		plainFormat: "[128 336 524760 1049184 1573608 2098032 2360304]",
		pagedFormat: "[128 336 528384 1056768 1581192 2109440 2375680]",
	} {
		mem := vfs.NewMem(1 << 30)
		cfg := testDiskConfig(t, mem)
		cfg.segmentSize, cfg.upgraded = 8<<20, func() bool { return format == pagedFormat }
		d, err := openDisk(cfg)
		if err != nil {
			t.Fatal(err)
		}
		cfg.upgraded = always
		d.cfg = cfg // a segment keeps its format
		putMixed(t, d, func() {})
		var at []uint32
		for _, r := range mixedRecords {
			p, _ := d.lookup(slotOf(testID(r.blob), 0, r.seq))
			at = append(at, p.off)
		}
		if d.active.format != format || fmt.Sprint(at) != want {
			t.Errorf("format %d: records at %v, want format %d and %s", d.active.format, at, format, want)
		}

		// A start finds the records without a sidecar, and a compaction moves them into the newer format.
		d = mustOpen(t, mem.CrashClone(nil))
		checkMixed(t, d, len(mixedRecords))
		if err := d.putSync(makeRecord(d.cfg.pools, testID(9), 0, 0, true, 100)); err != nil {
			t.Fatal(err)
		}
		if err := d.compact(t.Context(), 1); err != nil || d.segments[1] != nil || d.active.format != pagedFormat {
			t.Fatalf("compaction into format %d: %v", d.active.format, err)
		}
		checkMixed(t, d, len(mixedRecords))
	}
}

func TestPowerLossBetweenPaddedRecordsLosesNothingAcknowledged(t *testing.T) {
	mem, rng := vfs.NewMem(1<<30), rand.New(rand.NewPCG(5, 6))
	stored := 0
	cfg := testDiskConfig(t, vfs.Hooked(mem, func(op vfs.Op) error {
		if op.Name != "datasync" {
			return nil
		}
		for _, torn := range []*rand.Rand{nil, rng, rng, rng} {
			after := mem.CrashClone(torn)
			cfg := testDiskConfig(t, after)
			cfg.segmentSize = 2 << 20
			d, err := openDisk(cfg)
			if err != nil {
				t.Fatal(err)
			}
			checkMixed(t, d, stored)
			putMixed(t, d, func() {})
			checkMixed(t, mustOpen(t, after.CrashClone(nil)), len(mixedRecords))
		}
		return nil
	}))
	cfg.segmentSize = 2 << 20
	d, err := openDisk(cfg)
	if err != nil {
		t.Fatal(err)
	}
	putMixed(t, d, func() { stored++ })
}

func TestAWholeRecordBeginsAtAPageOfItsBuffer(t *testing.T) {
	h := header{length: bandSize}
	frame := new(pools).get(bandSize).frame(&h, h.span()+filePage-8)
	if at := uintptr(unsafe.Pointer(&frame[0])) % filePage; at != 0 {
		t.Errorf("it begins %d bytes into a page, so each direct write would copy it", at)
	}
}
