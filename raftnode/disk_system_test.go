//go:build system

package raftnode

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestLeaderWhoseDiskHangsIsReplacedAndComesBack(t *testing.T) {
	t.Parallel()
	disk := newLoopDisk(t, 64)
	r := newRig(t, disk.first())
	nodes := r.form(3)
	ctx := testContext(t, 90*time.Second)
	old := nodes[0]
	if err := r.others(old)[0].TransferLeadership(ctx, old.id); err != nil {
		t.Fatal(err)
	}
	if err := old.Propose(ctx, set("b", 1)); err != nil {
		t.Fatal(err)
	}
	disk.freeze()
	frozen := time.Now()
	for i, m := range r.others(old) {
		if err := m.Propose(ctx, set("b", uint64(i+2))); err != nil {
			t.Fatalf("%s cannot write: %v", m.id, err)
		}
		t.Logf("%s has written after %v", m.id, time.Since(frozen))
	}
	var hangs *DiskError
	if err := old.Trouble(); !errors.As(err, &hangs) || hangs.Full || old.IsLeader() {
		t.Errorf("the node with the frozen disk: %v, leads: %v", err, old.IsLeader())
	}
	if s, err := old.Status(ctx); err != nil || s.Node != old.id {
		t.Errorf("it does not tell its status: %v", err)
	}
	disk.thaw()
	if err := old.ReadIndex(ctx); err != nil || get(t, old, "b") != 3 {
		t.Errorf("the node does not catch up: %v", err)
	}
	r.compare()
	if err := old.Trouble(); err != nil {
		t.Errorf("trouble that is over: %v", err)
	}
	r.losePower(ctx, old)
}

func TestFullDiskStopsNoNode(t *testing.T) {
	t.Parallel()
	disk := newLoopDisk(t, 64)
	r := newRig(t, disk.first())
	full := r.form(3)[0]
	ctx := testContext(t, 90*time.Second)
	free := disk.fill()
	for i := uint64(1); full.Trouble() == nil; i++ {
		if err := r.others(full)[0].Propose(ctx, set("b"+strings.Repeat("x", 200)+strconv.FormatUint(i%5000, 10), i)); err != nil {
			t.Fatal(err)
		}
	}
	var trouble *DiskError
	if err := full.Trouble(); !errors.As(err, &trouble) || !trouble.Full {
		t.Errorf("%v", err)
	}
	if err := r.others(full)[0].Propose(ctx, set("c", 1)); err != nil {
		t.Errorf("the others cannot write: %v", err)
	}
	// The node ends in order, and starts with its disk as full as it was.
	r.stop(full)
	again := r.start(full.id, full.dir, "boot")
	if _, err := again.Status(ctx); err != nil {
		t.Error(err)
	}
	free()
	if err := again.ReadIndex(ctx); err != nil || get(t, again, "c") != 1 {
		t.Errorf("the node does not catch up: %v", err)
	}
	r.compare()
	r.losePower(ctx, again)
}
