// Package systemd reports readiness and status to the service manager and feeds its watchdog. See sd_notify(3).
package systemd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"hive/node/admin"
)

// Notifier reports the state of a daemon.
type Notifier struct {
	Dir        string       // contains the admin socket
	Ready      func() error // why the node cannot serve clients, or nil
	Restarting func() bool  // whether the daemon stops in order to restart in place
	Stopping   func() bool  // whether it is shutting down with its guests
	Log        *slog.Logger
}

// notifySocket is the service manager that started this process, if it wants to hear of it (sd_notify(3)): a socket
// that takes datagrams of lines such as READY=1. Without one, nothing is sent.
type notifySocket struct {
	conn     net.Conn
	watchdog time.Duration // the process is killed if it is silent for longer; 0: never
}

// dialNotifySocket reads the variables that systemd sets.
func dialNotifySocket(getenv func(string) string) (notifySocket, error) {
	name := getenv("NOTIFY_SOCKET")
	if name == "" {
		return notifySocket{}, nil
	}
	conn, err := net.Dial("unixgram", name) // a leading @ means an abstract name, for Go as for systemd
	if err != nil {
		return notifySocket{}, fmt.Errorf("cannot notify the service manager: %w", err)
	}
	s := notifySocket{conn: conn}
	pid := getenv("WATCHDOG_PID")
	if micros, err := strconv.ParseInt(getenv("WATCHDOG_USEC"), 10, 64); err == nil &&
		(pid == "" || pid == strconv.Itoa(os.Getpid())) {
		s.watchdog = time.Duration(micros) * time.Microsecond
	}
	return s, nil
}

func (s notifySocket) send(lines ...string) error {
	if len(lines) == 0 {
		return nil
	}
	_, err := s.conn.Write([]byte(strings.Join(lines, "\n")))
	return err
}

// startupPoll is the interval between status checks until the node is ready.
const startupPoll = 500 * time.Millisecond

// Run reports readiness, status and shutdown. It feeds the watchdog only while the daemon responds on its socket. That
// needs the locks and goroutines of all components, but no leader or working disk: a restart would fix neither.
func (n *Notifier) Run(ctx context.Context) error {
	s, err := dialNotifySocket(os.Getenv)
	if err != nil {
		n.Log.Error("systemd will stop this process when its timeout expires", "err", err)
	}
	if s.conn == nil {
		<-ctx.Done()
		return nil
	}
	defer s.conn.Close()
	ready, last := false, ""
	for {
		every := startupPoll
		if ready {
			every = cmp.Or(s.watchdog/4, time.Minute)
		}
		about, err := n.queryStatus(ctx, max(every, time.Second))
		if ctx.Err() == nil {
			var lines []string
			if err == nil && !ready && len(about.Serving) > 0 {
				ready, lines = true, append(lines, "READY=1", s.watchdogTimeout(s.watchdog))
			}
			if err == nil {
				lines = append(lines, "WATCHDOG=1")
			} else if ready {
				n.Log.Warn("daemon health check failed; not notifying the systemd watchdog", "err", err)
			}
			if n.Stopping() { // that has time limits of its own
				lines = append(lines, fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", stopTimeout.Microseconds()))
			}
			if now := n.stateLine(about, err); now != last {
				last, lines = now, append(lines, "STATUS="+now)
			}
			if err := s.send(lines...); err != nil {
				n.Log.Warn("cannot notify systemd", "err", err)
			}
		}
		select {
		case <-time.After(every):
		case <-ctx.Done():
			return s.send(n.stopMessage(s)...)
		}
	}
}

// stopMessage is the last message before a stop or a restart with the same process id. After STOPPING=1, systemd would
// kill the new binary, and the watchdog must not expire before that is ready.
func (n *Notifier) stopMessage(s notifySocket) []string {
	if n.Restarting() {
		return []string{"RELOADING=1", s.watchdogTimeout(restartTimeout), "STATUS=restarting with the installed binary"}
	}
	return []string{"STOPPING=1", "STATUS=finishing requests and flushing volumes"}
}

// stopTimeout is TimeoutStopSec of the unit.
const stopTimeout = 3 * time.Minute

// HostStopping reports whether systemd stops this service because the host shuts down. The signal is the same as for a
// restart of the service.
func HostStopping(ctx context.Context) (bool, error) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "systemctl", "is-system-running")
	cmd.Env = []string{} // or it would report its exit status to the socket
	state, err := cmd.Output()
	if len(state) == 0 { // the exit status is 1 for every state but "running"
		return false, err
	}
	return strings.TrimSpace(string(state)) == "stopping", nil
}

// restartTimeout is more than any node needs to stop and to read its state.
const restartTimeout = time.Hour

// watchdogTimeout changes the time after which the watchdog expires, if there is one.
func (s notifySocket) watchdogTimeout(d time.Duration) string {
	if s.watchdog == 0 {
		return ""
	}
	return fmt.Sprintf("WATCHDOG_USEC=%d", d.Microseconds())
}

// queryStatus asks this node's daemon for its status, by a connection of its own, as an operator would.
func (n *Notifier) queryStatus(ctx context.Context, within time.Duration) (s admin.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	self := admin.NewClient(n.Dir)
	defer self.Close()
	err = self.Do(ctx, "GET", "/v1/status", nil, &s)
	return s, err
}

// stateLine is what `systemctl status` shows.
func (n *Notifier) stateLine(s admin.Status, unanswered error) string {
	lost := n.Ready()
	switch {
	case unanswered != nil:
		return "the daemon is not responding on its socket"
	case n.Stopping():
		return "migrating or shutting down instances"
	case lost != nil:
		return lost.Error()
	case !s.Formed && s.TargetSize > 0:
		return fmt.Sprintf("forming a cluster: %d of %d nodes have joined", len(s.Members), s.TargetSize)
	case len(s.Serving) == 0:
		return "starting"
	}
	return string(s.Node) + " serves " + strings.Join(s.Serving, ", ")
}
