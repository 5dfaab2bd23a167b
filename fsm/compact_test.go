package fsm

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestCompactionReturnsSpaceAndMissesNoEntry(t *testing.T) {
	m, twin := newMachine(t), newMachine(t)
	for _, m := range []*Machine{m, twin} {
		fill(t, m, 500)
		for _, size := range []int{900 << 10, 0} {
			var cmd Command
			if err := m.View(func(v *View) error {
				d := NewDraft(v)
				ChangeBackupPlan(d, func(p *BackupPlan) { p.Cause = strings.Repeat("x", size) })
				cmd = d.Command()
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			m.ApplyBatch([]*raft.Log{entry(t, m.Applied()+1, cmd)})
		}
	}
	old, err := m.Copy() // a backup that is still reading
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	done := make(chan error, 1)
	go func() { done <- m.Compact(t.Context()) }()
	for i := 0; i < 300 && len(done) == 0; i++ {
		fill(t, m, 1)
		fill(t, twin, 1)
	}
	if err := errors.Join(<-done, old.Write(io.Discard)); err != nil {
		t.Fatal(err)
	}
	fill(t, m, 1)
	fill(t, twin, 1)
	used, free, err := m.Size()
	if was, unused, _ := twin.Size(); err != nil || used+free > (was+unused)/2 {
		t.Errorf("%d bytes, and %d without compaction: %v", used+free, was+unused, err)
	}
	killed, _ := open(t, crash(t, m), m.cfg.BootID)
	defer closeMachine(t, killed)
	if digest(t, m) != digest(t, twin) || digest(t, killed) != digest(t, twin) {
		t.Error("the states differ")
	}
}

func TestACancelledCompactionLeavesNothing(t *testing.T) {
	m := newMachine(t)
	fill(t, m, 10)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := m.Compact(ctx)
	if left, _ := filepath.Glob(m.cfg.Path + ".*"); err == nil || len(left) > 0 || countTokens(t, m) != 10 {
		t.Error(err, left)
	}
}
