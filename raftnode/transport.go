package raftnode

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hive/fsm"
)

// streams gives raft's network transport its connections: those that the cluster port has accepted for
// this group, and those that it dials by node id. A node's address for raft is its id, so that a node may
// come back at another address.
type streams struct {
	ctx context.Context // of Group.Run
	cfg *Config

	mu     sync.Mutex // guards what is below
	open   map[*stream]struct{}
	closed bool
}

// stream is a connection that ends with the group.
type stream struct {
	net.Conn
	of *streams
}

func newStreams(ctx context.Context, cfg *Config) *streams {
	return &streams{ctx: ctx, cfg: cfg, open: make(map[*stream]struct{})}
}

// Accept is the next connection from another node.
func (s *streams) Accept() (net.Conn, error) {
	conn, err := s.cfg.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return s.track(conn)
}

// Dial opens a connection to the node whose id is address.
func (s *streams) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	conn, err := s.cfg.Dial(ctx, fsm.NodeID(address), s.cfg.Group)
	if err != nil {
		return nil, err
	}
	return s.track(conn)
}

func (s *streams) track(conn net.Conn) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	st := &stream{Conn: conn, of: s}
	s.open[st] = struct{}{}
	return st, nil
}

// Close ends Accept and every connection.
func (s *streams) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	err := s.cfg.Listener.Close()
	for st := range s.open {
		st.Conn.Close() //nolint:errcheck // nothing is owed to the other end
	}
	clear(s.open)
	return err
}

// Close closes the connection.
func (st *stream) Close() error {
	st.of.mu.Lock()
	delete(st.of.open, st)
	st.of.mu.Unlock()
	return st.Conn.Close()
}

// nodeAddr is a node id as a net.Addr.
type nodeAddr fsm.NodeID

func (a nodeAddr) Network() string { return "raft" }
func (a nodeAddr) String() string  { return string(a) }

// Addr is this node's id, by which the others dial it.
func (s *streams) Addr() net.Addr { return nodeAddr(s.cfg.Node) }

// transport is raft's network transport with four additions. Heartbeats are held by the term gate, and go together with those of
// other groups (heart.go). While the node's disk hangs, nothing is sent that would keep or win leadership. What the others have
// on disk is noted, and nothing is exchanged with a member that has not told its own mark (mark.go).
type transport struct {
	*raft.NetworkTransport
	group    fsm.GroupID
	heart    *Heart        // nil when each heartbeat goes alone
	every    time.Duration // between two heartbeats
	ordinary time.Duration // Timing.Heartbeat
	patience time.Duration // of a request
	raft     *raft.Raft    // set before the transport joins the heart
	handle   func(raft.RPC)
	// follows is told after each heartbeat which entry the node knows to be committed, or unknownCommit.
	follows func(node fsm.NodeID, commit uint64)
	// beaten is told after each heartbeat whether it has reached the node.
	beaten   func(node fsm.NodeID, reached bool)
	ending   sync.Once
	closed   chan struct{}
	terms    *termGate
	disk     *disk
	marks    *marks
	lags     *lags
	hearing  *hearing
	settled  <-chan struct{}
	tasks    *sync.WaitGroup
	received chan raft.RPC
}

func newTransport(s *streams, g *Group, l *live) *transport {
	return &transport{
		follows: func(node fsm.NodeID, commit uint64) { g.follows(l, node, commit) },
		beaten:  func(node fsm.NodeID, reached bool) { g.beaten(l, node, reached) },
		group:   s.cfg.Group, heart: s.cfg.Heart, every: s.cfg.beatEvery(), ordinary: s.cfg.Timing.Heartbeat, patience: s.cfg.Timing.RPC, closed: make(chan struct{}),
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: s, MaxPool: maxPool, Timeout: s.cfg.Timing.RPC, Logger: newHclog(s.cfg.Log),
			MsgpackUseNewTimeFormat: true,
		}),
		terms: &g.store.terms, disk: g.disk, marks: g.marks, lags: &l.lags, hearing: &l.hearing, settled: l.settled,
		tasks: &l.wg, received: make(chan raft.RPC),
	}
}

