package shard

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"hive/internal/vfs"
)

// crashRun performs a store's operations on a disk and remembers what was acknowledged.
type crashRun struct {
	t    *testing.T
	d    *disk
	mu   sync.Mutex
	puts map[slot]int // acknowledged, by payload length
	dead map[ID]bool  // deletion acknowledged
	try  map[slot]int // ever begun
	gone map[ID]bool  // deletion begun
}

func (c *crashRun) put(i, n int) {
	s := slotOf(testID(i), uint8(i%3), 0)
	c.mu.Lock()
	c.try[s] = n
	c.mu.Unlock()
	if err := c.d.putSync(makeRecord(c.d.cfg.pools, s.id, s.shard(), 0, true, n)); err != nil {
		c.t.Error(err)
	}
	c.mu.Lock()
	c.puts[s] = n
	c.mu.Unlock()
}

func (c *crashRun) delete(i int) {
	c.mu.Lock()
	c.gone[testID(i)] = true
	c.mu.Unlock()
	if err := c.d.deleteSync(deletion{id: testID(i), shard: wholeBlob, k: 2, m: 1, size: sizeUnknown}); err != nil {
		c.t.Error(err)
	}
	c.mu.Lock()
	c.dead[testID(i)] = true
	c.mu.Unlock()
}

// crash is a file system after a power failure, with the data that must be on it.
type crash struct {
	name string
	fs   *vfs.Mem
	puts map[slot]int
	dead map[ID]bool
	try  map[slot]int
	gone map[ID]bool
	torn bool
}

func (c *crashRun) snapshot(name string, fs *vfs.Mem, torn *rand.Rand) crash {
	c.mu.Lock()
	defer c.mu.Unlock()
	return crash{name, fs.CrashClone(torn), cloneMap(c.puts), cloneMap(c.dead), cloneMap(c.try), cloneMap(c.gone), torn != nil}
}

func cloneMap[K comparable, V any](m map[K]V) map[K]V {
	out := make(map[K]V, len(m))
	for k, v := range m {
		out[k] = v
	}
	return out
}

// check opens the store after a power failure and looks for everything that was acknowledged. It then continues to use
// the store and causes another power failure.
func (c crash) check(t *testing.T) {
	t.Helper()
	d := mustOpen(t, c.fs)
	if len(d.damage) > 0 {
		t.Errorf("%s: damage %v", c.name, d.damage)
	}
	c.verify(t, d)
	extra := slotOf(testID(9999), 0, 0)
	if err := d.putSync(makeRecord(d.cfg.pools, extra.id, 0, 0, true, 100)); err != nil {
		t.Fatalf("%s: %v", c.name, err)
	}
	for range 20 { // compaction after the crash must lose nothing either
		n, ok := d.compactable(true)
		if !ok {
			break
		}
		if err := d.compact(t.Context(), n); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
	}
	again := mustOpen(t, c.fs.CrashClone(nil))
	checkRecord(t, again, extra, 100)
	delete(again.index, extra)
	c.verify(t, again)
	if err := errors.Join(d.close(), again.close()); err != nil {
		t.Fatal(err)
	}
}

func (c crash) verify(t *testing.T, d *disk) {
	t.Helper()
	for s, n := range c.puts {
		if !c.gone[s.id] {
			checkRecord(t, d, s, n)
		}
	}
	for s := range d.index {
		if c.dead[s.id] {
			t.Fatalf("%s: deleted blob %v is back", c.name, s.id)
		}
		n, begun := c.try[s]
		if !begun && s.id != testID(9999) {
			t.Fatalf("%s: blob %v was never written", c.name, s.id)
		}
		if begun {
			checkRecord(t, d, s, n)
		}
	}
}

