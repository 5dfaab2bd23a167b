package node

import (
	"strings"
	"testing"
	"time"
)

// After STOPPING=1, systemd kills whatever has the process id. A node that begins again keeps it.
func TestSystemdWaitsForANodeThatBeginsAgain(t *testing.T) {
	n := &Node{}
	s := supervisor{watchdog: 2 * time.Minute}
	if got := strings.Join(n.farewell(s), "\n"); !strings.HasPrefix(got, "STOPPING=1") {
		t.Errorf("a node that stops says %q", got)
	}
	n.beginsAgain.Store(true)
	got := strings.Join(n.farewell(s), "\n")
	if !strings.HasPrefix(got, "RELOADING=1\nWATCHDOG_USEC=3600000000\n") || strings.Contains(got, "STOPPING") {
		t.Errorf("a node that begins again says %q", got)
	}
}
