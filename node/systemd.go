package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"hive/node/admin"
)

// supervisor is the service manager that started this process, if it wants to hear of it (sd_notify(3)): a socket that
// takes datagrams of lines such as READY=1. Without one, nothing is sent.
type supervisor struct {
	conn     net.Conn
	watchdog time.Duration // the process is killed if it is silent for longer; 0: never
}

// findSupervisor reads the variables that systemd sets.
func findSupervisor(getenv func(string) string) (supervisor, error) {
	name := getenv("NOTIFY_SOCKET")
	if name == "" {
		return supervisor{}, nil
	}
	conn, err := net.Dial("unixgram", name) // a leading @ means an abstract name, for Go as for systemd
	if err != nil {
		return supervisor{}, fmt.Errorf("the service manager cannot be told of this node: %w", err)
	}
	s := supervisor{conn: conn}
	pid := getenv("WATCHDOG_PID")
	if micros, err := strconv.ParseInt(getenv("WATCHDOG_USEC"), 10, 64); err == nil && (pid == "" || pid == strconv.Itoa(os.Getpid())) {
		s.watchdog = time.Duration(micros) * time.Microsecond
	}
	return s, nil
}

func (s supervisor) tell(lines ...string) error {
	if len(lines) == 0 {
		return nil
	}
	_, err := s.conn.Write([]byte(strings.Join(lines, "\n")))
	return err
}

// untilReady is how often a starting node looks whether it serves.
const untilReady = 500 * time.Millisecond

// runSupervised tells the service manager when the node serves, what it does, and that it stops. The watchdog is fed only
// while the daemon answers on its socket. That needs the locks and the goroutines of all its parts, but neither a leader
// nor a disk that works: a restart would bring neither back.
func (n *Node) runSupervised(ctx context.Context) error {
	s, err := findSupervisor(os.Getenv)
	if err != nil {
		n.log.Error("systemd will end this process when its patience ends", "err", err)
	}
	if s.conn == nil {
		<-ctx.Done()
		return nil
	}
	defer s.conn.Close()
	ready, last := false, ""
	for {
		every := untilReady
		if ready {
			every = cmp.Or(s.watchdog/4, time.Minute)
		}
		about, err := n.askItself(ctx, max(every, time.Second))
		if ctx.Err() == nil {
			var news []string
			if err == nil && !ready && len(about.Serving) > 0 {
				ready, news = true, append(news, "READY=1", s.patience(s.watchdog))
			}
			if err == nil {
				news = append(news, "WATCHDOG=1")
			} else if ready {
				n.log.Warn("this daemon does not answer itself, so systemd's watchdog is not fed", "err", err)
			}
			if now := n.stateLine(about, err); now != last {
				last, news = now, append(news, "STATUS="+now)
			}
			if err := s.tell(news...); err != nil {
				n.log.Warn("systemd does not hear this node", "err", err)
			}
		}
		select {
		case <-time.After(every):
		case <-ctx.Done():
			return s.tell(n.farewell(s)...)
		}
	}
}

// farewell is the last message of a node that stops, or begins again as another program with the same process id. After
// STOPPING=1, systemd would kill that program, and its watchdog must not expire before the program serves.
func (n *Node) farewell(s supervisor) []string {
	if n.beginsAgain.Load() {
		return []string{"RELOADING=1", s.patience(beginsWithin), "STATUS=beginning again with the installed program"}
	}
	return []string{"STOPPING=1", "STATUS=finishing requests and making volumes durable"}
}

// beginsWithin is more than any node needs to stop and to read its state.
const beginsWithin = time.Hour

// patience changes the time after which the watchdog expires, if there is one.
func (s supervisor) patience(d time.Duration) string {
	if s.watchdog == 0 {
		return ""
	}
	return fmt.Sprintf("WATCHDOG_USEC=%d", d.Microseconds())
}

// askItself asks this node's daemon for its status, by a connection of its own, as an operator would.
func (n *Node) askItself(ctx context.Context, within time.Duration) (s admin.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	self := admin.NewClient(string(n.dir))
	defer self.Close()
	err = self.Do(ctx, "GET", "/v1/status", nil, &s)
	return s, err
}

// stateLine is what `systemctl status` shows.
func (n *Node) stateLine(s admin.Status, unanswered error) string {
	lost := n.ready()
	switch {
	case unanswered != nil:
		return "the daemon does not answer on its socket"
	case lost != nil:
		return lost.Error()
	case !s.Formed && s.TargetSize > 0:
		return fmt.Sprintf("forming a cluster: %d of %d nodes have joined", len(s.Members), s.TargetSize)
	case len(s.Serving) == 0:
		return "starting"
	}
	return string(s.Node) + " serves " + strings.Join(s.Serving, ", ")
}
