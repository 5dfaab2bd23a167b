// Package operatortest simulates the first node of a cluster for package operator, without Raft, gossip and disks. It
// is never in the binary.
package operatortest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/index"
	"hive/internal/seal"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/operator"
	"hive/node/sso"
	"hive/service/cloudtrail"
	"hive/service/iam"
	"hive/service/kms/keystore"
)

// First is the account that init created.
const First = fsm.AccountID("111111111111")

// Cluster has three nodes and an index group.
type Cluster struct {
	*operator.Operator // acts as Name, from From
	Service            *operator.Service
	Control            *fsmtest.Group
	Groups             []*Group
	Nodes              *Nodes
	Self               *Self
	Blobs              *Blobs
	Tenants            *Tenants
	Skew               atomic.Int64 // of the operator's clock, in nanoseconds
}

// Identity of the Cluster's Operator.
const (
	Name = "grace"
	From = "the console"
)

// New returns a Cluster that runs until the test ends.
func New(t testing.TB) *Cluster {
	t.Helper()
	control, log := fsmtest.New(t, fsm.Control), slog.New(slog.NewTextHandler(t.Output(), nil))
	box, err := seal.New(bytes.Repeat([]byte{7}, seal.KeySize), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	founded, err := cluster.Found("c-0123abcd", cluster.Founding{
		Region: "eu-north-1", Target: 3, IndexGroups: 1, Partitions: 16, TokenLife: time.Hour, Now: time.Now(), Random: rand.Reader,
		Self: fsm.Member{ID: "n-a", Addr: "127.0.0.1:8443", Gossip: "127.0.0.1:7946", Zone: "eu-north-1a", Caps: cluster.AllCaps},
	}, box)
	if err != nil {
		t.Fatal(err)
	}
	root, err := iam.Bootstrap(iam.BootstrapOptions{AccountID: First, Name: "main", Sealer: box, Now: time.Now().Add(-time.Hour), Rand: rand.Reader})
	if err != nil {
		t.Fatal(err)
	}
	for _, cmd := range append([]fsm.Command{&founded.Command}, root.Commands...) {
		propose(t, control, cmd)
	}
	registry := &cluster.Registry{Group: control, Sealer: box, Clock: time.Now}
	for _, name := range []string{"b", "c"} {
		join(t, &cluster.Door{Registry: registry, Sealer: box, SealKeys: box.Keys}, founded.Token, name)
	}
	r := &Cluster{Control: control, Nodes: &Nodes{Dead: map[fsm.NodeID]bool{}}, Self: &Self{}, Blobs: &Blobs{}, Tenants: &Tenants{}}
	users := iam.New(iam.Config{Group: control, Sealer: box, Clock: time.Now, Rand: rand.Reader, Log: log})
	r.Groups = []*Group{newGroup(control, fsm.ControlGroup), newGroup(fsmtest.New(t, fsm.Index), "index-0")}
	events := cloudtrail.New(cloudtrail.Config{
		Group: control, Node: "n-a", Region: "eu-north-1", Leader: func() bool { return true }, Clock: time.Now, Rand: rand.Reader, Log: log,
		Kept: func() (time.Duration, int64) { return 0, 0 },
	})
	run(t, events.Run)
	router := index.New(index.Config{Control: control})
	router.Attach(r.Groups[1])
	r.Service = operator.New(operator.Config{
		Cluster: "c-0123abcd", CA: func() []byte { return founded.Command.Cluster.CA }, Region: "eu-north-1", JoinCommand: func(token string) string { return "join " + token },
		Control: control, Groups: func() []operator.Group { return []operator.Group{r.Groups[0], r.Groups[1]} },
		Router: router, Sealer: box,
		Registry: registry, Nodes: r.Nodes, Self: r.Self, Blobs: r.Blobs, Trail: events, Providers: users, Keys: keystore.New(keystore.Config{Group: control, Sealer: box, Clock: time.Now, Rand: rand.Reader}), Tenants: r.Tenants.Get,
		Events: func(_ context.Context, req admin.EventCredentialsRequest) (admin.EventCredentials, error) {
			return admin.EventCredentials{Account: req.Account, User: req.Account}, nil
		},
		ProbeSSO: sso.Probe, SSORedirect: func() string { return "https://cloud.test:9443/sign-in" },
		Replication: replication{},
		Usage:       func(context.Context, fsm.AccountID) (int64, map[string]int64, error) { return 0, nil, nil },
		Meters:      func() (operator.Meters, error) { return nil, errors.New("S3 does not run") },
		Trace: func(_ context.Context, q fsm.TraceQuestion) (fsm.Trace, error) { // tells what it was asked
			return fsm.Trace{From: fsm.TraceEnd{Address: q.From}, To: fsm.TraceEnd{Address: q.To}, Protocol: q.Protocol, Port: q.Port}, nil
		},
		Dial: func(_ context.Context, i fsm.Instance, port int) (net.Conn, error) {
			here, there := net.Pipe()
			go func() {
				fmt.Fprintf(there, "%s:%d", i.ID, port) // a failure shows at the reader
				there.Close()
			}()
			return here, nil
		},
		Clock: func() time.Time { return time.Now().Add(time.Duration(r.Skew.Load())) }, Rand: rand.Reader, Log: log,
	})
	r.Operator = r.Service.As(operator.Identity{Name: Name, From: From})
	return r
}

// Launch launches an instance of the first account on n-b, with the name web.
func (r *Cluster) Launch(t testing.TB, id fsm.InstanceID) {
	t.Helper()
	propose(t, r.Control, &fsm.RegisterImage{Image: fsm.Image{ID: "ami-1", Account: First, Name: "image"}})
	propose(t, r.Control, &fsm.LaunchInstances{
		Instances: []fsm.Instance{{ID: id, Account: First, Image: "ami-1", Node: "n-b", Zone: "eu-north-1a", VCPUs: 1, Memory: 512}},
		Capacity:  []fsm.NodeCapacity{{Node: "n-b", VCPUs: 8, Memory: 8192}},
		Tags:      []fsm.ResourceTags{{Account: First, Resource: string(id), Tags: []fsm.Tag{{Key: "Name", Value: "web"}}}},
	})
}

// Run records that a launched instance runs.
func (r *Cluster) Run(t testing.TB, id fsm.InstanceID) {
	t.Helper()
	propose(t, r.Control, &fsm.ObserveInstance{ID: id, Boot: 1, State: fsm.InstanceRunning})
}

// join makes a node a member, with the same request as a real node.
func join(t testing.TB, door *cluster.Door, token cluster.JoinToken, name string) {
	t.Helper()
	key, err := cluster.NewNodeKey()
	if err != nil {
		t.Fatal(err)
	}
	spki, _, err := cluster.PublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(cluster.JoinRequest{
		Announcement: cluster.Announcement{
			ClusterID: token.Cluster, NodeID: fsm.NodeID("n-" + name), Addr: "127.0.0.2:8443", Version: "0.1.0", Caps: []string{"s3"}, TS: time.Now().Unix(),
		},
		Region: "eu-north-1", Zone: "eu-north-1a", Gossip: "127.0.0.2:7946", Secret: token.Secret[:], PublicKey: spki, Level: fsm.Level,
	})
	if err != nil {
		t.Fatal(err)
	}
	answer := httptest.NewRecorder()
	door.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), "POST", cluster.JoinPath, bytes.NewReader(body)))
	if answer.Code != 200 {
		t.Fatalf("%s joins: %d %s", name, answer.Code, answer.Body)
	}
}

