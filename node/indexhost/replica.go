package indexhost

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/raftnode"
)

// Intervals for what signals no changes: Raft configurations and the progress of other nodes.
const (
	busyInterval = 100 * time.Millisecond
	idleInterval = 2 * time.Second
)

// replica takes one open replica through its life.
type replica struct {
	host  *Host
	id    fsm.GroupID
	group Group
	raft  *raftnode.Group

	serving atomic.Bool // it is attached, or still has requests from that time
	closing atomic.Bool

	// Only reconcile uses these.
	attached *attachment
	caughtUp bool
	next     time.Duration
}

// run returns when ctx ends, Raft fails, or this node has left the group.
func (r *replica) run(ctx context.Context) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	err := supervise.All(running, r.group.Run, (&leader{replica: r}).run, func(ctx context.Context) error {
		return r.host.follow(ctx, reconcile.Loop{
			Name: "index-replicas", Next: func() time.Duration { return r.next },
			Reconcile: func(ctx context.Context) error { return r.reconcile(ctx, stop) },
		})
	})
	if r.closing.Load() {
		r.retire(ctx)
	}
	return err
}

// reconcile bootstraps, attaches or detaches the replica. It calls stop once the group has removed this node.
func (r *replica) reconcile(ctx context.Context, stop func()) error {
	r.next = time.Hour // a change of the directory starts the next pass
	d, err := r.host.directory()
	g, known := d.groups[r.id]
	if slices.Contains(d.retired, r.id) {
		r.leaveRetired(ctx, stop)
		return nil
	}
	if err != nil || !known {
		return err
	}
	self := r.host.cfg.Node
	switch {
	case !d.placed:
		r.attach()
	case g.Founder != "" && d.assigns(g, self):
		return r.bootstrap(ctx)
	case d.assigns(g, self) || len(g.Nodes) == 0:
		r.serve(ctx)
	case r.raft.IsLeader() || lists(g, self) && r.votes(ctx):
		r.serve(ctx) // its successor may not be able to yet
		r.next = busyInterval
	default:
		r.detach(ctx)
		r.next = idleInterval
		if lists(g, self) {
			return nil
		}
		removed, err := r.removed(ctx)
		if removed {
			r.closing.Store(true)
			stop()
		}
		return err
	}
	return nil
}

// leaveRetired stops the replica of a retired group. It first lets nodes with an older directory learn from the group that
// their keys have moved.
func (r *replica) leaveRetired(ctx context.Context, stop func()) {
	if pause(ctx, 2*idleInterval) {
		r.detach(ctx)
		r.closing.Store(true)
		stop()
	}
}

// bootstrap writes the first configuration of a new group, unless the replica has a log or a term. All its nodes
// write the same one, so any majority of them can elect the first leader.
func (r *replica) bootstrap(ctx context.Context) error {
	if conf, err := r.raft.Configuration(ctx); err != nil || len(conf.Servers) > 0 {
		return err
	}
	d, err := r.host.currentDirectory(ctx)
	if g := d.groups[r.id]; err == nil && g.Founder != "" {
		return r.raft.BootstrapWith(ctx, g.Nodes)
	}
	return err
}

func (r *replica) votes(ctx context.Context) bool {
	conf, err := r.raft.Configuration(ctx)
	return err == nil && slices.Contains(conf.Servers, raftnode.Server{Node: r.host.cfg.Node, Suffrage: raftnode.Voter})
}

// serve attaches the replica once a strong read has succeeded. That takes a leader that has sent it the whole log.
func (r *replica) serve(ctx context.Context) {
	if !r.caughtUp {
		attempt, cancel := context.WithTimeout(ctx, idleInterval)
		defer cancel()
		r.caughtUp = r.raft.ReadIndex(attempt) == nil
	}
	if r.caughtUp {
		r.attach()
		return
	}
	r.detach(ctx)
	r.next = busyInterval
}

func (r *replica) attach() {
	if r.attached == nil {
		r.serving.Store(true)
		r.attached = attach(r.host.cfg.Router, r.group)
		r.host.signal()
	}
}

func (r *replica) detach(ctx context.Context) {
	if r.attached != nil {
		r.attached.drain(ctx)
		r.attached, r.caughtUp = nil, false
		r.serving.Store(false)
	}
}

// removed reports whether both the directory and the group's committed configuration omit this node.
func (r *replica) removed(ctx context.Context) (bool, error) {
	d, err := r.host.currentDirectory(ctx)
	g, self := d.groups[r.id], r.host.cfg.Node
	if err == nil && slices.Contains(d.retired, r.id) {
		return true, nil
	}
	if err != nil || lists(g, self) {
		return false, err
	}
	servers, err := r.host.committedServers(ctx, g)
	return err == nil && !hasServer(servers, self), err
}

// retire deletes the stopped replica. The group may have added it again before it stopped, so it asks once more.
func (r *replica) retire(ctx context.Context) {
	defer r.host.forget(r.id)
	removed, err := r.removed(ctx)
	for err != nil && pause(ctx, idleInterval) {
		removed, err = r.removed(ctx)
	}
	if removed {
		err = r.raft.Delete()
	}
	if err = errors.Join(err, r.raft.Close()); err != nil {
		r.host.cfg.Log.Warn("cannot delete an index replica before the next start", "group", r.id, "err", err)
	} else if removed {
		r.host.cfg.Log.Info("deleted an index replica", "group", r.id)
	}
}

// pause reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
