package ebs

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"testing"
	"time"

	"hive/fsm"
	"hive/internal/vfs"
	"hive/shard"
)

// smallDisks gives each node a disk of its own for the logs, so that each can become full alone.
func smallDisks(nodes int, total int64) (map[fsm.NodeID]*vfs.Mem, func(*Config)) {
	disks := map[fsm.NodeID]*vfs.Mem{}
	for i := range nodes {
		disks[fsm.NodeID([]string{"n-a", "n-b", "n-c"}[i])] = vfs.NewMem(total)
	}
	return disks, func(c *Config) { c.FS, c.Dir = disks[c.Node], "/log" }
}

// has reports whether a node reports a problem.
func has(n *rigNode, kind TroubleKind, id fsm.VolumeID, where fsm.NodeID) bool {
	return slices.ContainsFunc(n.Health(), func(t VolumeTrouble) bool { return t.Kind == kind && t.Volume == id && t.Node == where })
}

// noChunks makes all disks refuse chunks, so that no checkpoint can free space.
func noChunks(op string) error {
	if op == "write" {
		return shard.ErrDiskFull
	}
	return nil
}

func TestWritesWaitForRoomWhileReadsGoOn(t *testing.T) {
	disks, tune := smallDisks(1, 12<<20)
	r := newRig(t, 1, tune)
	n := r.node("n-a")
	id := r.volume(1, "")
	e, _ := r.attach(id, "n-a")
	writer, reader := connect(t, e), connect(t, e)
	data := pattern(1, 1<<20)
	writer.write(0, data)
	n.faults.set(noChunks, nil)
	written := make(chan error, 1)
	go func() {
		for i := range int64(24) {
			if _, err := writer.do(0, nbdWrite, i<<20, 1<<20, data); err != nil {
				written <- err
				return
			}
		}
		written <- nil
	}()
	eventually(t, "the writes to wait", func() bool { return has(n, WritesWait, id, "n-a") })
	if space, err := disks["n-a"].Space("/log"); err != nil || space.Free < vfs.Reserve(space) {
		t.Errorf("%+v %v", space, err)
	}
	wantBytes(t, "read while writes wait", reader.read(0, 1<<20), data)
	reader.flush()
	select {
	case err := <-written:
		t.Fatalf("all was written to a full disk: %v", err)
	default:
	}
	n.faults.set(nil, nil)
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	for i := range int64(24) {
		wantBytes(t, "after the wait", reader.read(i<<20, 1<<20), data)
	}
	eventually(t, "nothing to be wrong", func() bool { return len(n.Health()) == 0 })
}

func TestAFailedCheckpointLeavesNoChunks(t *testing.T) {
	control, index := groups(t)
	b := newBench(t, control, index, "a")
	v := b.open(b.create(testGiB, ""), false)
	for i := range int64(12) {
		if err := v.write(t.Context(), pattern(byte(i), 1<<20), i<<20, false); err != nil {
			t.Fatal(err)
		}
	}
	b.faults.set(func(op string) error {
		if b.blobs.written() > 0 {
			return noChunks(op)
		}
		return nil
	}, nil)
	if _, err := v.checkpoint(t.Context()); !errors.Is(err, shard.ErrDiskFull) {
		t.Fatal(err)
	}
	if n := len(b.blobs.blobs); n != 0 || b.blobs.writes == 0 {
		t.Errorf("%d chunks are left of %d", n, b.blobs.writes)
	}
	b.faults.set(nil, nil)
	if _, err := v.checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := v.close(); err != nil {
		t.Fatal(err)
	}
}

