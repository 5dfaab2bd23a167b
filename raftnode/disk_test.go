package raftnode

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// loopDisk is a small ext4 file system of its own that can be frozen and filled.
type loopDisk struct {
	t   *testing.T
	dir string
}

// tend mounts an image and keeps it until its input ends, also when the test was killed: then it thaws and unmounts.
const tend = `mount -o loop "$1" "$2" && echo ready && read -r _; fsfreeze --unfreeze "$2" 2>/dev/null; umount "$2" || umount -l "$2"`

func newLoopDisk(t *testing.T, mebibytes int) *loopDisk {
	t.Helper()
	base := t.TempDir()
	image, dir := filepath.Join(base, "image"), filepath.Join(base, "mnt")
	if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, int64(mebibytes)<<20), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	run(t, "mkfs.ext4", "-q", "-m", "0", image)
	keeper := exec.Command("sh", "-c", tend, "sh", image, dir)
	keeper.Stderr = os.Stderr
	in, err := keeper.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := keeper.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := keeper.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(in.Close(), keeper.Wait()); err != nil {
			t.Error(err)
		}
	})
	if _, err := io.ReadFull(out, make([]byte, len("ready\n"))); err != nil {
		t.Fatalf("mount: %v", err)
	}
	return &loopDisk{t, dir}
}

// first puts the directory of the first node that is opened onto the disk.
func (d *loopDisk) first() func(*Config) {
	var once sync.Once
	return func(c *Config) {
		once.Do(func() { c.Dir = filepath.Join(d.dir, "raft") })
	}
}

func run(t testing.TB, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v: %s", name, strings.Join(args, " "), err, out)
	}
}

func (d *loopDisk) freeze() { run(d.t, "fsfreeze", "--freeze", d.dir) }
func (d *loopDisk) thaw()   { run(d.t, "fsfreeze", "--unfreeze", d.dir) }

// fill leaves no block free. It answers how to make room.
func (d *loopDisk) fill() (free func()) {
	d.t.Helper()
	var ballast []string
	for size := 1 << 20; size >= 1<<10; {
		name := filepath.Join(d.dir, "ballast-"+strconv.Itoa(len(ballast)))
		ballast = append(ballast, name)
		if err := os.WriteFile(name, make([]byte, size), 0o600); err != nil {
			size /= 2
		}
	}
	return func() {
		for _, name := range ballast {
			remove(d.t, name)
		}
	}
}

// losePower takes a node's power and starts it again.
func (r *rig) losePower(ctx context.Context, m *member) {
	r.t.Helper()
	back := r.start(m.id, r.kill(m), "another boot")
	if err := back.ReadIndex(ctx); err != nil {
		r.t.Errorf("after a power cut: %v", err)
	}
	r.compare()
}

func TestFollowerWhoseDiskHangsDelaysNoWrite(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.form(3)
	ctx := testContext(t, 60*time.Second)
	slow := r.follower(ctx)
	slow.store.mu.Lock() // as a write that does not end
	for i := range 20 {
		for _, m := range r.others(slow) {
			if err := m.Propose(ctx, set("b", uint64(i))); err != nil {
				t.Fatal(err)
			}
		}
	}
	if slow.Trouble() != nil && r.leader(ctx) == slow {
		t.Error("it leads")
	}
	slow.store.mu.Unlock()
	r.compare()
}
