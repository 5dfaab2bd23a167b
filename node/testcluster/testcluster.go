// Package testcluster starts real nodes in one process for tests of the whole node. They use the standard ports on
// separate loopback addresses. It is never in the binary.
package testcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hive/node"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/bootstrap"
	"hive/node/cluster"
	"hive/node/lease"
	"hive/service"
)

// Region and zone of every test cluster.
const (
	Region = "ap-southeast-2"
	Zone   = Region + "a"
)

// Cluster is a cluster of nodes in this process. When the test ends, it compares the nodes' states and verifies their
// shards.
type Cluster struct {
	t     testing.TB
	Nodes []*Node
	Init  bootstrap.Initialised

	// ExpectPanics keeps the panic of a supervised worker from failing the test.
	ExpectPanics atomic.Bool

	services []func(service.Env) service.Definition

	mu    sync.Mutex // guards ended
	ended bool       // the test is over, so logging to it would panic
}

// Node is one node, which can be stopped and started again.
type Node struct {
	cluster *Cluster
	Name    string
	IP      string
	Dir     string
	Admin   *admin.Client

	skew atomic.Int64 // see SetClock

	mu     sync.Mutex // guards the fields below
	cancel context.CancelFunc
	done   chan error
}

// Start forms a cluster of n nodes and waits until all of them serve. The given services run beside Hive's own.
func Start(t testing.TB, n int, services ...func(service.Env) service.Definition) *Cluster {
	t.Helper()
	c := prepare(t, n, services)
	first := c.Nodes[0]
	var err error
	c.Init, err = bootstrap.Init(bootstrap.InitOptions{
		Dir: first.Dir, Name: first.Name, Region: Region, Zone: Zone, Nodes: n, Bind: first.IP, Partitions: 64,
	})
	if err != nil {
		t.Fatal(err)
	}
	first.Start()
	c.join(c.Init.Token)
	return c
}

// Restore begins a new cluster of n nodes with the state of a backup, and waits until all of them serve.
func Restore(t testing.TB, n int, from *archive.Opened) (*Cluster, bootstrap.Restored) {
	t.Helper()
	return RestoreAt(t, n, from, time.Time{})
}

// RestoreAt is Restore with the state of a moment behind the backup.
func RestoreAt(t testing.TB, n int, from *archive.Opened, to time.Time) (*Cluster, bootstrap.Restored) {
	t.Helper()
	c := prepare(t, n, nil)
	first := c.Nodes[0]
	made, err := bootstrap.Restore(t.Context(), bootstrap.RestoreOptions{
		Dir: first.Dir, Name: first.Name, Bind: first.IP, Backup: from, To: to, Clock: time.Now, Progress: func(string) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	first.Start()
	_, token, _ := strings.Cut(made.JoinCommand, "--token ")
	token, _, _ = strings.Cut(token, " ")
	c.join(token)
	return c, made
}

// prepare finds directories and addresses for n nodes.
func prepare(t testing.TB, n int, services []func(service.Env) service.Definition) *Cluster {
	t.Helper()
	c := &Cluster{t: t, services: services}
	t.Cleanup(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ended = true
	})
	base, err := os.MkdirTemp("", "tc") // short, because a socket's path is limited
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, n := range c.Nodes { // as root, nodes create networks that outlive them
			if err := lease.ClearHost(context.Background(), n.Dir, slog.New(slog.DiscardHandler)); err != nil {
				t.Errorf("%s: %v", n.Name, err)
			}
		}
		if err := os.RemoveAll(base); err != nil {
			t.Error(err)
		}
	})
	net := freeNet(t)
	for i := range n {
		name := fmt.Sprintf("node%d", i+1)
		dir := filepath.Join(base, name)
		c.Nodes = append(c.Nodes, &Node{
			cluster: c, Name: name, IP: fmt.Sprintf("%s.%d", net, i+1), Dir: dir, Admin: admin.NewClient(dir),
		})
	}
	return c
}

