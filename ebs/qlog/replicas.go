package qlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hive/fsm"
)

// links returns the copies on other nodes. The slice never changes.
func (l *Log) links() []*link { return *l.peers.Load() }

// voterOf returns what the owner knows about a node's copy. The caller holds the lock.
func (l *Log) voterOf(node fsm.NodeID) *voter {
	if node == l.cfg.Self {
		return &l.voting
	}
	for _, k := range l.links() {
		if k.node == node {
			return &k.voter
		}
	}
	return &voter{}
}

// syncedBy returns up to where a majority of nodes has synced. The caller holds the lock.
func (l *Log) syncedBy(nodes []fsm.NodeID) uint64 {
	acked := make([]uint64, 0, 5)
	for _, node := range nodes {
		if v := l.voterOf(node); v.votes {
			acked = append(acked, v.acked)
		}
	}
	slices.Sort(acked)
	if at := len(acked) - majority(len(nodes)); at >= 0 {
		return acked[at]
	}
	return 0
}

// count determines what is synced. While a change is being recorded, both sets of replicas have to agree. The caller
// holds the lock.
func (l *Log) count() {
	synced := l.syncedBy(l.replicas)
	if l.next != nil {
		synced = min(synced, l.syncedBy(l.next))
	}
	if synced <= l.flushed {
		return
	}
	l.flushed = synced
	l.flushedNow.Store(l.flushed)
	l.stalled = time.Time{}
	if l.flushed < l.want {
		l.stalled = time.Now()
	}
	l.broadcast()
}

// members returns how many of the nodes' copies are known to be members. The caller holds the lock.
func (l *Log) members(nodes []fsm.NodeID) (n int) {
	for _, node := range nodes {
		if l.voterOf(node).member {
			n++
		}
	}
	return n
}

// due reports whether a copy is to become a member: it has every record whose flush can have counted on a sync that
// the copy has forgotten. The caller holds the lock.
func (l *Log) due(v *voter) bool {
	return !v.member && v.acked >= max(l.opened, v.owes)
}

// lag returns how many bytes the slowest of the connected copies in the majority is behind. The caller holds the lock.
func (l *Log) lag(end int64) int64 {
	behind := make([]int64, 0, 5)
	if slices.Contains(l.replicas, l.cfg.Self) {
		behind = append(behind, 0)
	}
	for _, k := range l.links() {
		if k.connected && slices.Contains(l.replicas, k.node) {
			behind = append(behind, end-k.sent)
		}
	}
	slices.Sort(behind)
	if need := majority(len(l.replicas)); need <= len(behind) {
		return behind[need-1]
	}
	return 0
}

// joinTime limits how long flushes may wait for new copies that were nearly complete.
const joinTime = 5 * time.Second

// Change replaces the nodes that keep the log, while writes and flushes go on. It fills the new copies. Then it has every
// flush wait for a majority of both the old and the new nodes, and calls record, which tries to make the new nodes the
// recorded ones.
//
// record returns the nodes that are recorded, and only once it is certain that no attempt of it can still change them. If
// it fails, the outcome is unknown: both majorities are needed until the log is closed.
func (l *Log) Change(ctx context.Context, nodes []fsm.NodeID, record func(context.Context) ([]fsm.NodeID, error)) error {
	cfg := l.cfg
	cfg.Replicas = nodes
	if err := cfg.check(); err != nil {
		return err
	}
	l.changing.Lock()
	defer l.changing.Unlock()
	if l.undecided() {
		return fmt.Errorf("%w: the last change of %s is not committed", ErrNoQuorum, l.cfg.Volume)
	}
	err := l.fill(ctx, nodes)
	if err == nil {
		err = l.joint(ctx, nodes)
	}
	if err != nil {
		l.settleOn(nil)
		return err
	}
	recorded, err := record(ctx)
	if err != nil {
		return err
	}
	l.settleOn(recorded)
	l.cfg.Log.Info("replica set of a volume log changed", "volume", l.cfg.Volume, "wanted", nodes, "recorded", recorded)
	return nil
}

func (l *Log) undecided() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next != nil
}

// fill begins copies on the nodes that are no replicas, and waits until they are members and nearly complete.
func (l *Log) fill(ctx context.Context, nodes []fsm.NodeID) error {
	var fresh []fsm.NodeID
	l.mu.Lock()
	if l.err != nil {
		defer l.mu.Unlock()
		return l.err
	}
	links := slices.Clone(l.links())
	for _, node := range nodes {
		if slices.Contains(l.replicas, node) {
			continue
		}
		fresh = append(fresh, node)
		if node == l.cfg.Self {
			l.voting = voter{}
			l.self.Store(true)
			continue
		}
		k := newLink(l, node)
		links = append(links, k)
		l.follow(k, nil, report{})
	}
	l.peers.Store(&links)
	l.mu.Unlock()
	if err := l.catchUp(ctx, fresh); err != nil {
		return l.unfilled(fresh, err)
	}
	return nil
}

func (l *Log) wanted() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.want
}

// unfilled adds the reason for which a new copy is not complete.
func (l *Log) unfilled(fresh []fsm.NodeID, err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, node := range fresh {
		if v := l.voterOf(node); v.cause != nil {
			err = errors.Join(err, fmt.Errorf("new log replica on %s: %w", node, v.cause))
		}
	}
	return err
}

// joint makes flushes wait for both majorities, and returns once the new one has everything that is flushed.
func (l *Log) joint(ctx context.Context, nodes []fsm.NodeID) error {
	l.mu.Lock()
	l.next = slices.Clone(nodes)
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, joinTime)
	defer cancel()
	return l.await(ctx, func() bool {
		return l.syncedBy(l.next) >= l.flushed && l.members(l.next) >= majority(len(l.next))
	})
}

// settleOn ends a change: the given nodes are the replicas, or those from before if there are none.
func (l *Log) settleOn(nodes []fsm.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if nodes != nil {
		l.replicas = slices.Clone(nodes)
	}
	l.next = nil
	l.self.Store(slices.Contains(l.replicas, l.cfg.Self))
	if !l.self.Load() {
		l.voting = voter{}
	}
	var links []*link
	for _, k := range l.links() {
		if slices.Contains(l.replicas, k.node) {
			links = append(links, k)
		} else {
			k.stop()
		}
	}
	l.peers.Store(&links)
	l.count()
	l.broadcast()
}
