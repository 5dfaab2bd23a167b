package shard

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/index"
	"hive/index/indextest"
	"hive/internal/bubble"
	"hive/internal/vfs"
)

// rig is a cluster of stores in one process, with real state machines. Tests can cause faults.
type rig struct {
	t       testing.TB
	ids     []fsm.NodeID
	stores  map[fsm.NodeID]*Store
	disks   map[fsm.NodeID]*vfs.Mem
	mu      sync.RWMutex // guards direct, where a store is replaced while others use it
	direct  Direct
	http    bool
	servers map[fsm.NodeID]*httptest.Server
	control *fsmtest.Group
	index   *fsmtest.Group
	groups  *indextest.Index
	faults  *faults
	clock   *clock
	tune    func(*Config)
	fs      func(node fsm.NodeID, mem *vfs.Mem) vfs.FS
}

type clock struct {
	mu  sync.Mutex
	now time.Time
}

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

// faults decides how requests between nodes fail.
type faults struct {
	mu     sync.Mutex
	down   map[fsm.NodeID]bool                                 // refuses connections
	hung   map[fsm.NodeID]bool                                 // accepts, never answers
	before map[fsm.NodeID]func(op string, p *Put, g Get) error // sees every request
	asked  map[fsm.NodeID]int
}

func newFaults() *faults {
	return &faults{
		down: map[fsm.NodeID]bool{}, hung: map[fsm.NodeID]bool{}, asked: map[fsm.NodeID]int{},
		before: map[fsm.NodeID]func(string, *Put, Get) error{},
	}
}

func (f *faults) set(m map[fsm.NodeID]bool, node fsm.NodeID, on bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m[node] = on
}

func (f *faults) count(node fsm.NodeID) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asked[node]
}

func (f *faults) meet(ctx context.Context, node fsm.NodeID, op string, p *Put, g Get) error {
	f.mu.Lock()
	f.asked[node]++
	down, hung, before := f.down[node], f.hung[node], f.before[node]
	f.mu.Unlock()
	if down {
		return errors.New("connection refused")
	}
	if hung {
		<-ctx.Done()
		return ctx.Err()
	}
	if before != nil {
		return before(op, p, g)
	}
	return nil
}

// faultyPeers puts faults in front of a transport.
type faultyPeers struct {
	Peers
	f *faults
}

func (p faultyPeers) Put(ctx context.Context, node fsm.NodeID, put *Put) error {
	if err := p.f.meet(ctx, node, "put", put, Get{}); err != nil {
		return err
	}
	return p.Peers.Put(ctx, node, put)
}

func (p faultyPeers) PutAll(ctx context.Context, node fsm.NodeID, all []*Put) error {
	for _, put := range all {
		if err := p.f.meet(ctx, node, "put", put, Get{}); err != nil {
			return err
		}
	}
	return p.Peers.PutAll(ctx, node, all)
}

func (p faultyPeers) Get(ctx context.Context, node fsm.NodeID, g Get) (Pieces, error) {
	if err := p.f.meet(ctx, node, "get", nil, g); err != nil {
		return nil, err
	}
	return p.Peers.Get(ctx, node, g)
}

func (p faultyPeers) Delete(ctx context.Context, node fsm.NodeID, dels []Deletion) error {
	if err := p.f.meet(ctx, node, "delete", nil, Get{}); err != nil {
		return err
	}
	return p.Peers.Delete(ctx, node, dels)
}

func (p faultyPeers) Held(ctx context.Context, node fsm.NodeID, ids []ID) ([][]Held, error) {
	if err := p.f.meet(ctx, node, "held", nil, Get{}); err != nil {
		return nil, err
	}
	return p.Peers.Held(ctx, node, ids)
}

func (p faultyPeers) Ping(ctx context.Context, node fsm.NodeID) error {
	if err := p.f.meet(ctx, node, "ping", nil, Get{}); err != nil {
		return err
	}
	return p.Peers.Ping(ctx, node)
}

// replaceable is Direct, but its stores can be replaced.
type replaceable struct{ r *rig }

func (p replaceable) now() Direct {
	p.r.mu.RLock()
	defer p.r.mu.RUnlock()
	return maps.Clone(p.r.direct)
}

func (p replaceable) Put(ctx context.Context, node fsm.NodeID, put *Put) error {
	return p.now().Put(ctx, node, put)
}

func (p replaceable) PutAll(ctx context.Context, node fsm.NodeID, all []*Put) error {
	return p.now().PutAll(ctx, node, all)
}

func (p replaceable) Get(ctx context.Context, node fsm.NodeID, g Get) (Pieces, error) {
	return p.now().Get(ctx, node, g)
}

