package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/index"
	"hive/internal/bubble"
	"hive/internal/peerrpc"
	"hive/internal/peerrpc/peerrpctest"
)

const giveUpAfter = 5 * time.Second

var errNotRecorded = errors.New("not recorded")

// cluster has three servers that share the state of one group, and a client. The leader is b.
type cluster struct {
	*testing.T
	*Client
	control, state *fsmtest.Group
	group          fsm.IndexGroup
	a, b, c        *node
	unanswered     int
}

type node struct {
	*fsmtest.Group
	host             *peerrpctest.Host
	server           *Server
	detached, cutOff atomic.Bool
	proposals        atomic.Int64
	onPropose        func(context.Context) error // replaces Propose
}

func (n *node) Leader() (fsm.NodeID, bool) { return "b", !n.cutOff.Load() }

func (n *node) Propose(ctx context.Context, cmd fsm.Command) error {
	if n.proposals.Add(1); n.onPropose != nil {
		return n.onPropose(ctx)
	}
	return n.Group.Propose(ctx, cmd)
}

func (n *node) openViews() int {
	synctest.Wait()
	n.server.views.mu.Lock()
	defer n.server.views.mu.Unlock()
	return len(n.server.views.byID)
}

func withCluster(t *testing.T, test func(*cluster)) {
	bubble.Test(t, func(t *testing.T) {
		c := &cluster{T: t, control: fsmtest.New(t, fsm.Control), state: fsmtest.New(t, fsm.Index)}
		c.a, c.b, c.c = c.start(), c.start(), c.start()
		c.group.Nodes = []fsm.NodeID{"a", "b", "c"}
		c.Client = NewClient(Config{
			Control: c.control, GiveUpAfter: giveUpAfter, Log: slog.New(slog.DiscardHandler),
			Alive: func(fsm.NodeID) bool { return true }, Unanswered: func(fsm.GroupID) { c.unanswered++ },
			Dial: func(ctx context.Context, id fsm.NodeID) (net.Conn, error) {
				return map[fsm.NodeID]*node{"a": c.a, "b": c.b, "c": c.c}[id].host.Connect(ctx)
			},
		})
		defer c.Close()
		c.must(c.Propose(t.Context(), c.group, &fsm.OpenGate{Name: "bucket", Born: 1, Seq: 1}))
		c.must(c.put("first"))
		if a, b := c.a.proposals.Swap(0), c.b.proposals.Swap(0); a != 1 || b != 1 {
			t.Fatalf("a got %d proposals and the leader %d: the hint was not followed", a, b)
		}
		test(c)
	})
}

func (c *cluster) start() *node {
	n := &node{Group: c.state}
	n.server = &Server{
		Replica:     func(fsm.GroupID) (Replica, bool) { return n, !n.detached.Load() },
		Admit:       func(net.Conn) bool { return true },
		NotRecorded: func(err error) bool { return errors.Is(err, errNotRecorded) },
	}
	n.host = peerrpctest.Start(c.T, n.server.Serve)
	return n
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) want(err, want error) {
	c.Helper()
	if !errors.Is(err, want) {
		c.Fatalf("got %v, want %v", err, want)
	}
}

func (c *cluster) within(limit time.Duration, call func() error) error {
	c.Helper()
	began := time.Now()
	err := call()
	if took := time.Since(began); took > limit {
		c.Errorf("took %v, want at most %v", took, limit)
	}
	return err
}

func (c *cluster) place(g fsm.IndexGroup) {
	var cmd fsm.Command
	c.must(c.control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		fsm.IndexGroups.Save(d, g.ID(), g)
		cmd = d.Command()
		return nil
	}))
	c.must(c.control.Propose(c.Context(), cmd))
}

func putOf(key string) *fsm.PutObject { return &fsm.PutObject{Bucket: "bucket", Born: 1, Key: key} }

func (c *cluster) put(key string) error { return c.Propose(c.Context(), c.group, putOf(key)) }
func (c *cluster) write() error         { return c.put("key") }

func (c *cluster) read() error {
	id := fsm.NewObjectID("bucket", "first")
	return c.Read(c.Context(), c.group, id, func(v *fsm.View) error {
		if _, _, ok := fsm.FindVersion(v, id, ""); !ok || !fsm.Gates.Has(v, "bucket") {
			return fsm.ErrNotFound
		}
		return nil
	})
}

