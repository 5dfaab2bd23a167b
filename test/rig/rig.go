// Package rig runs the built program in clusters of real processes on this host, for the whole-system tests and the
// benchmarks. It never links the program's implementations, and gets all information from the processes.
package rig

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"hive/node/admin"
)

// Region of every cluster.
const Region = "ap-southeast-2"

// Options describes the cluster to form.
type Options struct {
	Bin    string // path of the program
	Dir    string // existing directory for the nodes' directories and logs; must be short, because a unix socket's path has at most 107 bytes
	Nodes  int
	Region string               // "" means Region
	Zones  int                  // number of zones for the nodes; 0 means three
	Caps   string               // capabilities of the nodes, as for --cap; "" means all
	IPs    []string             // of the nodes; nil selects free addresses in 127.0.0.0/8
	Wrap   func(i int) []string // the command that wraps node i (from 0), such as ip netns exec
	Init   []string             // additional arguments of init
	Env    func(i int) []string // additional environment variables of node i
	Place  func(i int) string   // directory of node i; nil means Dir/node<i+1>
	Log    func(f string, a ...any)
}

// Cluster is a formed cluster. Its methods are safe for concurrent use, unless two of them start or end the same
// node.
type Cluster struct {
	Nodes             []*Node
	AccessKey, Secret string
	Token             string
	CA                string        // file
	ScanTime          time.Duration // what a large index adds to the time limit of a check that reads all keys
	opts              Options
	vxlan             int      // UDP port of node1 minus one
	created           []*Node  // includes those that a test has taken out of Nodes
	destroyed         []string // tags of the nodes that Destroy has removed
}

// initAnswer has the needed fields of `hive init --output json`.
type initAnswer struct {
	Token string            `json:"token"`
	Env   map[string]string `json:"env"`
}

// Form runs init and the joins, and waits until every node serves. If it fails, it leaves nothing running.
func Form(ctx context.Context, o Options) (*Cluster, error) {
	if o.IPs == nil {
		ips, err := Loopback(o.Nodes)
		if err != nil {
			return nil, err
		}
		o.IPs = ips
	}
	c := &Cluster{opts: o, vxlan: 12_000 + 10*rand.IntN(2_000)}
	for i := range o.Nodes {
		c.Nodes = append(c.Nodes, c.newNode(i))
	}
	err := c.form(ctx)
	if err != nil {
		err = errors.Join(err, errors.New(c.Logs(15)), c.Kill())
	}
	return c, err
}

func (c *Cluster) newNode(i int) *Node {
	n := &Node{Name: fmt.Sprintf("node%d", i+1), IP: c.opts.IPs[i], Bin: c.opts.Bin, caps: c.opts.Caps}
	n.Zone = cmp.Or(c.opts.Region, Region) + string("abcdef"[i%cmp.Or(c.opts.Zones, 3)])
	n.Dir = filepath.Join(c.opts.Dir, n.Name)
	if c.opts.Place != nil {
		n.Dir = c.opts.Place(i)
	}
	n.LogFile = filepath.Join(c.opts.Dir, n.Name+".log")
	if c.opts.Wrap != nil {
		n.Wrap = c.opts.Wrap(i)
	} else if c.vxlan > 0 {
		n.vxlan = c.vxlan + i + 1 // the nodes share this host's network with each other and with other clusters
	}
	if c.opts.Env != nil {
		n.Env = c.opts.Env(i)
	}
	c.created = append(c.created, n)
	return n
}