func (p replaceable) Delete(ctx context.Context, node fsm.NodeID, dels []Deletion) error {
	return p.now().Delete(ctx, node, dels)
}

func (p replaceable) Held(ctx context.Context, node fsm.NodeID, ids []ID) ([][]Held, error) {
	return p.now().Held(ctx, node, ids)
}

func (p replaceable) Mend(ctx context.Context, node fsm.NodeID, refs []Ref) error {
	return p.now().Mend(ctx, node, refs)
}

func (p replaceable) Remind(ctx context.Context, node fsm.NodeID, group fsm.GroupID) error {
	return p.now().Remind(ctx, node, group)
}

func (p replaceable) Ping(ctx context.Context, node fsm.NodeID) error {
	return p.now().Ping(ctx, node)
}

// router returns a node's access to the index. The first node leads all groups, and the others follow the initial one.
func (r *rig) router(id fsm.NodeID) *index.Router {
	if id == r.ids[0] {
		return r.groups.Router
	}
	router := r.groups.Elsewhere()
	router.Attach(indextest.Follower{Replica: r.groups.State("index-0")})
	return router
}

func newRig(t testing.TB, nodes int, set ...func(*rig)) *rig {
	r := &rig{
		t: t, stores: map[fsm.NodeID]*Store{}, disks: map[fsm.NodeID]*vfs.Mem{}, direct: Direct{},
		servers: map[fsm.NodeID]*httptest.Server{}, control: fsmtest.New(t, fsm.Control), index: fsmtest.New(t, fsm.Index),
		faults: newFaults(), clock: &clock{now: time.Unix(1e9, 0)}, tune: func(*Config) {},
		fs: func(_ fsm.NodeID, mem *vfs.Mem) vfs.FS { return mem },
	}
	r.groups = indextest.New(t, r.control, r.index)
	for _, s := range set {
		s(r)
	}
	var plan []Node
	for i := range nodes {
		id := fsm.NodeID(fmt.Sprintf("n-%c", 'a'+i))
		r.ids = append(r.ids, id)
		r.disks[id] = vfs.NewMem(1 << 40)
		plan = append(plan, Node{ID: id})
	}
	table, err := PlanTable(plan, ProfileFor(nodes), 16)
	if err != nil {
		t.Fatal(err)
	}
	r.propose(r.control, table)
	r.propose(r.index, &fsm.OpenGate{Name: "b", Owner: "123456789012", Born: 1, Seq: 1})
	for _, id := range r.ids {
		r.open(id)
	}
	t.Cleanup(func() {
		for id := range r.stores {
			r.close(id)
		}
		for _, s := range r.servers {
			s.Close()
		}
	})
	return r
}

func (r *rig) propose(g *fsmtest.Group, cmd fsm.Command) {
	r.t.Helper()
	if err := g.Propose(context.Background(), cmd); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) peers() Peers {
	if !r.http {
		return replaceable{r}
	}
	dialer := &net.Dialer{}
	return NewHTTPPeers(&http.Client{Transport: &http.Transport{
		DialTLSContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			node, _, _ := strings.Cut(addr, ":")
			r.mu.Lock() // a dial may outlive its request
			srv := r.servers[fsm.NodeID(node)]
			r.mu.Unlock()
			return (&tls.Dialer{NetDialer: dialer, Config: &tls.Config{InsecureSkipVerify: true}}).DialContext(ctx, "tcp", srv.Listener.Addr().String())
		},
		MaxIdleConnsPerHost: 64, DisableCompression: true,
	}})
}

func (r *rig) open(id fsm.NodeID) *Store {
	r.t.Helper()
	cfg := Config{
		Node: id, FS: r.fs(id, r.disks[id]), Dir: "/shards", Control: r.control, Router: r.router(id),
		Peers: faultyPeers{r.peers(), r.faults}, Live: r.live, Upgraded: always, Now: r.clock.Now, Rand: newByteSource(byte(len(id)) + id[len(id)-1]),
		Log:        slog.New(slog.NewTextHandler(r.t.Output(), &slog.HandlerOptions{Level: slog.LevelInfo})),
		WriteHedge: 3 * time.Second, ReadHedge: 50 * time.Millisecond, SegmentSize: 4 << 20, Reserve: 1,
		RepairRate: func() int64 { return 1 << 40 },
	}
	r.tune(&cfg)
	s, err := Open(context.Background(), cfg)
	if err != nil {
		r.t.Fatal(err)
	}
	r.stores[id] = s
	r.mu.Lock()
	r.direct[id] = s
	r.mu.Unlock()
	if r.http {
		srv := httptest.NewUnstartedServer(s.Handler())
		srv.Config.ErrorLog = slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug)
		srv.StartTLS()
		r.mu.Lock()
		r.servers[id] = srv
		r.mu.Unlock()
	}
	return s
}