// join starts the other nodes, and waits until all of them serve.
func (c *Cluster) join(token string) {
	c.t.Helper()
	for _, other := range c.Nodes[1:] {
		_, err := bootstrap.Join(c.t.Context(), bootstrap.JoinOptions{
			Dir: other.Dir, Name: other.Name, Region: Region, Zone: Zone, Host: c.Nodes[0].IP, Token: token, Bind: other.IP,
		})
		if err != nil {
			c.t.Fatal(err)
		}
		other.Start()
	}
	for _, node := range c.Nodes {
		node.WaitServing()
	}
	c.t.Cleanup(c.check)
}

// nets counts the networks that this process has tried, because clusters of several tests begin at once.
var nets atomic.Int64

// freeNet returns the prefix of an unused /24 of loopback addresses: 127.x.y.
func freeNet(t testing.TB) string {
	t.Helper()
	for range 1 << 14 {
		n := (os.Getpid()*61 + int(nets.Add(1))*257) & (1<<14 - 1)
		prefix := fmt.Sprintf("127.%d.%d", 64+n>>8, n&0xff)
		l, err := net.Listen("tcp", prefix+".1:"+cluster.Port)
		if err != nil {
			continue
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		return prefix
	}
	t.Fatal("no free loopback network")
	return ""
}

// Start runs the node until Stop or the end of the test.
func (n *Node) Start() {
	n.cluster.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel, n.done = cancel, make(chan error, 1)
	log := slog.New(slog.NewTextHandler(testWriter{n.cluster, n.Name}, &slog.HandlerOptions{Level: slog.LevelInfo}))
	done := n.done
	go func() {
		for {
			err := node.Run(ctx, node.Options{Dir: n.Dir, Log: log, Services: n.cluster.services, SystemClock: n.now})
			if !errors.Is(err, node.ErrRestart) {
				done <- err
				return
			}
		}
	}()
	n.cluster.t.Cleanup(n.Stop)
}

// SetClock sets the node's system clock ahead of the true time.
func (n *Node) SetClock(ahead time.Duration) { n.skew.Store(int64(ahead)) }

func (n *Node) now() time.Time {
	if skew := time.Duration(n.skew.Load()); skew != 0 {
		return time.Now().Round(0).Add(skew) // Add would move the monotonic reading too
	}
	return time.Now()
}

// stopWithin is the time after which a stopping node counts as stalled. The daemon itself waits longer for its workers.
const stopWithin = 20 * time.Second

// Stop ends the node as a signal would, and waits for it. A stall fails the test.
func (n *Node) Stop() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cancel == nil {
		return
	}
	n.cancel()
	var err error
	select {
	case err = <-n.done:
	case <-time.After(stopWithin):
		var stacks strings.Builder
		err = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
		err = errors.Join(fmt.Errorf("not stopped after %s:\n%s", stopWithin, &stacks), err, <-n.done)
	}
	if err != nil {
		n.cluster.t.Errorf("%s: %v", n.Name, err)
	}
	n.cancel = nil
}

// WaitEnd waits until the node has ended by itself, without an error.
func (n *Node) WaitEnd() {
	n.cluster.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case err := <-n.done:
		if err != nil {
			n.cluster.t.Errorf("%s: %v", n.Name, err)
		}
		n.cancel()
		n.cancel = nil
	case <-time.After(Patience):
		n.cluster.t.Fatalf("%s does not end", n.Name)
	}
}

// Join has a node that was removed join again through another one, with its directory.
func (n *Node) Join(via *Node) {
	n.cluster.t.Helper()
	var token admin.NewToken
	if err := via.Admin.Do(n.cluster.t.Context(), "POST", "/v1/tokens", admin.TokenRequest{}, &token); err != nil {
		n.cluster.t.Fatal(err)
	}
	_, err := bootstrap.Join(n.cluster.t.Context(), bootstrap.JoinOptions{
		Dir: n.Dir, Name: n.Name, Region: Region, Zone: Zone, Host: via.IP, Token: token.Token, Bind: n.IP,
	})
	if err != nil {
		n.cluster.t.Fatal(err)
	}
	n.Start()
}

