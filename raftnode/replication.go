package raftnode

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hive/fsm"
)

// hashicorp/raft replicates, retries and sends heartbeats. This file shortens two of its waits, because followers
// serve requests from their own state. Neither safety nor progress depends on it.
//
// A follower learns of a commit with the next entries or after CommitTimeout. A commit notice is the empty
// AppendEntries that raft would send then, sent at once. A lost notice is not repeated.

// progress is what the leader of a term knows of a follower's log.
type progress struct {
	term             uint64
	match, matchTerm uint64 // the last entry that the follower has acknowledged
	sent             uint64 // the highest commit index sent to it
	wanted           uint64 // the commit index that it should learn without delay
	notifying        bool   // a notice is in flight
}

// notifier sends commit notices.
type notifier struct {
	self fsm.NodeID
	live *live

	mu        sync.Mutex // guards followers
	followers map[fsm.NodeID]progress
}

// update changes a follower's progress in term, and sends a notice once the follower has the entries that it covers.
func (n *notifier) update(node fsm.NodeID, term uint64, change func(*progress)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.followers[node]
	if term < p.term {
		return
	}
	if term > p.term {
		p = progress{term: term}
	}
	change(&p)
	if !p.notifying && p.sent < p.wanted && p.wanted <= p.match && n.live.ctx.Err() == nil {
		p.notifying, p.sent = true, p.wanted
		n.live.wg.Go(func() { n.notify(node, p) })
	}
	n.followers[node] = p
}

func (n *notifier) notify(node fsm.NodeID, p progress) {
	req := emptyAppend(n.self, p.term)
	req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = p.match, p.matchTerm, p.wanted
	_ = n.live.trans.send(node, req, new(raft.AppendEntriesResponse)) // raft's next request repeats it, and logs errors
	n.update(node, p.term, func(p *progress) { p.notifying = false })
}

// acknowledged records that node has accepted one of raft's requests.
func (n *notifier) acknowledged(node fsm.NodeID, req *raft.AppendEntriesRequest) {
	n.update(node, req.Term, func(p *progress) {
		p.match, p.matchTerm = req.PrevLogEntry, req.PrevLogTerm
		if len(req.Entries) > 0 {
			last := req.Entries[len(req.Entries)-1]
			p.match, p.matchTerm = last.Index, last.Term
		}
		p.sent = max(p.sent, min(req.LeaderCommitIndex, p.match))
	})
}

// announce sends the commit index to node, or to all followers if node is empty. It does nothing on a follower.
func (n *notifier) announce(node fsm.NodeID) {
	r := n.live.raft
	commit := r.CommitIndex() // before the term: a later term's commit index may refer to other entries
	term, leads := leadingTerm(r)
	if !leads {
		return
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if to := fsm.NodeID(s.ID); to != n.self && (node == "" || node == to) {
			n.update(to, term, func(p *progress) { p.wanted = max(p.wanted, commit) })
		}
	}
}

// announceCommits announces commits to all followers. Index groups batch the notices for applyWithin: a follower that
// proposes or reads gets its own at once.
func (g *Group) announceCommits(l *live) {
	for {
		applied := g.applier.moved.wait()
		l.notifier.announce("")
		select {
		case <-applied:
		case <-l.ctx.Done():
			return
		}
		select {
		case <-time.After(g.cfg.patience):
		case <-l.ctx.Done():
			return
		}
	}
}

// awaitReachable delays a request of term while heartbeats do not reach node. Each failed request would double raft's
// backoff, up to 10 s, and a node that has returned could serve no request for that long.
func (g *Group) awaitReachable(l *live, node fsm.NodeID, term uint64) error {
	for {
		reached, changed := l.reached.wait(), g.leaders.wait()
		if _, down := l.unreachable.Load(node); !down {
			return nil
		}
		if now, leads := leadingTerm(l.raft); !leads || now != term {
			return errNotLeader
		}
		select {
		case <-reached:
		case <-changed:
		case <-l.ctx.Done():
			return raft.ErrTransportShutdown
		}
	}
}

// recordHeartbeat records whether a heartbeat has reached node. raft's own observations do not suffice: it reports no
// recovery for a node that was removed and has joined again.
func (g *Group) recordHeartbeat(l *live, node fsm.NodeID, reached bool) {
	select {
	case <-g.started:
	default:
		return
	}
	if reached {
		l.markReachable(node)
	} else if l.isMember(node) { // the last heartbeat may fail after the node was removed
		l.unreachable.Store(node, struct{}{})
	}
}

func (l *live) markReachable(node fsm.NodeID) {
	if _, was := l.unreachable.LoadAndDelete(node); was {
		l.reached.fire()
	}
}

func (l *live) isMember(node fsm.NodeID) bool {
	servers := l.raft.GetConfiguration().Configuration().Servers
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == raft.ServerID(node) })
}