func (r *rig) close(id fsm.NodeID) {
	if s := r.stores[id]; s != nil {
		delete(r.stores, id)
		if err := s.Close(); err != nil {
			r.t.Errorf("close %s: %v", id, err)
		}
	}
}

func (r *rig) live(ctx context.Context, in index.PartitionSet, yield func(Ref) bool) error {
	var refs []Ref
	err := r.groups.EachInOrder(ctx, fsm.Span{}, func(ctx context.Context, g index.Group) error {
		return g.Read(ctx, func(v *fsm.View) error {
			for _, o := range fsm.Objects.Scan(v.Unbounded(), "") {
				if o.Blob != nil && in.Has(o.Blob.Partition) {
					refs = append(refs, *o.Blob)
				}
			}
			return nil
		})
	})
	slices.Values(refs)(yield)
	return err
}

// put writes an object through a node in the way a service does.
func (r *rig) put(via fsm.NodeID, key string, data []byte) Ref {
	r.t.Helper()
	ref, owed, err := r.stores[via].Write(context.Background(), "b/"+key, bytes.NewReader(data), int64(len(data)))
	if err != nil {
		r.t.Fatalf("write %s: %v", key, err)
	}
	r.record(key, ref, owed)
	return ref
}

func (r *rig) record(key string, ref Ref, owed []Owed) {
	r.t.Helper()
	r.propose(r.index, &fsm.PutObject{Bucket: "b", Born: 1, Key: key, Object: fsm.Object{
		ObjectHead: fsm.ObjectHead{Size: ref.Size, Modified: r.clock.Now().UnixMilli()}, Blob: &ref,
	}, Owed: owed})
}

func (r *rig) remove(key string) {
	r.t.Helper()
	r.propose(r.index, &fsm.DeleteObjects{Bucket: "b", Born: 1, Keys: []string{key}, Now: r.clock.Now().UnixMilli()})
}

// check reads a blob through a node in a few ways.
func (r *rig) check(via fsm.NodeID, ref Ref, data []byte) {
	r.t.Helper()
	ranges := [][2]int64{{0, -1}, {0, 1}, {int64(len(data)) / 2, 10}, {int64(len(data)) / 3, int64(len(data)) / 2}}
	for _, x := range ranges {
		want := data[x[0]:]
		if x[1] >= 0 {
			want = want[:min(int64(len(want)), x[1])]
		}
		got := &comparison{want: want}
		if err := r.copy(got, via, ref, x[0], x[1]); err != nil || got.differs || got.n != len(want) {
			r.t.Fatalf("read %v of %d bytes via %s: %d bytes, %v", x, len(data), via, got.n, err)
		}
	}
}

// comparison compares what is written to it with what is wanted, and keeps nothing: large buffers cost the race detector most of a test's
// time.
type comparison struct {
	want    []byte
	n       int
	differs bool
}

func (c *comparison) Write(p []byte) (int, error) {
	c.differs = c.differs || !bytes.HasPrefix(c.want[min(c.n, len(c.want)):], p)
	c.n += len(p)
	return len(p), nil
}

func (r *rig) read(via fsm.NodeID, ref Ref, off, n int64) ([]byte, error) {
	var out bytes.Buffer
	err := r.copy(&out, via, ref, off, n)
	return out.Bytes(), err
}

func (r *rig) copy(to io.Writer, via fsm.NodeID, ref Ref, off, n int64) error {
	body, err := r.stores[via].Read(context.Background(), ref, off, n)
	if err != nil {
		return err
	}
	if off%2 == 0 {
		_, err = io.Copy(to, body)
	} else {
		_, err = io.Copy(to, struct{ io.Reader }{body})
	}
	return errors.Join(err, body.Close())
}

func random(seed uint64, n int) []byte {
	b := make([]byte, n)
	var s [32]byte
	s[0], s[1] = byte(seed), byte(seed>>8)
	_, _ = rand.NewChaCha8(s).Read(b)
	return b
}

func overHTTP(r *rig) { r.http = true }

// transports runs a test with each implementation of Peers.
func transports(t *testing.T, nodes int, test func(t *testing.T, r *rig)) {
	t.Run("direct", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) { test(t, newRig(t, nodes)) })
	})
	t.Run("http", func(t *testing.T) { test(t, newRig(t, nodes, overHTTP)) })
}
