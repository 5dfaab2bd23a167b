package raftnode

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"hive/fsm"
)

// Who may do what is read at every request and seldom changed: the one who changes it waits, not those who read.
//
// A node that was answered a strong read has a lease: for a moment it may read its own state without asking again. The
// leader knows who has one. A proposal made by ProposeEverywhere is answered when each of them was told its index, below
// which they read no more, or has no lease any more. Clocks need only run at about the same speed.
const (
	// leaseFor is how long a lease is good for its holder, from when it began to ask.
	leaseFor = 500 * time.Millisecond
	// leaseKept is how long the leader believes in it, from when it was asked.
	leaseKept = leaseFor + leaseFor/8
)

// lease is what a node may read, and on a leader also who else may.
type lease struct {
	mu      sync.Mutex // guards what is below
	until   time.Time  // the end of this node's own
	floor   uint64     // the index that this node's state must have reached to be read by it
	holders map[fsm.NodeID]time.Time
}

// extend is called with the answer to a strong read, and when it began to be asked.
func (l *lease) extend(began time.Time, index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.floor = max(l.floor, index)
	if until := began.Add(leaseFor); until.After(l.until) {
		l.until = until
	}
}

// raise has this node read no state below index any more.
func (l *lease) raise(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.floor = max(l.floor, index)
}

// read is the index to be read at, and whether the lease is good.
func (l *lease) read() (floor uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.floor, time.Now().Before(l.until)
}

// give notes on the leader, before it answers a strong read, who asks.
func (l *lease) give(node fsm.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holders == nil {
		l.holders = make(map[fsm.NodeID]time.Time)
	}
	l.holders[node] = time.Now().Add(leaseKept)
}

// given is until when a node may have a lease that was given here.
func (l *lease) given(node fsm.NodeID) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.holders[node]
}

// ReadLease returns once the local state contains every write that ProposeEverywhere has acknowledged, on any node, before
// the call. It is ReadIndex once in a while and costs next to nothing else. Other writes may be missing.
func (g *Group) ReadLease(ctx context.Context) error {
	floor, ok := g.lease.read()
	if !ok {
		return g.ReadIndex(ctx)
	}
	return g.applier.reach(ctx, floor)
}

// ProposeEverywhere is Propose, and returns once ReadLease on every node sees the command. A node that cannot be reached
// delays that by no more than a lease.
func (g *Group) ProposeEverywhere(ctx context.Context, cmd fsm.Command) error {
	if err := g.Propose(ctx, cmd); err != nil {
		return err
	}
	l, err := g.wait(ctx)
	if err == nil {
		_, err = g.fromLeader(ctx, l, l.askTell, l.tellAll)
	}
	if err != nil {
		//nolint:errorlint // of a proposal that is recorded, errors.Is must not find ErrNoLeader
		return fmt.Errorf("%w: recorded, but other nodes may not have applied it yet: %v", ErrUnknownOutcome, err)
	}
	return nil
}

type floorRequest struct {
	Index uint64 `cbor:"1,keyasint"`
}

// everywhere is a round on the leader: nobody reads by a lease what is older than this node's state now. The leases of
// earlier leaders, of which it knows nothing, are over when it has led for as long as one.
func (g *Group) everywhere(ctx context.Context, l *live) (readPoint, error) {
	term, leads := leadingTerm(l.raft)
	now := l.reign.Load()
	if !leads || now.term != term {
		return readPoint{}, errNotLeader
	}
	at := readPoint{index: g.machine.Applied(), term: term}
	g.lease.raise(at.index)
	var all sync.WaitGroup
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		node := fsm.NodeID(s.ID)
		until := g.lease.given(node)
		if inherited := now.since.Add(leaseKept); inherited.After(until) {
			until = inherited
		}
		if node != g.cfg.Node && time.Now().Before(until) {
			all.Go(func() { g.raiseAt(ctx, node, at.index, until) })
			l.notifier.announce(node)
		}
	}
	all.Wait()
	return at, ctx.Err()
}

// raiseAt tells a node the index below which it reads no more, or waits for its lease to end.
func (g *Group) raiseAt(ctx context.Context, node fsm.NodeID, index uint64, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	if err := g.post(ctx, node, "floor", floorRequest{index}, new(readResponse)); err != nil {
		<-ctx.Done()
	}
}

// serveEverywhere answers a follower whose state is at an index.
func (g *Group) serveEverywhere(r *http.Request, l *live, body []byte) (any, error) {
	var req floorRequest
	if err := wire.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	if err := g.applier.reach(r.Context(), req.Index); err != nil {
		return readResponse{Refuse: err.Error()}, nil //nolint:nilerr // it is the answer
	}
	return serveRound(r, l, l.tellAll)
}

func (g *Group) serveFloor(_ *http.Request, _ *live, body []byte) (any, error) {
	var req floorRequest
	if err := wire.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	g.lease.raise(req.Index)
	return readResponse{}, nil
}