func (n *Node) Status() (admin.Status, error) {
	var s admin.Status
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	err := n.Admin.Do(ctx, "GET", "/v1/status", nil, &s)
	return s, err
}

// WaitServing waits until the node's services run.
func (n *Node) WaitServing() {
	n.cluster.t.Helper()
	n.Wait("serving", func(s admin.Status) bool { return len(s.Serving) > 0 })
}

// Wait waits until want accepts the node's status.
func (n *Node) Wait(what string, want func(admin.Status) bool) {
	n.cluster.t.Helper()
	Eventually(n.cluster.t, n.Name+": "+what, func() error {
		s, err := n.Status()
		if err == nil && !want(s) {
			err = fmt.Errorf("status %+v", s)
		}
		return err
	})
}

// Patience is the time limit of Eventually.
const Patience = 3 * time.Minute

// Eventually repeats cond until it returns nil.
func Eventually(t testing.TB, what string, cond func() error) {
	t.Helper()
	began := time.Now()
	for {
		err := cond()
		if err == nil {
			return
		}
		if time.Since(began) > Patience {
			t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(min(50*time.Millisecond+time.Since(began)/20, time.Second)) // long waits need no fast polling
	}
}

// check compares the states of all nodes and verifies their shards.
func (c *Cluster) check() {
	for _, n := range c.Nodes {
		n.mu.Lock()
		stopped := n.cancel == nil
		n.mu.Unlock()
		if stopped {
			n.Start()
		}
		n.WaitServing()
	}
	ctx := context.Background()
	Eventually(c.t, "the same state on all nodes", func() error {
		var rows []admin.Digest
		if err := c.Nodes[0].Admin.Do(ctx, "GET", "/v1/digests", nil, &rows); err != nil {
			return err
		}
		sums := map[string]string{}
		for _, r := range rows {
			if r.Error != "" {
				return fmt.Errorf("%s: %s", r.Node, r.Error)
			}
			if have, ok := sums[string(r.Group)]; ok && have != r.Sum {
				return fmt.Errorf("group %s differs: %+v", r.Group, rows)
			}
			sums[string(r.Group)] = r.Sum
		}
		return nil
	})
	for _, n := range c.Nodes {
		var s admin.Scrub
		if err := n.Admin.Do(ctx, "POST", "/v1/scrub", nil, &s); err != nil {
			c.t.Errorf("%s: scrub: %v", n.Name, err)
		}
		if s.Rotten+s.Missing+s.Failed > 0 {
			c.t.Errorf("%s: scrub %+v", n.Name, s)
		}
	}
}

// testWriter writes a node's log to the test's log.
type testWriter struct {
	cluster *Cluster
	name    string
}

func (w testWriter) Write(p []byte) (int, error) {
	w.cluster.mu.Lock()
	defer w.cluster.mu.Unlock()
	if w.cluster.ended { // memberlist's suspicion timers outlive its shutdown
		return os.Stderr.Write(p)
	}
	if bytes.Contains(p, []byte("a worker panicked")) && !w.cluster.ExpectPanics.Load() {
		w.cluster.t.Errorf("%s has recovered from a panic", w.name)
	}
	w.cluster.t.Logf("%s %s", w.name, p[:max(len(p)-1, 0)])
	return len(p), nil
}

// AwaitVoters waits until every group has its voters. Before that, the cluster may not tolerate the loss of a node.
func (c *Cluster) AwaitVoters(t testing.TB) {
	t.Helper()
	Eventually(t, "all nodes to vote", func() error {
		var groups []admin.PeerGroup
		if err := c.Nodes[0].Admin.Do(t.Context(), "GET", "/v1/raft/peers", nil, &groups); err != nil {
			return err
		}
		for _, g := range groups {
			if !g.Settled(min(len(c.Nodes), cluster.MaxVoters)) {
				return fmt.Errorf("%+v", g)
			}
		}
		return nil
	})
}