func (c *Cluster) form(ctx context.Context) error {
	first := c.Nodes[0]
	args := append(first.place("init"), "--nodes", fmt.Sprint(len(c.Nodes)), "--foreground", "--output", "json")
	out, err := first.launch(append(args, c.opts.Init...))
	if err != nil {
		return err
	}
	var made initAnswer
	if err := json.Unmarshal(out, &made); err != nil {
		return fmt.Errorf("init answered %q: %w", out, err)
	}
	c.Token, c.CA = made.Token, filepath.Join(first.Dir, "ca.pem")
	c.AccessKey, c.Secret = made.Env["AWS_ACCESS_KEY_ID"], made.Env["AWS_SECRET_ACCESS_KEY"]
	var g errgroup.Group
	for _, n := range c.Nodes[1:] {
		g.Go(func() error { return n.Join(first.IP, made.Token) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if err := c.Ready(ctx); err != nil {
		return err
	}
	return c.Voters(ctx)
}

// Voters waits until every node, but at most five, is a voter in every group, or a placed group is on its nodes. Before
// that, the cluster may not tolerate the loss of a node.
func (c *Cluster) Voters(ctx context.Context) error {
	want := min(len(c.Nodes), 5)
	return Await(ctx, "the voters", func(ctx context.Context) error {
		var groups []admin.PeerGroup
		if err := c.Nodes[0].Admin().Do(ctx, "GET", "/v1/raft/peers", nil, &groups); err != nil {
			return err
		}
		for _, g := range groups {
			if !g.Settled(want) {
				return fmt.Errorf("%s has not settled: %+v", g.Group, g)
			}
		}
		return nil
	})
}

// Made returns a cluster whose nodes were created in node1, node2, … of o.Dir by other means. None of them runs.
func Made(o Options, accessKey, secret string) *Cluster {
	c := &Cluster{opts: o, AccessKey: accessKey, Secret: secret, CA: filepath.Join(o.Dir, "node1", "ca.pem")}
	for i := range o.Nodes {
		c.Nodes = append(c.Nodes, c.newNode(i))
	}
	return c
}

// Add joins one more node with the token, and waits until it serves.
func (c *Cluster) Add(ctx context.Context, ip, token string) (*Node, error) {
	c.opts.IPs = append(c.opts.IPs, ip)
	n := c.newNode(len(c.Nodes))
	if err := n.Join(c.Nodes[0].IP, token); err != nil {
		return n, err
	}
	c.Nodes = append(c.Nodes, n)
	return n, n.Serves(ctx)
}

// Loopback returns n addresses in 127.0.0.0/8 on which nothing listens. It never uses those of `hive dev`, 127.0.1.x.
func Loopback(n int) ([]string, error) {
	for range 100 {
		net3 := fmt.Sprintf("127.%d.%d.", 64+rand.IntN(128), rand.IntN(256))
		var ips []string
		for i := range n {
			ips = append(ips, fmt.Sprintf("%s%d", net3, i+1))
		}
		if !slices.ContainsFunc(ips, listened) {
			return ips, nil
		}
	}
	return nil, errors.New("no free loopback addresses")
}

func listened(ip string) bool {
	for _, port := range []string{"8443", "9999", "9001", "9002", "7946"} {
		l, err := net.Listen("tcp", net.JoinHostPort(ip, port))
		if err != nil {
			return true
		}
		if l.Close() != nil {
			return true
		}
	}
	return false
}

// Ready waits until every running node serves and knows the leader of every group, and only stopped nodes appear
// dead.
func (c *Cluster) Ready(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(3) // polling the status of dozens of nodes at once takes the CPU time that they need to start
	for _, n := range c.Nodes {
		if n.Runs() {
			g.Go(func() error { return n.Serves(ctx) })
		}
	}
	return g.Wait()
}

// Leader returns the node that leads a Raft group ("control", "index-0"), as the running nodes report it.
func (c *Cluster) Leader(ctx context.Context, group string) (*Node, error) {
	var leader *Node
	err := Await(ctx, "a leader of "+group, func(ctx context.Context) error {
		for _, n := range c.Nodes {
			if !n.Runs() {
				continue
			}
			s, err := n.Status(ctx)
			if err != nil {
				continue
			}
			for _, g := range s.Groups {
				if string(g.Group) == group && g.State == "Leader" {
					leader = n
					return nil
				}
			}
		}
		return errors.New("no node says that it leads")
	})
	return leader, err
}

// Follower returns a running node that does not lead the group.
func (c *Cluster) Follower(ctx context.Context, group string) (*Node, error) {
	leader, err := c.Leader(ctx, group)
	if err != nil {
		return nil, err
	}
	for _, n := range c.Nodes {
		if n != leader && n.Runs() {
			return n, nil
		}
	}
	return nil, errors.New("no follower runs")
}

// Repaired waits until no node reports owed or rotten shards. After a restart, only a scrub knows whether any object needs a rotten
// shard, so it scrubs a node that has one.
func (c *Cluster) Repaired(ctx context.Context) error {
	return Await(ctx, "all shards where they belong", func(ctx context.Context) error {
		for _, n := range c.Nodes {
			s, err := n.Status(ctx)
			if err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			if len(s.Members) == 0 { // its counts are zero too
				return fmt.Errorf("%s has not read its state: %v", n.Name, s.Warnings)
			}
			if s.Repair.Rotten > 0 {
				if err := n.Admin().Do(ctx, "POST", "/v1/scrub", nil, new(admin.Scrub)); err != nil {
					return fmt.Errorf("scrub of %s: %w", n.Name, err)
				}
			}
			if s.Repair.Owed+s.Repair.Rotten+s.Repair.Unsafe+len(s.Repair.Uncounted) > 0 {
				return fmt.Errorf("%s says %+v", n.Name, s.Repair)
			}
		}
		return nil
	})
}

// Check makes the final checks of every cluster test: all nodes run, no shards are owed, all nodes have the same
// state of every group, and all shards are correct.
func (c *Cluster) Check(ctx context.Context) error {
	for _, n := range c.Nodes {
		if !n.Runs() {
			return fmt.Errorf("%s does not run at the end", n.Name)
		}
	}
	if err := c.Ready(ctx); err != nil {
		return err
	}
	if err := c.Repaired(ctx); err != nil {
		return err
	}
	if err := c.SameStates(ctx); err != nil {
		return err
	}
	return c.Scrub(ctx)
}

// Scrub verifies all shards of every node. It fails if one is damaged or missing.
func (c *Cluster) Scrub(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, n := range c.Nodes {
		g.Go(func() error { return n.scrub(ctx) })
	}
	return g.Wait()
}

// SameStates compares the digests of every group on all nodes. It retries while a node is only behind.
func (c *Cluster) SameStates(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute+c.ScanTime)
	defer cancel()
	return Await(ctx, "equal states", func(ctx context.Context) error {
		var digests []admin.Digest
		if err := c.Nodes[0].Admin().Do(ctx, "GET", "/v1/digests", nil, &digests); err != nil {
			return fmt.Errorf("digests: %w", err)
		}
		var groups []admin.PeerGroup
		if err := c.Nodes[0].Admin().Do(ctx, "GET", "/v1/raft/peers", nil, &groups); err != nil {
			return fmt.Errorf("peers: %w", err)
		}
		replicas := map[string]int{}
		for _, g := range groups {
			replicas[string(g.Group)] = cmp.Or(len(g.Nodes), len(c.Nodes))
		}
		return sameDigests(digests, replicas)
	})
}

func sameDigests(rows []admin.Digest, replicas map[string]int) error {
	byGroup := map[string][]admin.Digest{}
	for _, r := range rows {
		if r.Error != "" {
			return fmt.Errorf("digest of %s on %s: %s", r.Group, r.Node, r.Error)
		}
		byGroup[string(r.Group)] = append(byGroup[string(r.Group)], r)
	}
	if len(byGroup) < 2 {
		return fmt.Errorf("digests of %d groups, want control and at least one index group", len(byGroup))
	}
	for group, nodes := range replicas {
		rows := byGroup[group]
		if len(rows) != nodes {
			return fmt.Errorf("%d digests of %s, want %d", len(rows), group, nodes)
		}
		for _, r := range rows[1:] {
			if r.Sum != rows[0].Sum || r.Index != rows[0].Index {
				return fmt.Errorf("the states of %s differ: %+v", group, rows)
			}
		}
	}
	return nil
}

func (n *Node) scrub(ctx context.Context) error {
	var s admin.Scrub
	if err := n.Admin().Do(ctx, "POST", "/v1/scrub", nil, &s); err != nil {
		return fmt.Errorf("scrub of %s: %w", n.Name, err)
	}
	if s.Rotten+s.Missing+s.Failed > 0 {
		return fmt.Errorf("scrub of %s: %+v", n.Name, s)
	}
	return nil
}

// KillAll sends SIGKILL to all nodes at once. Unlike a loss of power, that keeps the kernel's page cache.
func (c *Cluster) KillAll() error {
	for _, n := range c.Nodes {
		if n.Runs() {
			if err := n.proc.cmd.Process.Kill(); err != nil {
				return err
			}
		}
	}
	return c.Kill()
}

// Kill kills every running node and waits for its end.
func (c *Cluster) Kill() error {
	var errs []error
	for _, n := range c.Nodes {
		errs = append(errs, n.Kill())
	}
	return errors.Join(errs...)
}

// Stop stops every running node as an operator does, and returns the errors of those that did not end cleanly.
func (c *Cluster) Stop(ctx context.Context) error {
	var g errgroup.Group
	for _, n := range c.Nodes {
		g.Go(func() error { return n.Stop(ctx) })
	}
	return g.Wait()
}

// StartAll starts every stopped node, and waits until all serve.
func (c *Cluster) StartAll(ctx context.Context) error {
	for _, n := range c.Nodes {
		if n.Runs() {
			continue
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.Ready(ctx)
}

// Logs returns the last log lines of each node, without successful requests.
func (c *Cluster) Logs(lines int) string {
	var b strings.Builder
	for _, n := range c.Nodes {
		raw, err := os.ReadFile(n.LogFile)
		if err != nil {
			continue
		}
		all := slices.DeleteFunc(strings.Split(strings.TrimSpace(string(raw)), "\n"), servedWell)
		fmt.Fprintf(&b, "--- %s, last of %d lines\n%s\n", n.Name, len(all), strings.Join(all[max(0, len(all)-lines):], "\n"))
	}
	return b.String()
}

func servedWell(line string) bool {
	return strings.Contains(line, " msg=request ") && !strings.Contains(line, " status=5")
}

// ErrEnded means that a process has ended while Await waited for it.
var ErrEnded = errors.New("the process has ended")

// Await repeats try until it returns nil. If ctx ends first, the error contains try's last error. The pauses
// grow with the time waited, because a try that starts a client takes CPU time from what it waits for.
func Await(ctx context.Context, what string, try func(ctx context.Context) error) error {
	return await(ctx, what, time.Second, try)
}

// AwaitPromptly is Await with short pauses, for measurements.
func AwaitPromptly(ctx context.Context, what string, try func(ctx context.Context) error) error {
	return await(ctx, what, shortestPause, try)
}

const shortestPause = 50 * time.Millisecond

func await(ctx context.Context, what string, longestPause time.Duration, try func(ctx context.Context) error) error {
	began := time.Now()
	var before error
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil { // the last try may only say that it was interrupted
			err = errors.Join(before, err)
		}
		before = err
		if errors.Is(err, ErrEnded) {
			return fmt.Errorf("waited for %s: %w", what, err)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waited in vain for %s: %w", what, err)
		case <-time.After(min(shortestPause+time.Since(began)/20, longestPause)):
		}
	}
}