var (
	errOtherTerm = errors.New("heartbeat of another term")
	errUnsettled = errors.New("the node has just started and neither votes nor takes entries yet")
)

// SetHeartbeatHandler lets handle see only heartbeats of the current term. The others are refused: an old
// leader learns of its successor, and a new one is learned of, by the next AppendEntries, which goes
// through raft's main goroutine.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.handle = handle
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		beat, ok := rpc.Command.(*raft.AppendEntriesRequest)
		if !ok {
			rpc.Respond(nil, errOtherTerm)
		} else if err := t.hearing.of(fsm.NodeID(beat.ID)); err != nil {
			rpc.Respond(nil, err)
		} else if !t.terms.hold(beat.Term, func() { handle(rpc) }) {
			rpc.Respond(nil, errOtherTerm)
		}
	})
}

// hear is a heartbeat that came with those of other groups. It never waits, so that they do not either: one that would have to
// is sent again, alone.
func (t *transport) hear(from fsm.NodeID, term uint64) heard {
	alone := heard{outcome: outcomeAlone}
	if !t.hearing.heard(from) {
		return alone
	}
	answer := make(chan raft.RPCResponse, 1)
	//lint:ignore SA1019 raft itself fills Leader in, for nodes of its protocol before 3
	req := &raft.AppendEntriesRequest{RPCHeader: header(from), Term: term, Leader: []byte(from)}
	free, current := t.terms.tryHold(term, func() { t.handle(raft.RPC{Command: req, RespChan: answer}) })
	if !free {
		return alone
	}
	if !current {
		return heard{outcome: outcomeOtherTerm}
	}
	select {
	case a := <-answer:
		if resp, ok := a.Response.(*raft.AppendEntriesResponse); ok && a.Error == nil {
			return heard{outcomeTaken, *resp, t.raft.CommitIndex()}
		}
	default: // raft is being shut down
	}
	return alone
}

// mayBeat tells why a heartbeat must not be sent now, though it could when raft asked for it.
func (t *transport) mayBeat() error {
	if t.raft.State() != raft.Leader {
		return errNotLeader
	}
	return t.disk.trouble()
}

// isOtherTerm recognizes errOtherTerm also when raft's transport has carried it, as text. A node that has just joined answers it to
// the first heartbeat.
func isOtherTerm(err error) bool { return err.Error() == errOtherTerm.Error() }

// isHeartbeat is how raft's own transport tells heartbeats from others.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.Term != 0 && req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// Close ends what is on its way.
func (t *transport) Close() error {
	t.ending.Do(func() { close(t.closed) })
	if t.heart != nil {
		t.heart.leave(t)
	}
	return t.NetworkTransport.Close()
}

// Consumer gives raft what the others send.
func (t *transport) Consumer() <-chan raft.RPC { return t.received }

// receive hands over what may be taken, until ctx ends. Who was not heard yet is asked first, while others are served: a
// connection brings its next request after the answer to this one.
func (t *transport) receive(ctx context.Context) {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if t.hearing.heard(senderOf(rpc.Command)) {
				t.pass(ctx, rpc)
			} else {
				t.tasks.Go(func() { t.pass(ctx, rpc) })
			}
		case <-ctx.Done():
			return
		}
	}
}

func (t *transport) pass(ctx context.Context, rpc raft.RPC) {
	if err := t.take(rpc.Command); err != nil {
		if rpc.Reader != nil { // a snapshot: the connection is used again behind it
			_, broken := io.Copy(io.Discard, rpc.Reader)
			err = errors.Join(err, broken)
		}
		rpc.Respond(nil, err)
		return
	}
	select {
	case t.received <- rpc:
	case <-ctx.Done():
	}
}

func senderOf(command any) fsm.NodeID {
	if c, ok := command.(raft.WithRPCHeader); ok {
		return fsm.NodeID(c.GetRPCHeader().ID)
	}
	return ""
}