var countQuery = index.NewQuery("test-count", func(v *fsm.View, _ struct{}) (int, error) { return fsm.CountKeys(v), nil })

func TestAReadOfAKeyIsOneRoundTripAndLeavesNoView(t *testing.T) {
	withCluster(t, func(c *cluster) {
		before := c.b.host.Writes.Load()
		for range 10 {
			c.must(c.read())
		}
		if trips := c.b.host.Writes.Load() - before; trips != 10 {
			c.Errorf("10 reads took %d round trips", trips)
		}
		if time.Sleep(releaseDelay); c.b.openViews() != 0 {
			c.Error("a view is still open")
		}
	})
}

func TestAViewIsASnapshot(t *testing.T) {
	withCluster(t, func(c *cluster) {
		for i := range 200 {
			c.must(c.put(fmt.Sprint(i)))
		}
		c.must(c.Read(c.Context(), c.group, "", func(v *fsm.View) error {
			c.must(c.put("later"))
			if n := fsm.CountKeys(v); n != 201 {
				c.Errorf("%d keys, want 201", n)
			}
			for id := range fsm.Objects.From(v, "bucket\x00\xff") {
				c.Errorf("%q is after the last key", id)
			}
			return nil
		}))
	})
}

func TestALostViewFailsTheReadWithoutRepeatingIt(t *testing.T) {
	for name, lose := range map[string]func(*cluster, *fsm.View){
		"disconnected": func(c *cluster, _ *fsm.View) { c.b.host.Disconnect() },
		"idle":         func(*cluster, *fsm.View) { time.Sleep(viewIdleTimeout) },
		"too old": func(_ *cluster, v *fsm.View) {
			for i := range viewLifetime / time.Second {
				time.Sleep(time.Second)
				fsm.Gates.Has(v, fsm.BucketName(i.String()))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				runs := 0
				c.want(c.Read(c.Context(), c.group, "", func(v *fsm.View) error {
					runs++
					if lose(c, v); c.b.openViews() != 0 {
						c.Error("the view is still open")
					}
					return fmt.Errorf("counted %d keys", fsm.CountKeys(v))
				}), ErrUnavailable)
				if runs != 1 {
					c.Errorf("the function ran %d times", runs)
				}
			})
		})
	}
}

func TestAReplicaWithTooManyViewsPassesReadsOn(t *testing.T) {
	withCluster(t, func(c *cluster) {
		for range maxViews {
			_, _, err := c.b.server.views.open(c.Context(), c.state, "")
			c.must(err)
		}
		if c.must(c.read()); c.a.openViews() != 1 {
			c.Error("another replica should have served the read")
		}
	})
}

func TestCallsFailOver(t *testing.T) {
	for name, fault := range map[string]func(*node){
		"dead":     func(n *node) { n.host.Stop() },
		"paused":   func(n *node) { n.host.Pause(true) },
		"cut off":  func(n *node) { n.cutOff.Store(true) },
		"detached": func(n *node) { n.detached.Store(true) },
	} {
		for verb, call := range map[string]func(*cluster) error{"read": (*cluster).read, "write": (*cluster).write} {
			t.Run(name+"/"+verb, func(t *testing.T) {
				withCluster(t, func(c *cluster) {
					fault(c.b)
					// The others still name b as the leader, but only the first call may wait for it.
					for i, limit := 0, time.Second; i < 10; i, limit = i+1, 0 {
						time.Sleep(2 * time.Second)
						c.must(c.within(limit, func() error { return call(c) }))
					}
					c.b.host.Pause(false)
					if synctest.Wait(); c.b.proposals.Load() != 0 {
						c.Error("the failed node got a proposal too")
					}
				})
			})
		}
	}
}

