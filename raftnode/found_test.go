package raftnode

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"hive/fsm"
)

// Two of three nodes are gone for good. The third one goes on alone with everything that was acknowledged, and others join it.
func TestOneOfThreeGoesOnAlone(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		nodes := r.form(3)
		ctx := testContext(t, 60*time.Second)
		const writes = 200
		for i := range writes {
			if err := nodes[i%3].Propose(ctx, set(fmt.Sprintf("bucket-%d", i), uint64(i+1))); err != nil {
				t.Fatal(err)
			}
		}
		if err := nodes[2].ReadIndex(ctx); err != nil {
			t.Fatal(err)
		}
		r.kill(nodes[0])
		r.kill(nodes[1])
		dir := r.kill(nodes[2])

		last, err := r.open("n-3", dir, "boot")
		if err != nil {
			t.Fatal(err)
		}
		end, err := last.LogEnd()
		if err != nil {
			t.Fatal(err)
		}
		cfg := last.cfg
		if err := last.Close(); err != nil {
			t.Fatal(err)
		}
		r.forget(last)

		kept, err := Refound(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(kept, fileLog)); err != nil {
			t.Errorf("the old log is not kept: %v", err)
		}
		alone := r.start("n-3", dir, "boot")
		if err := alone.ReadIndex(ctx); err != nil {
			t.Fatal(err)
		}
		for i := range writes {
			if got := get(t, alone, fmt.Sprintf("bucket-%d", i)); got != uint64(i+1) {
				t.Fatalf("bucket-%d reads %d after the recovery", i, got)
			}
		}
		if now, err := alone.LogEnd(); err != nil || !end.Before(now) {
			t.Errorf("the log ended at %v and ends at %v now, %v", end, now, err)
		}
		// A survivor that was set aside, and a new node.
		for _, id := range []fsm.NodeID{"n-1", "n-4"} {
			m, err := r.open(id, filepath.Join(t.TempDir(), string(id)), "boot")
			if err != nil {
				t.Fatal(err)
			}
			r.run(m)
			r.join(ctx, alone, id)
		}
		if err := alone.Propose(ctx, set("bucket-new", 7)); err != nil {
			t.Fatal(err)
		}
		r.compare()
	})
}

// A crash between any two steps leaves the old directory or the new one.
func TestAnInterruptedRefoundingIsRepeated(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		m := r.form(1)[0]
		ctx := testContext(t, 60*time.Second)
		if err := m.Propose(ctx, set("bucket", 5)); err != nil {
			t.Fatal(err)
		}
		dir, cfg := m.dir, m.cfg
		r.stop(m)
		if err := os.MkdirAll(dir+dirNext+dirNew, 0o700); err != nil { // while the new one was made
			t.Fatal(err)
		}
		kept, err := Refound(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(dir, dir+dirNext); err != nil { // after the old one was moved away
			t.Fatal(err)
		}
		if _, err := Refound(cfg); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(kept); err != nil {
			t.Error(err)
		}
		if got := get(t, r.start("n-1", dir, "boot"), "bucket"); got != 5 {
			t.Errorf("reads %d", got)
		}
	})
}

// A node that was killed right after the directory was moved has to start again.
func TestADirectoryIsSetAsideOnce(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "group")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if kept, err := SetAside(dir); err != nil || kept == "" {
		t.Fatal(kept, err)
	}
	if kept, err := SetAside(dir); err != nil || kept != "" {
		t.Errorf("the second time: %q, %v", kept, err)
	}
}

func TestAGroupBeginsWithASavedState(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		m := r.form(1)[0]
		ctx := testContext(t, 60*time.Second)
		if err := m.Propose(ctx, set("bucket", 5)); err != nil {
			t.Fatal(err)
		}
		var saved bytes.Buffer
		if err := m.WriteState(&saved); err != nil {
			t.Fatal(err)
		}
		cfg := m.cfg
		cfg.Node, cfg.Dir = "n-9", filepath.Join(t.TempDir(), "group")
		damaged := bytes.Clone(saved.Bytes())
		damaged[len(damaged)/2] ^= 1
		if err := Found(cfg, bytes.NewReader(damaged), Position{}); err == nil {
			t.Error("a damaged state was taken")
		}
		if _, err := os.Stat(cfg.Dir); !os.IsNotExist(err) {
			t.Errorf("a refused state left a directory: %v", err)
		}
		if err := Found(cfg, &saved, Position{}); err != nil {
			t.Fatal(err)
		}
		restored := r.start("n-9", cfg.Dir, "boot")
		if err := restored.ReadIndex(ctx); err != nil {
			t.Fatal(err)
		}
		if got := get(t, restored, "bucket"); got != 5 {
			t.Errorf("reads %d", got)
		}
		if err := Found(cfg, bytes.NewReader(nil), Position{}); err == nil {
			t.Error("a directory was written over")
		}
	})
}