func propose(t testing.TB, to *fsmtest.Group, cmd fsm.Command) {
	t.Helper()
	if err := to.Propose(t.Context(), cmd); err != nil {
		t.Fatalf("%T: %v", cmd, err)
	}
}

// run runs part until the test ends.
func run(t testing.TB, part func(context.Context) error) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- part(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// Changes returns the names of this operator's events in an account's trail, oldest first.
func (r *Cluster) Changes(t testing.TB, account fsm.AccountID) (names []string) {
	t.Helper()
	err := r.Audit(t.Context(), operator.AuditQuery{Account: string(account)}, func(events []json.RawMessage) error {
		for _, raw := range events {
			var e struct {
				EventName, SourceIPAddress string
				UserIdentity               struct{ PrincipalID string }
			}
			if err := json.Unmarshal(raw, &e); err != nil {
				return err
			}
			if e.UserIdentity.PrincipalID == Name && e.SourceIPAddress == From {
				names = append(names, e.EventName)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// Group is a Raft group with a leader and servers that the test controls.
type Group struct {
	*fsmtest.Group
	id     fsm.GroupID
	ready  chan struct{}
	Silent bool // its log does not answer; set by the test before the first call
	// Upset wins the next election instead of the node that was to lead. The test sets it before the transfer.
	Upset fsm.NodeID

	mu      sync.Mutex // guards the fields below
	servers []cluster.Server
	leader  fsm.NodeID
}

func newGroup(state *fsmtest.Group, id fsm.GroupID) *Group {
	g := &Group{Group: state, id: id, ready: make(chan struct{}), leader: "n-a"}
	close(g.ready)
	g.servers = []cluster.Server{{Node: "n-a", Voter: true}, {Node: "n-b", Voter: true}, {Node: "n-c", Voter: true}}
	return g
}

func (g *Group) ID() fsm.GroupID { return g.id }

// Nodes returns nil: the group is on every member.
func (g *Group) Nodes() []fsm.NodeID { return nil }

// LeaderChanged implements index.Replica.
func (*Group) LeaderChanged() <-chan struct{} { return nil }

// IsLeader implements index.Replica.
func (g *Group) IsLeader() bool { return true }

func (g *Group) Ready() <-chan struct{} { return g.ready }

// Part returns the three nodes as servers, until Follow changes them.
func (g *Group) Part(ctx context.Context) (admin.Group, []cluster.Server, error) {
	if g.Silent {
		<-ctx.Done()
		return admin.Group{}, nil, ctx.Err()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return admin.Group{Group: g.id, State: "Leader", Leader: g.leader}, slices.Clone(g.servers), nil
}

// Leader returns n-a at first.
func (g *Group) Leader() (fsm.NodeID, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.leader, g.leader != ""
}

// TransferLeadership changes the leader at once.
func (g *Group) TransferLeadership(_ context.Context, to fsm.NodeID) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leader, g.Upset = cmp.Or(g.Upset, to), ""
	return nil
}

// Follow keeps the groups' servers in step with the members' records, as the groups' leaders do.
func (r *Cluster) Follow(t testing.TB) {
	for _, g := range r.Groups {
		run(t, g.follow(r.Control))
	}
}

func (g *Group) follow(control *fsmtest.Group) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			changed := control.Changed(fsm.Members)
			err := control.View(func(v *fsm.View) error {
				g.mu.Lock()
				defer g.mu.Unlock()
				g.servers = slices.DeleteFunc(g.servers, func(s cluster.Server) bool {
					m, _ := fsm.Members.Get(v, s.Node)
					return m.Suffrage == fsm.SuffrageNone
				})
				for i, s := range g.servers {
					m, _ := fsm.Members.Get(v, s.Node)
					g.servers[i].Voter = m.Suffrage != fsm.SuffrageNonvoter
				}
				return nil
			})
			if err != nil {
				return err
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// Nodes simulates the nodes of the cluster. All are alive except those in Dead, and those in Switched have Open vSwitch.
type Nodes struct{ Dead, Switched map[fsm.NodeID]bool }

func (n *Nodes) Alive(node fsm.NodeID) bool { return !n.Dead[node] }

// Seen returns "alive" or "dead".
func (n *Nodes) Seen(node fsm.NodeID) string {
	if n.Dead[node] {
		return "dead"
	}
	return "alive"
}

// Health returns no troubles.
func (n *Nodes) Health(_ context.Context, node fsm.NodeID) admin.NodeHealth {
	return admin.NodeHealth{Node: node, Switch: n.Switched[node]}
}

// Peer reports n-a at its commit index, n-b one entry behind and n-c two.
func (n *Nodes) Peer(_ context.Context, group fsm.GroupID, node fsm.NodeID) admin.Peer {
	if n.Dead[node] {
		return admin.Peer{Node: node, State: "unreachable", Error: "no route"}
	}
	return admin.Peer{Node: node, Commit: 9, Applied: 9 - uint64(strings.Index("abc", string(node[2:])))}
}

// Digest returns the same digest for every node.
func (n *Nodes) Digest(_ context.Context, group fsm.GroupID, node fsm.NodeID) admin.Digest {
	return admin.Digest{Group: group, Node: node, Index: 9}
}

// Program reports version 9.9.9 everywhere.
func (n *Nodes) Program(_ context.Context, node fsm.NodeID) admin.Program {
	return admin.Program{Node: node, Runs: "9.9.9", Installed: "9.9.9"}
}

// Restart restarts nothing.
func (n *Nodes) Restart(context.Context, fsm.NodeID) error { return nil }

// Self simulates a node that runs no instances.
type Self struct{ Stopped bool }

// About returns the names only.
func (*Self) About() admin.Status {
	return admin.Status{ClusterID: "c-0123abcd", Region: "eu-north-1", Node: "n-a", Version: "9.9.9"}
}

func (*Self) Guests(*fsm.View) *admin.Guests { return nil }

func (*Self) Waits() []string { return []string{"i-1 stops"} }

// Stop records the call.
func (s *Self) Stop() { s.Stopped = true }

// Blobs simulates a part in the blob layer with the test's values.
type Blobs struct {
	Held    operator.Holdings
	Refuses error
}

func (b *Blobs) Trouble() error { return b.Refuses }

func (b *Blobs) Places() *admin.Places { return nil }

// Damage returns one shard and two blobs.
func (b *Blobs) Damage() (rotten, unsafe int) { return 1, 2 }

func (b *Blobs) HeldBy(fsm.NodeID) (operator.Holdings, error) { return b.Held, nil }

// Placement tells nothing but the wish.
func (b *Blobs) Placement(_ *fsm.View, wish fsm.Placing) (out admin.Placement, err error) {
	for _, n := range wish.Drained {
		out.Nodes = append(out.Nodes, admin.PlacementNode{Node: n, Without: true})
	}
	return out, nil
}

// Growth finds no new nodes.
func (b *Blobs) Growth(*fsm.View) (fsm.Command, error) { return nil, nil }

// Cold finds too few nodes.
func (b *Blobs) Cold(*fsm.View) (fsm.Command, error) { return nil, errors.New("too few nodes") }

// Scrub finds no damage.
func (b *Blobs) Scrub(context.Context) (admin.Scrub, error) { return admin.Scrub{Records: 3}, nil }