func TestOnlyAProposalThatWasNotRecordedIsRepeated(t *testing.T) {
	quota := fsm.OverLimit("bytes", 7)
	for name, tc := range map[string]struct {
		leader func(*node) error
		want   error
	}{
		"no leader":     {func(*node) error { return errNotRecorded }, nil},
		"detached":      {func(n *node) error { n.detached.Store(true); return fsm.Errorf(fsm.ErrMoved, "replica") }, nil},
		"key moved":     {func(*node) error { return fsm.Errorf(fsm.ErrMoved, "key") }, fsm.ErrMoved},
		"refused":       {func(*node) error { return quota }, fsm.ErrLimit},
		"level":         {func(*node) error { return fsm.ErrNewer }, fsm.ErrNewer},
		"timeout":       {func(*node) error { return context.DeadlineExceeded }, ErrUnknownOutcome},
		"response lost": {func(n *node) error { n.host.Disconnect(); return nil }, ErrUnknownOutcome},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				c.b.onPropose = func(context.Context) error { return tc.leader(c.b) }
				err, attempts := c.write(), int64(1)
				if c.want(err, tc.want); err == nil {
					attempts++
				}
				if got := c.a.proposals.Load() + c.b.proposals.Load() + c.c.proposals.Load(); got != attempts {
					c.Errorf("%d attempts, want %d", got, attempts)
				}
				if errors.Is(err, fsm.ErrLimit) && !reflect.DeepEqual(err, quota) {
					c.Errorf("the refusal is %#v, want %#v", err, quota)
				}
			})
		})
	}
}

func TestAProposalKeepsItsOrigin(t *testing.T) {
	withCluster(t, func(c *cluster) {
		for _, want := range []*fsm.Origin{nil, {Request: "id", Op: "PutObject", Account: "1", IP: "192.0.2.1"}} {
			var got *fsm.Origin
			c.b.onPropose = func(ctx context.Context) error { got = fsm.OriginOf(ctx); return nil }
			if c.must(c.Propose(fsm.WithOrigin(c.Context(), want), c.group, putOf("key"))); !reflect.DeepEqual(got, want) {
				c.Errorf("origin %+v, want %+v", got, want)
			}
		}
	})
}

func TestAnOversizedCommandIsRefused(t *testing.T) {
	withCluster(t, func(c *cluster) { c.want(c.put(strings.Repeat("k", peerrpc.MaxMessage)), fsm.ErrLimit) })
}

func TestCallsFailFastDuringAnOutage(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.a.host.Stop()
		c.b.host.Stop()
		c.c.cutOff.Store(true)
		synctest.Wait()
		c.want(c.within(giveUpAfter+maxBackoff, c.write), ErrUnavailable)
		c.want(c.within(minPatience+maxBackoff, c.read), ErrUnavailable)
		if c.unanswered != 1 {
			c.Errorf("%d unanswered proposals were counted", c.unanswered)
		}
		c.c.cutOff.Store(false)
		c.must(c.within(0, c.write))

		c.c.cutOff.Store(true) // the next election gets the full time again
		time.AfterFunc(giveUpAfter-time.Second, func() { c.c.cutOff.Store(false) })
		c.must(c.write())
	})
}

func TestACallFollowsTheDirectory(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.group.Nodes = []fsm.NodeID{"b"}
		c.a.detached.Store(true)
		c.b.detached.Store(true)
		done := make(chan error)
		go func() { done <- c.write() }()
		synctest.Wait()
		c.place(fsm.IndexGroup{Nodes: []fsm.NodeID{"a"}, Leaving: []fsm.NodeID{"c"}})
		c.must(<-done)
	})
}

func TestQueriesRunOnAReplica(t *testing.T) {
	withCluster(t, func(c *cluster) {
		g, err := index.New(index.Config{Control: c.control, Remote: c.Client}).Group("index-0")
		c.must(err)
		if n, err := countQuery.Ask(c.Context(), g, struct{}{}); n != 1 || err != nil {
			c.Errorf("counted %d: %v", n, err)
		}
		_, err = c.Query(c.Context(), c.group, "unknown", "", nil)
		c.want(err, fsm.ErrNewer)
		c.must(c.Propose(c.Context(), c.group, &fsm.ReleaseKeys{Span: fsm.Span{Start: "bucket\x00m"}}))
		_, err = c.Query(c.Context(), c.group, "test-count", "bucket\x00z", nil)
		c.want(err, fsm.ErrMoved)
	})
}
