package index

import (
	"context"
	"errors"
	"fmt"

	"hive/fsm"
)

// Remote reaches the groups that have no replica on this node. Its reads are strong.
type Remote interface {
	// Read runs fn at most once. key names the object that fn is likely to read, or is "".
	Read(ctx context.Context, g fsm.IndexGroup, key fsm.ObjectID, fn func(*fsm.View) error) error
	// Propose records cmd at most once.
	Propose(ctx context.Context, g fsm.IndexGroup, cmd fsm.Command) error
	// Query calls Answer on a replica.
	Query(ctx context.Context, g fsm.IndexGroup, name string, key fsm.ObjectID, request []byte) ([]byte, error)
}

// Group is an index group, wherever its replicas are. If Router.Do or Router.At has chosen it for a key, its reads fail
// with fsm.ErrMoved unless it owns that key.
type Group struct {
	fsm.IndexGroup
	id     fsm.GroupID
	router *Router
	key    fsm.ObjectID
}

// ID returns the ID of the Raft group.
func (g Group) ID() fsm.GroupID { return g.id }

// Retired reports whether the group has left this node's directory.
func (g Group) Retired() bool {
	_, err := g.router.Group(g.id)
	return errors.Is(err, fsm.ErrNotFound)
}

// Local returns this node's replica, if it has one.
func (g Group) Local() (Replica, bool) { return g.router.Replica(g.id) }

func (g Group) remote() (Remote, error) {
	if g.router.cfg.Remote == nil {
		return nil, fmt.Errorf("group %s has no replica on this node", g.id)
	}
	return g.router.cfg.Remote, nil
}

// Read runs fn on a view with every write that was acknowledged before the call.
func (g Group) Read(ctx context.Context, fn func(*fsm.View) error) error {
	if local, ok := g.Local(); ok {
		if err := local.ReadIndex(ctx); err != nil {
			return err
		}
		return local.View(owning(g.key, fn))
	}
	remote, err := g.remote()
	if err != nil {
		return err
	}
	return remote.Read(ctx, g.IndexGroup, g.key, owning(g.key, fn))
}

// Peek is like Read, but uses a local replica as it is, which may be outdated.
func (g Group) Peek(ctx context.Context, fn func(*fsm.View) error) error {
	if local, ok := g.Local(); ok {
		return local.View(owning(g.key, fn))
	}
	return g.Read(ctx, fn)
}

// owning makes fn fail unless the group owns key. The empty key never leaves its initial group, so it needs no check.
func owning(key fsm.ObjectID, fn func(*fsm.View) error) func(*fsm.View) error {
	return func(v *fsm.View) error {
		if key != "" {
			if err := v.Owns(key); err != nil {
				return err
			}
		}
		return fn(v)
	}
}

// Propose records a command, or returns its refusal.
func (g Group) Propose(ctx context.Context, cmd fsm.Command) error {
	if local, ok := g.Local(); ok {
		return local.Propose(ctx, cmd)
	}
	remote, err := g.remote()
	if err != nil {
		return err
	}
	return remote.Propose(ctx, g.IndexGroup, cmd)
}

var spanQuery = NewQuery("owned-span", func(v *fsm.View, _ struct{}) (fsm.OwnedSpan, error) {
	return v.OwnedSpan(), nil
})

// OwnedSpan returns what the group owns by its own state.
func (g Group) OwnedSpan(ctx context.Context) (fsm.OwnedSpan, error) {
	return spanQuery.Ask(ctx, g, struct{}{})
}