// take notes what a request says of its sender's disk, and tells whether raft may see it. A leader has entries on disk
// before it sends them, and a candidate its term.
func (t *transport) take(command any) error {
	from := senderOf(command)
	if err := t.hearing.of(from); err != nil {
		return err
	}
	switch c := command.(type) {
	case *raft.AppendEntriesRequest:
		t.marks.raise(from, markOf(c))
		return t.maySettle()
	case *raft.InstallSnapshotRequest:
		t.marks.raise(from, mark{c.Term, c.LastLogIndex})
		return t.maySettle()
	case *raft.RequestVoteRequest:
		t.marks.raise(from, mark{Term: c.Term})
		return t.maySettle()
	case *raft.RequestPreVoteRequest: // its term is not on disk
		return t.maySettle()
	}
	return nil
}

// markOf is what a leader has on disk that sends req, and a follower that takes it.
func markOf(req *raft.AppendEntriesRequest) mark {
	if n := len(req.Entries); n > 0 {
		return mark{req.Term, req.Entries[n-1].Index}
	}
	return mark{req.Term, req.PrevLogEntry}
}

// maySettle tells whether every member was heard, or has had its time. Before, the node neither votes nor takes entries: if it is an older
// copy, the others would remember of it what the right directory does not have.
func (t *transport) maySettle() error {
	select {
	case <-t.settled:
		return nil
	default:
		return errUnsettled
	}
}

func (t *transport) maySend(to raft.ServerID) error {
	if err := t.disk.trouble(); err != nil {
		return err
	}
	return t.hearing.of(fsm.NodeID(to))
}

// AppendEntries is raft's: entries and heartbeats.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if !isHeartbeat(req) {
		return t.replicated(id, t.send(id, to, req, resp))
	}
	err := t.beat(id, to, req, resp)
	t.beaten(fsm.NodeID(id), err == nil || isOtherTerm(err))
	return err
}

// replicated passes on the result of sending entries or a snapshot. raft gives up after a failure, so the leader must know of it.
func (t *transport) replicated(id raft.ServerID, err error) error {
	t.lags.sent(fsm.NodeID(id), err == nil)
	return err
}

func (t *transport) beat(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	node := fsm.NodeID(id)
	if t.heart != nil {
		if err := t.maySend(id); err != nil {
			return err
		}
		answer, err := t.heart.exchange(&beat{to: node, of: t, term: req.Term, every: t.every, done: make(chan struct{})})
		if err == nil {
			if *resp = answer.resp; resp.Success {
				t.marks.raise(node, markOf(req))
				t.follows(node, answer.commit)
			}
			return nil
		}
		if errors.Is(err, errOtherTerm) { // it learns the term from a notice
			t.follows(node, 0)
		}
		if !errors.Is(err, errAlone) {
			return err
		}
	}
	err := t.send(id, to, req, resp)
	t.follows(node, unknownCommit) // also when it has refused: it may not know the term yet
	return err
}

// send sends at once.
func (t *transport) send(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := t.maySend(id); err != nil {
		return err
	}
	err := t.NetworkTransport.AppendEntries(id, to, req, resp)
	if err == nil && resp.Success {
		t.marks.raise(fsm.NodeID(id), markOf(req))
	}
	return err
}

// InstallSnapshot is raft's.
func (t *transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.maySend(id); err != nil {
		return t.replicated(id, err)
	}
	err := t.NetworkTransport.InstallSnapshot(id, to, req, resp, data)
	if err == nil && resp.Success {
		t.marks.raise(fsm.NodeID(id), mark{req.Term, req.LastLogIndex})
	}
	return t.replicated(id, err)
}

// RequestVote is raft's.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := errors.Join(t.maySend(id), t.maySettle()); err != nil {
		return err
	}
	err := t.NetworkTransport.RequestVote(id, to, req, resp)
	if err == nil && resp.Granted {
		t.marks.raise(fsm.NodeID(id), mark{Term: req.Term})
	}
	return err
}

// RequestPreVote is raft's.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := errors.Join(t.maySend(id), t.maySettle()); err != nil {
		return err
	}
	return t.NetworkTransport.RequestPreVote(id, to, req, resp)
}

// AppendEntriesPipeline is refused. raft's pipeline sends one batch each time it is woken, and leaves the rest of a burst to its
// CommitTimeout. Without it raft sends until the follower has everything.
func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// maxPool is how many idle connections are kept to a node: entries, heartbeats, votes, probes and commit notices.
const maxPool = 4