func TestPowerLossAfterEveryOperationLosesNothingAcknowledged(t *testing.T) {
	mem := vfs.NewMem(1 << 30)
	run := &crashRun{t: t, puts: map[slot]int{}, dead: map[ID]bool{}, try: map[slot]int{}, gone: map[ID]bool{}}
	var crashes []crash
	rng := rand.New(rand.NewPCG(1, 2))
	fs := vfs.Hooked(mem, func(op vfs.Op) error {
		if op.Name != "read" && op.Name != "space" {
			name := fmt.Sprintf("%d: before %v", len(crashes), op)
			crashes = append(crashes, run.snapshot(name, mem, nil), run.snapshot(name+", torn", mem, rng))
		}
		return nil
	})
	cfg := testDiskConfig(t, fs)
	cfg.segmentSize = 20 << 10
	var err error
	if run.d, err = openDisk(cfg); err != nil {
		t.Fatal(err)
	}
	for i := range 60 {
		run.put(i, 100+(i*977)%5000)
		if i%3 == 2 {
			run.delete(i - 1)
		}
		if i%7 == 6 {
			if n, ok := run.d.compactable(false); ok {
				if err := run.d.compact(t.Context(), n); err != nil {
					t.Fatal(err)
				}
			}
		}
		if i == 30 {
			if err := run.d.close(); err != nil {
				t.Fatal(err)
			}
			if run.d, err = openDisk(cfg); err != nil {
				t.Fatal(err)
			}
		}
	}
	crashes = append(crashes, run.snapshot("end", mem, nil))
	t.Logf("%d losses of power", len(crashes))
	for _, c := range crashes {
		c.check(t)
		if t.Failed() {
			t.FailNow()
		}
	}
}

func TestConcurrentAppendsShareSyncsAndSurvivePowerLoss(t *testing.T) {
	mem := vfs.NewMem(1 << 30)
	run := &crashRun{t: t, puts: map[slot]int{}, dead: map[ID]bool{}, try: map[slot]int{}, gone: map[ID]bool{}}
	var mu sync.Mutex
	var crashes []crash
	syncs := 0
	rng := rand.New(rand.NewPCG(3, 4))
	fs := vfs.Hooked(mem, func(op vfs.Op) error {
		if op.Name == "datasync" {
			mu.Lock()
			defer mu.Unlock()
			syncs++
			if syncs%5 == 0 {
				crashes = append(crashes, run.snapshot(fmt.Sprintf("sync %d", syncs), mem, rng))
			}
		}
		return nil
	})
	run.d = mustOpen(t, fs)
	var wg sync.WaitGroup
	for w := range 16 {
		wg.Go(func() {
			for i := range 30 {
				run.put(w*100+i, 300)
			}
		})
	}
	wg.Wait()
	t.Logf("%d syncs for %d appends", syncs, len(run.puts))
	crashes = append(crashes, run.snapshot("end", mem, nil))
	for _, c := range crashes {
		c.torn = true
		d := mustOpen(t, c.fs)
		c.verify(t, d)
		if len(d.damage) > 0 {
			t.Errorf("%s: %v", c.name, d.damage)
		}
	}
}

func TestGroupCommitSyncsCoverOnlyWhatWasWrittenBeforeTheyBegan(t *testing.T) {
	var c committer
	end := uint32(0)
	var mu sync.Mutex
	var covered []uint32
	write := func(n uint32) uint32 {
		mu.Lock()
		defer mu.Unlock()
		end += n
		return end
	}
	var wg sync.WaitGroup
	for range 64 {
		wg.Go(func() {
			for range 50 {
				pos := write(8)
				err := c.wait(pos, func() uint32 { mu.Lock(); defer mu.Unlock(); return end }, func() error {
					mu.Lock()
					covered = append(covered, end)
					mu.Unlock()
					return nil
				})
				if err != nil || c.position() < pos {
					t.Errorf("acknowledged %d, durable %d, %v", pos, c.position(), err)
				}
			}
		})
	}
	wg.Wait()
	if !slices.IsSorted(covered) || c.leading || c.next != nil {
		t.Fatalf("leading %v next %v", c.leading, c.next)
	}
}
