package node_test

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hive/node/admin"
	"hive/node/testcluster"
)

// systemd plays the service manager: it receives what a node tells.
type systemd struct {
	t    *testing.T
	conn *net.UnixConn
}

func newSystemd(t *testing.T) systemd {
	name := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", name)
	t.Setenv("WATCHDOG_USEC", "400000")
	return systemd{t, conn}
}

// await returns the next message with a line that begins with want, and all messages before it.
func (s systemd) await(want string) (message string, before []string) {
	s.t.Helper()
	if err := s.conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		s.t.Fatal(err)
	}
	buf := make([]byte, 4096)
	for {
		n, err := s.conn.Read(buf)
		if err != nil {
			s.t.Fatalf("systemd never heard %s: %v; it heard %q", want, err, before)
		}
		if message = string(buf[:n]); strings.Contains("\n"+message, "\n"+want) {
			return message, before
		}
		before = append(before, message)
	}
}

func TestSystemdHearsWhenANodeServesHangsAndStops(t *testing.T) {
	s := newSystemd(t)
	n := testcluster.Start(t, 1).Nodes[0]
	ready, _ := s.await("READY=1")
	if !strings.Contains(ready, "STATUS=n-node1 serves api") {
		t.Errorf("the status is not told with the start: %q", ready)
	}
	s.await("WATCHDOG=1")

	// A daemon whose socket does not answer is one that hangs.
	socket := filepath.Join(n.Dir, admin.Socket)
	if err := os.Rename(socket, socket+".away"); err != nil {
		t.Fatal(err)
	}
	s.await("STATUS=the daemon is not responding")
	if err := os.Rename(socket+".away", socket); err != nil {
		t.Fatal(err)
	}
	back, silent := s.await("STATUS=n-node1 serves")
	if len(silent) > 0 || !strings.Contains(back, "WATCHDOG=1") {
		t.Errorf("the watchdog was fed meanwhile: %q, then %q", silent, back)
	}

	n.Stop()
	s.await("STOPPING=1")
}
