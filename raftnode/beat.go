package raftnode

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"hive/fsm"
	"hive/internal/tick"
)

// raft sends each follower of each group its heartbeats at moments of their own, after a tenth to a fifth of HeartbeatTimeout.
// Here all heartbeats of a process leave together, so that the processor wakes up once for them, and heart.go makes one message
// of them. Only as many leave as are needed: three in the time that a follower waits at least, and that a leader goes on without
// a majority. Neither time is longer for it.
//
// While a node leads, its own HeartbeatTimeout is so long that raft by itself would mostly send them later. What makes raft send
// them is VerifyLeader, whose answer is not looked at. That goes through raft's main goroutine, which may wait for the disk: then
// raft's own timer sends them, early enough. While a follower does not answer, the timeout is the ordinary one, for raft tries
// again after up to half of it.

// A follower's own HeartbeatTimeout is as long, for raft looks whether its leader is silent at moments of its own, and each look wakes the
// processor. Here each heartbeat puts off an alarm instead. When it rings, the timeout becomes the ordinary one, and raft asks for votes.

// patience is by how much HeartbeatTimeout is longer while all is well. A leader's own timer then comes 0.9 to 1.8 beats after the last
// heartbeat. A follower's still finds a silent leader if the alarm fails.
const patience = 3

// beatTogether sends heartbeats while this node leads, and listens for them while another does.
func (g *Group) beatTogether(l *live) {
	ordinary := g.cfg.Timing.Heartbeat
	var follows time.Time // since when it does not lead
	for l.ctx.Err() == nil {
		changed := g.leaders.wait()
		var next <-chan time.Time
		act := func() {}
		if l.raft.State() == raft.Leader {
			follows = time.Time{}
			longer := ordinary
			if l.allAnswer() {
				longer *= patience
			}
			g.setPatience(l, longer)
			next, act = tick.After(g.cfg.beatEvery()), func() { l.raft.VerifyLeader() }
		} else {
			if follows.IsZero() {
				follows = time.Now()
			}
			next = g.listen(l, follows)
		}
		select {
		case <-next:
			act()
		case <-changed:
		case <-l.ctx.Done():
		}
	}
}

// listen returns when to look again whether the leader is silent. If it is, listen has raft look for another one. Silence begins with the
// last heartbeat, and at least at since, so that a new leader has its time to be heard.
func (g *Group) listen(l *live, since time.Time) <-chan time.Time {
	ordinary := g.cfg.Timing.Heartbeat
	if last := l.raft.LastContact(); last.After(since) {
		since = last
	}
	limit := l.trans.silent()
	if left := limit - time.Since(since); left > 0 && l.raft.State() == raft.Follower {
		g.setPatience(l, ordinary*patience)
		return time.After(left)
	}
	g.setPatience(l, ordinary) // a follower that has heard nothing asks for votes at once when its timeout becomes shorter
	return time.After(limit)   // and not the alarm, which the next leader's heartbeats would put off for ever
}

// silent is how long no heartbeat comes before the leader counts as lost. It varies, so that two followers rarely ask for votes at once.
func (t *transport) silent() time.Duration { return t.ordinary + rand.N(t.ordinary/2) }

// allAnswer tells whether the leader's heartbeats reach everybody.
func (l *live) allAnswer() bool {
	all := true
	l.unwell.Range(func(any, any) bool { all = false; return false })
	return all
}

// setPatience sets raft's HeartbeatTimeout.
func (g *Group) setPatience(l *live, d time.Duration) {
	now := l.raft.ReloadableConfig()
	if now.HeartbeatTimeout == d {
		return
	}
	now.HeartbeatTimeout, now.ElectionTimeout = d, d
	if err := l.raft.ReloadConfig(now); err != nil {
		g.cfg.Log.Error("heartbeats", "group", g.cfg.Group, "err", err)
	}
}

// beaten notes whether a heartbeat has reached node. raft's own FailedHeartbeatObservation is not enough: it forgets what has failed when
// a node is removed and joins again, and then never tells that the node is well.
func (g *Group) beaten(l *live, node fsm.NodeID, reached bool) {
	select {
	case <-g.started:
	default:
		return
	}
	if reached {
		l.unwell.Delete(node)
		l.resend(node)
	} else if l.isMember(node) { // the last heartbeat may fail after the node was removed
		l.unwell.Store(node, struct{}{})
	}
}

func (l *live) isMember(node fsm.NodeID) bool {
	servers := l.raft.GetConfiguration().Configuration().Servers
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == raft.ServerID(node) })
}
