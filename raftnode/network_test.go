package raftnode

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"hive/fsm"
)

// network joins the nodes of a test with in-memory pipes, and can cut any route between two of them.
type network struct {
	mu    sync.Mutex // guards what is below
	addrs map[string]*listener
	cut   map[[2]fsm.NodeID]bool
	hung  map[fsm.NodeID]chan struct{} // closed when the node goes on
	conns map[*link]struct{}
	// The next losses writes that contain doomed fail.
	doomed []byte
	losses int
}

func newNetwork() *network {
	return &network{
		addrs: make(map[string]*listener), cut: make(map[[2]fsm.NodeID]bool),
		hung: make(map[fsm.NodeID]chan struct{}), conns: make(map[*link]struct{}),
	}
}

// link is a connection that a cut closes, and on which nothing moves while an end of it hangs.
type link struct {
	net.Conn
	net      *network
	from, to fsm.NodeID
	closed   chan struct{}
	once     sync.Once
	deadline [2]atomic.Int64 // of reading and writing, Unix nanoseconds; 0 for none
}

func (l *link) Close() error {
	l.net.mu.Lock()
	delete(l.net.conns, l)
	l.net.mu.Unlock()
	l.once.Do(func() { close(l.closed) })
	return l.Conn.Close()
}

func (l *link) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if wait := l.pass(0); wait != nil {
		return 0, wait
	}
	return n, err
}

func (l *link) Write(p []byte) (int, error) {
	if err := l.pass(1); err != nil {
		return 0, err
	}
	if l.net.loses(p) {
		return 0, errors.Join(errCut, l.Close())
	}
	return l.Conn.Write(p)
}

// lose breaks the connections of the next count messages that contain text. left tells how many are still to come.
func (n *network) lose(text string, count int) (left func() int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.doomed, n.losses = []byte(text), count
	return func() int {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.losses
	}
}

func (n *network) loses(message []byte) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.losses == 0 || !bytes.Contains(message, n.doomed) {
		return false
	}
	n.losses--
	return true
}

func (l *link) SetDeadline(t time.Time) error {
	return errors.Join(l.SetReadDeadline(t), l.SetWriteDeadline(t))
}

func (l *link) SetReadDeadline(t time.Time) error {
	l.deadline[0].Store(unixNano(t))
	return l.Conn.SetReadDeadline(t)
}

func (l *link) SetWriteDeadline(t time.Time) error {
	l.deadline[1].Store(unixNano(t))
	return l.Conn.SetWriteDeadline(t)
}

func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// pass waits while an end of the link hangs.
func (l *link) pass(direction int) error {
	for _, node := range []fsm.NodeID{l.from, l.to} {
		l.net.mu.Lock()
		hung := l.net.hung[node]
		l.net.mu.Unlock()
		if hung == nil {
			continue
		}
		var timeout <-chan time.Time
		if at := l.deadline[direction].Load(); at != 0 {
			timeout = time.After(time.Until(time.Unix(0, at)))
		}
		select {
		case <-hung:
		case <-timeout:
			return os.ErrDeadlineExceeded
		case <-l.closed:
			return net.ErrClosed
		}
	}
	return nil
}

// hang stops everything on the way from and to a node, as if its process were stopped, until resume.
func (n *network) hang(node fsm.NodeID) (resume func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	ch := make(chan struct{})
	n.hung[node] = ch
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.hung, node)
		close(ch)
	}
}

var errCut = errors.New("no route")

func (n *network) dial(ctx context.Context, from, to fsm.NodeID, what string) (net.Conn, error) {
	n.mu.Lock()
	addr, cut := n.addrs[string(to)+what], n.cut[[2]fsm.NodeID{from, to}]
	n.mu.Unlock()
	if addr == nil || cut {
		return nil, &net.OpError{Op: "dial", Err: errCut}
	}
	conn, err := addr.dial(ctx)
	if err != nil {
		return nil, err
	}
	l := &link{Conn: conn, net: n, from: from, to: to, closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut[[2]fsm.NodeID{from, to}] {
		conn.Close()
		return nil, &net.OpError{Op: "dial", Err: errCut}
	}
	n.conns[l] = struct{}{}
	return l, nil
}

// split cuts all ways between the nodes of different sides; a node on no side is left alone.
func (n *network) split(sides ...[]fsm.NodeID) {
	n.mu.Lock()
	n.cut = make(map[[2]fsm.NodeID]bool)
	for i, a := range sides {
		for j, b := range sides {
			for _, from := range a {
				for _, to := range b {
					if i != j {
						n.cut[[2]fsm.NodeID{from, to}] = true
					}
				}
			}
		}
	}
	var broken []*link
	for l := range n.conns {
		if n.cut[[2]fsm.NodeID{l.from, l.to}] {
			broken = append(broken, l)
		}
	}
	n.mu.Unlock()
	for _, l := range broken {
		l.Close()
	}
}

func (n *network) heal() { n.split() }

// listener accepts in-memory connections, which also work under testing/synctest.
type listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newListener() *listener {
	return &listener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *listener) dial(ctx context.Context) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, &net.OpError{Op: "dial", Err: errCut}
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return nodeAddr("pipe") }

// unpublish makes a node one that nobody reaches.
func (n *network) unpublish(node fsm.NodeID) {
	for _, what := range []string{"raw", "api"} {
		n.publish(node, what, nil)
	}
}

func (n *network) publish(node fsm.NodeID, what string, addr *listener) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addrs[string(node)+what] = addr
}
