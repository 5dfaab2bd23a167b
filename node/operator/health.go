package operator

import (
	"context"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
)

// statusPatience is the time limit for an answer by a part of this node or by another node.
const statusPatience = time.Second

// question reads the state, which may hang with its disk. It runs one read at a time. Further callers wait for the
// same read, and learn since when it has hung.
type question struct {
	mu     sync.Mutex // guards the fields below
	done   chan struct{}
	began  time.Time
	answer knownState
}

// ask returns false and the time at which the read began if the read does not end within statusPatience.
func (q *question) ask(put func() knownState) (answer knownState, since time.Time, ok bool) {
	q.mu.Lock()
	if q.done == nil {
		q.done, q.began = make(chan struct{}), time.Now()
		// Unsupervised: it only reads the state, and its callers share the result.
		go func() {
			answer := put()
			q.mu.Lock()
			defer q.mu.Unlock()
			q.answer = answer
			close(q.done)
			q.done = nil
		}()
	}
	done, began := q.done, q.began
	q.mu.Unlock()
	select {
	case <-done:
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.answer, began, true
	case <-time.After(statusPatience):
		return answer, began, false
	}
}

// nodesHealth returns the health of this node and of every other live member.
func (o *Operator) nodesHealth(ctx context.Context, self fsm.NodeID, members []admin.Member) []admin.NodeHealth {
	ask := []fsm.NodeID{self}
	for _, m := range members {
		if m.Node != self && o.cfg.Nodes.Alive(m.Node) {
			ask = append(ask, m.Node)
		}
	}
	return o.healthOf(ctx, ask)
}

func (o *Operator) liveMembers(v *fsm.View) (nodes []fsm.NodeID) {
	for id := range fsm.Members.Scan(v, "") {
		if o.cfg.Nodes.Alive(id) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

func (o *Operator) healthOf(ctx context.Context, nodes []fsm.NodeID) []admin.NodeHealth {
	ctx, cancel := context.WithTimeout(ctx, 2*statusPatience) // twice, because each node waits for its own disk first
	defer cancel()
	out := make([]admin.NodeHealth, len(nodes))
	var work supervise.WaitGroup
	for i, node := range nodes {
		work.Go(func() { out[i] = o.cfg.Nodes.Health(ctx, node) })
	}
	work.Wait()
	return out
}

// debts remembers since when the number of owed shards has not fallen.
type debts struct {
	mu    sync.Mutex // guards the fields below
	least int
	since time.Time
}

// saw records the number and returns since when it has not fallen. The time is zero while no shards are owed.
func (d *debts) saw(owed int, now time.Time) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case owed == 0:
		d.since = time.Time{}
	case d.since.IsZero() || owed < d.least:
		d.least, d.since = owed, now
	}
	return d.since
}
