package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hive/fsm"
)

// Followers are told of a commit at once. raft itself tells them with the next entries, or after its CommitTimeout, which on an
// idle group is what a proposal made through a follower would wait for. In index groups only those are told at once that have asked
// this leader for something (tellNow), and the others soon (applyWithin): nobody there waits.
//
// A notice is an AppendEntries without entries, one that raft might have sent: it names the committed entry
// as the one before, so that a follower believes it only if it has that very entry.
//
// Notices get lost, and nodes come back. So a follower says with each heartbeat which entry it knows to be committed, and is
// sent a notice when that is not the last one. When it refuses the notice, it lacks entries. raft sends them with the next new
// entry, or after its CommitTimeout, so the leader appends a void one. That is why CommitTimeout may be long: raft would wake up
// for each follower of each group.
//
// raft does not repeat a failed send before then either. If no majority has the entries, no notice reveals that, and the inbox
// appends nothing new while it waits for them. So the first heartbeat that a follower answers after a failure causes a void entry too.

// unknownCommit is the answer of a node of a version that does not say which entry it knows to be committed.
const unknownCommit = ^uint64(0)

// lagging is what a leader remembers of a follower.
type lagging struct {
	told    time.Time // when it was last sent a notice because of a heartbeat
	refused uint64    // the leader's last entry when the follower last refused one
	knows   uint64    // the last entry that it knows to be committed, as far as the leader knows
	missed  bool      // the last entries did not reach it, and raft was not yet asked to send them again
}

// lags is a leader's memory of all followers.
type lags struct {
	mu sync.Mutex // guards of
	of map[fsm.NodeID]lagging
}

// tellCommits sends notices while this node leads.
func (g *Group) tellCommits(l *live) {
	for {
		select {
		case <-g.applier.notice:
		case <-l.ctx.Done():
			return
		}
		if _, leads := leadingTerm(l.raft); !leads {
			continue
		}
		if patience := g.cfg.patience; patience > 0 {
			select {
			case <-time.After(patience):
			case <-l.ctx.Done():
				return
			}
		}
		g.tellLast(l, "")
	}
}

// tellNow tells a follower, which has asked for something, of the last commit. An empty node stands for all.
func (g *Group) tellNow(l *live, node fsm.NodeID) {
	if g.cfg.patience > 0 { // otherwise it was told
		g.tellLast(l, node)
	}
}

func (g *Group) tellLast(l *live, node fsm.NodeID) {
	term, leads := leadingTerm(l.raft)
	last := g.applier.last.Load()
	if !leads || last == nil {
		return
	}
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		to := fsm.NodeID(s.ID)
		if to != g.cfg.Node && (node == "" || node == to) && l.lags.knows(to) < last.Index && l.told.claim(to) {
			l.wg.Go(func() { g.tell(l, to, term) })
		}
	}
}

// tell sends node notices until it has been told of the last entry that is applied here.
func (g *Group) tell(l *live, node fsm.NodeID, term uint64) {
	for ok := true; ok; {
		last := g.applier.last.Load()
		if ok = l.notify(g.cfg.Node, node, term, last) == taken; ok {
			l.lags.learn(node, last.Index)
		}
		l.told.release(node)
		ok = ok && g.applier.last.Load() != last && l.told.claim(node)
	}
}

// follows is called after each heartbeat to node: commit is the last entry that it knows to be committed.
func (g *Group) follows(l *live, node fsm.NodeID, commit uint64) {
	select {
	case <-g.started:
	default:
		return
	}
	if commit != unknownCommit {
		l.lags.learn(node, commit)
	}
	if commit != unknownCommit && commit >= l.raft.CommitIndex() || commit == unknownCommit && !l.lags.due(node, g.cfg.Timing.Commit) {
		return
	}
	if l.told.claim(node) {
		l.wg.Go(func() {
			defer l.told.release(node)
			g.tellAgain(l, node)
		})
	}
}

// tellAgain sends node a notice of all that is committed, and has raft send what it lacks.
func (g *Group) tellAgain(l *live, node fsm.NodeID) {
	term, leads := leadingTerm(l.raft)
	var last raft.Log
	if !leads || g.store.readLog(l.raft.CommitIndex(), &last) != nil { // none is committed in this term yet: another heartbeat comes
		return
	}
	if l.notify(g.cfg.Node, node, term, &last) == refused && l.lags.stuck(node, l.raft.LastIndex()) {
		l.appendVoid()
	}
}

// resend has raft repeat a failed send to node, which answers heartbeats.
func (l *live) resend(node fsm.NodeID) {
	if l.lags.takeMissed(node) {
		l.wg.Go(l.appendVoid) // it may wait for the disk, and a heartbeat must not
	}
}

// appendVoid makes raft send each follower what it lacks.
func (l *live) appendVoid() {
	l.raft.ApplyLog(raft.Log{Extensions: encodeTag(proposalID{}, noTerm)}, 0) // whether it is committed matters to nobody
}

// noTerm is one that no entry is in: what is proposed for it is void.
const noTerm = 0

// due tells whether node was sent no notice for a while, and notes one.
func (g *lags) due(node fsm.NodeID, after time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	lag, now := g.of[node], time.Now()
	if now.Sub(lag.told) < after {
		return false
	}
	lag.told = now
	g.setLocked(node, lag)
	return true
}

// learn notes which entry node knows to be committed. It may be an earlier one than before: the node has started again.
func (g *lags) learn(node fsm.NodeID, commit uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	lag := g.of[node]
	lag.knows = commit
	g.setLocked(node, lag)
}

func (g *lags) knows(node fsm.NodeID) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.of[node].knows
}

// stuck tells whether node has refused a notice twice while the leader, whose last entry is last, appended nothing.
func (g *lags) stuck(node fsm.NodeID, last uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	lag := g.of[node]
	stuck := lag.refused == last
	lag.refused = last
	g.setLocked(node, lag)
	return stuck
}

// sent notes whether raft's entries have reached node.
func (g *lags) sent(node fsm.NodeID, reached bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if lag := g.of[node]; lag.missed == reached {
		lag.missed = !reached
		g.setLocked(node, lag)
	}
}

// takeMissed tells whether the last entries did not reach node, once for each failure.
func (g *lags) takeMissed(node fsm.NodeID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	lag := g.of[node]
	missed := lag.missed
	lag.missed = false
	g.setLocked(node, lag)
	return missed
}

func (g *lags) setLocked(node fsm.NodeID, lag lagging) {
	if g.of == nil {
		g.of = make(map[fsm.NodeID]lagging)
	}
	g.of[node] = lag
}

// noticed is what became of a notice.
type noticed int

const (
	lost noticed = iota
	taken
	refused // the follower lacks the entry, or knows of a later term
)

func (l *live) notify(self, to fsm.NodeID, term uint64, last *raft.Log) noticed {
	req := raft.AppendEntriesRequest{
		//lint:ignore SA1019 raft itself fills Leader in, for nodes of its protocol before 3
		RPCHeader: header(self), Term: term, Leader: []byte(self),
		PrevLogEntry: last.Index, PrevLogTerm: last.Term, LeaderCommitIndex: last.Index,
	}
	var resp raft.AppendEntriesResponse
	if err := l.trans.send(raft.ServerID(to), raft.ServerAddress(to), &req, &resp); err != nil {
		return lost
	}
	if !resp.Success {
		return refused
	}
	return taken
}
