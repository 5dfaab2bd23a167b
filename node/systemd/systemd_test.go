package systemd

import (
	"strings"
	"testing"
	"time"
)

// After STOPPING=1, systemd kills whatever has the process id. A node that restarts keeps it.
func TestSystemdWaitsForANodeThatRestarts(t *testing.T) {
	restarting := false
	n := &Notifier{Restarting: func() bool { return restarting }}
	s := notifySocket{watchdog: 2 * time.Minute}
	if got := strings.Join(n.stopMessage(s), "\n"); !strings.HasPrefix(got, "STOPPING=1") {
		t.Errorf("a node that stops says %q", got)
	}
	restarting = true
	got := strings.Join(n.stopMessage(s), "\n")
	if !strings.HasPrefix(got, "RELOADING=1\nWATCHDOG_USEC=3600000000\n") || strings.Contains(got, "STOPPING") {
		t.Errorf("a node that restarts says %q", got)
	}
}
