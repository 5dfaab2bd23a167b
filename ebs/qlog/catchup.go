package qlog

import (
	"context"
	"slices"

	"hive/fsm"
)

const (
	// joinLag is how many bytes a new replica may trail the owner without slowing down appends.
	joinLag = 4 << 20
	// joinPauses limits how many times an append waits lagPause for a new replica.
	joinPauses = 10
)

// catchUp waits until the new replicas are members and nearly complete. Each round copies what was written during the
// one before. That converges only if the replicas are faster than the writer, so later rounds throttle it.
func (l *Log) catchUp(ctx context.Context, fresh []fsm.NodeID) error {
	if err := l.copyFlushed(ctx, fresh); err != nil {
		return err
	}
	l.throttleFor(fresh)
	defer l.throttleFor(nil)
	for {
		flushed := l.Flushed()
		if err := l.copyFlushed(ctx, fresh); err != nil {
			return err
		}
		if l.Flushed() == flushed || !l.trails(func(*link) int64 { return 2 * joinLag }) {
			return nil
		}
	}
}

// copyFlushed waits until the replicas are members, and have synced what is flushed now.
func (l *Log) copyFlushed(ctx context.Context, nodes []fsm.NodeID) error {
	l.askAll(l.wanted())
	goal := l.Flushed()
	return l.await(ctx, func() bool {
		return !slices.ContainsFunc(nodes, func(node fsm.NodeID) bool {
			v := l.voterOf(node)
			return !v.member || v.acked < goal
		})
	})
}

// throttleFor makes appends yield to the replicas on nodes, and to no others.
func (l *Log) throttleFor(nodes []fsm.NodeID) {
	end := l.r.appendedBytes()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.links() {
		k.maxLag = 0
		if slices.Contains(nodes, k.node) {
			k.maxLag = max(joinLag, end-k.sent)
		}
	}
}

// yield delays an append while a new replica is too far behind. Each added byte lowers the permitted lag by one, which
// leaves the writer half of the replica's speed.
func (l *Log) yield(added int64) {
	l.mu.Lock()
	for _, k := range l.links() {
		if k.maxLag > 0 {
			k.maxLag = max(joinLag, k.maxLag-added)
		}
	}
	l.mu.Unlock()
	for i := 0; i < joinPauses && l.trails(func(k *link) int64 { return k.maxLag }); i++ {
		pause(l.ctx, lagPause)
	}
}

// trails reports whether more than limit bytes have yet to be sent to a connected new replica.
func (l *Log) trails(limit func(*link) int64) bool {
	end := l.r.appendedBytes()
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.links(), func(k *link) bool {
		return k.connected && k.maxLag > 0 && end-k.sent > limit(k)
	})
}