func TestANodeWithAFullDiskServesReadsAndDeletes(t *testing.T) {
	disks, tune := smallDisks(3, 1<<30)
	r := newRig(t, 3, tune)
	id := r.volume(1, "")
	e, g := r.attach(id, "n-a")
	c := connect(t, e)
	data := pattern(4, 3<<20)
	c.write(0, data)
	c.flush()
	r.halt("n-a")
	space, err := disks["n-a"].Space("/log")
	if err != nil {
		t.Fatal(err)
	}
	disks["n-a"].SetTotal((space.Total - space.Free) * 10 / 9) // the reserve is all that is left
	r.node("n-a").faults.set(noChunks, nil)
	r.start("n-a")
	e, err = r.node("n-a").Attach(t.Context(), id, g)
	if err != nil {
		t.Fatal(err)
	}
	c = connect(t, e)
	wantBytes(t, "on a full disk", c.read(0, int64(len(data))), data)
	ctx, cancel := context.WithCancel(t.Context())
	waited := make(chan error, 1)
	go func() { waited <- r.node("n-a").find(id).v.write(ctx, data[:4096], 0, false) }()
	eventually(t, "a write to wait", func() bool { return r.node("n-a").find(id).v.waits.any() })
	cancel()
	if err := <-waited; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	c.bye()
	r.node("n-a").faults.set(nil, nil)
	r.stopInstance(r.record(id).Attachment.Instance)
	r.propose(&fsm.DetachVolume{ID: id, Account: account, Rev: r.record(id).Rev})
	if x := r.record(id); x.Attachment != nil {
		r.propose(&fsm.SetVolumeDetached{ID: id, Generation: x.Generation})
	}
	r.propose(&fsm.DeleteVolume{ID: id, Account: account})
	for node, disk := range disks {
		eventually(t, "the log to be gone from "+string(node), func() bool {
			names, err := disk.List("/log/" + string(id))
			return vfs.IsNotExist(err) || err == nil && len(names) == 0
		})
	}
}

func TestAHangingDiskStopsItsVolumesAndNothingElse(t *testing.T) {
	var disk vfs.Freezer
	r := newRig(t, 3, func(c *Config) {
		if c.Node == "n-a" {
			c.FS = vfs.Hooked(vfs.OS{}, disk.Before)
		}
	})
	defer disk.Thaw()
	a, b := r.node("n-a"), r.node("n-b")
	here, there := r.volume(1, ""), r.volume(1, "")
	e1, _ := r.attach(here, "n-a")
	e2, _ := r.attach(there, "n-b")
	stuck, free := connect(t, e1), connect(t, e2)
	stuck.write(0, pattern(1, 4096))
	stuck.flush()
	disk.Freeze()
	written := make(chan error, 1)
	go func() {
		_, err := stuck.do(0, nbdWrite, 4096, 4096, pattern(2, 4096))
		written <- err
	}()
	for i := range int64(20) { // a majority of its copies is elsewhere
		free.write(i<<12, pattern(3, 4096))
		free.flush()
	}
	eventually(t, "the disk to be known to hang", func() bool { return has(a, DiskHangs, "", "n-a") })
	eventually(t, "the other owner to know", func() bool {
		return has(b, CopySilent, there, "n-a") || has(b, CopyAway, there, "n-a")
	})
	if told, err := b.HealthOf(t.Context(), "n-a"); err != nil || !slices.ContainsFunc(told, func(x VolumeTrouble) bool { return x.Kind == DiskHangs }) {
		t.Errorf("another node is told %v %v", told, err)
	}
	before, snap := runtime.NumGoroutine(), r.snapshot(here)
	for range 100 { // a refused request may be repeated
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		if err := a.Freeze(ctx, snap); !errors.Is(err, ErrUnavailable) {
			t.Fatal(err)
		}
		cancel()
	}
	if now := runtime.NumGoroutine(); now > before+50 {
		t.Errorf("%d goroutines became %d", before, now)
	}
	r.completed(r.frozen(b, there)) // the others' watches and checkpoints go on
	disk.Thaw()
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	r.completed(snap)
	wantBytes(t, "after the thaw", stuck.read(4096, 4096), pattern(2, 4096))
}

// frozen returns a new snapshot of an open volume.
func (r *rig) frozen(n *rigNode, of fsm.VolumeID) fsm.SnapshotID {
	r.t.Helper()
	id := r.snapshot(of)
	if err := n.Freeze(context.Background(), id); err != nil {
		r.t.Fatal(err)
	}
	return id
}
