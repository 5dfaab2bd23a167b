//go:build system

package vm

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"hive/fsm"
	"hive/internal/supervise"
)

func TestAQuarantinedGuestKeepsRunningAndCanBeStopped(t *testing.T) {
	w, workers := newWorld(t), supervise.New(slog.New(slog.DiscardHandler))
	w.launch(nil)
	w.startIn(workers.Context(context.Background()))
	w.booted()
	pid := w.pid()
	// The first panic may be recorded for the revision that was read before the instance was running.
	for range 2 {
		err := w.agent.ask(t.Context(), instance, func(context.Context, *guest) error { panic("bug") })
		if !errors.Is(err, errQuarantined) {
			t.Fatalf("the request returned %v", err)
		}
	}
	w.untilTrue("the instance is quarantined", func() bool { return len(workers.Report().Quarantined) == 1 })
	if w.pid() != pid {
		t.Errorf("QEMU is process %d, and was %d", w.pid(), pid)
	}
	w.propose(stop(true))
	w.untilState(fsm.InstanceStopped)
	w.nothingLeft()
	w.untilTrue("the instance is released", func() bool { return len(workers.Report().Quarantined) == 0 })
}
