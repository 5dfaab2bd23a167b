// Package index routes keys to the Raft groups of the object index, and splits and merges these groups. See DESIGN.md.
package index

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"hive/fsm"
)

// State is this node's part of a Raft group.
type State interface {
	fsm.Source
	// ReadIndex returns when View sees every write that was acknowledged before the call.
	ReadIndex(ctx context.Context) error
	Propose(ctx context.Context, cmd fsm.Command) error
}

// Config configures a Router.
type Config struct {
	Control   State
	Keyspaces int    // the number of initial groups
	Remote    Remote // nil if every group has a local replica
}

// Router gives access to all index groups.
type Router struct {
	cfg   Config
	kept  fsm.Kept[*directory]
	local replicas
}

// New returns a Router without local replicas.
func New(cfg Config) *Router {
	cfg.Keyspaces = max(cfg.Keyspaces, 1)
	return &Router{cfg: cfg, local: replicas{byID: map[fsm.GroupID]*attachment{}, changed: make(chan struct{})}}
}

// directory is the index directory, arranged for lookups.
type directory struct {
	groups []Group    // by number
	routes [][]*route // of each keyspace, by the start of their spans
}

// route leads to the owner of a span.
type route struct {
	group   *Group
	filling *Group                       // the group to which the upper keys are moving, or nil
	adopted atomic.Pointer[fsm.ObjectID] // filling is known to own the keys from here on
}

var directoryTables = []fsm.AnyTable{fsm.IndexGroups}

func (r *Router) directory() (*directory, error) {
	return r.kept.Get(r.cfg.Control, r.readDirectory, directoryTables...)
}

func (r *Router) readDirectory(v *fsm.View) (*directory, error) {
	d := &directory{routes: make([][]*route, r.cfg.Keyspaces)}
	for _, g := range fsm.IndexDirectoryOf(v, r.cfg.Keyspaces) {
		if g.Parent != "" && fsm.RetiredGroups.Has(v, g.Parent) {
			g.Parent = "" // it left no notices for its children to wait for
		}
		if g.Founder == "" || g.Source == "" { // otherwise it has neither records nor, perhaps, a leader
			d.groups = append(d.groups, Group{IndexGroup: g, id: g.ID(), router: r})
		}
	}
	byID := map[fsm.GroupID]*route{}
	for i := range d.groups {
		g := &d.groups[i]
		if source := byID[g.Source]; source != nil {
			source.filling = g
			continue
		}
		byID[g.id] = &route{group: g}
		d.routes[g.Keyspace] = append(d.routes[g.Keyspace], byID[g.id])
	}
	for _, routes := range d.routes {
		slices.SortFunc(routes, func(a, b *route) int { return cmp.Compare(a.group.Start, b.group.Start) })
	}
	return d, nil
}

// Changed returns a channel that is closed at the next change of the directory.
func (r *Router) Changed() <-chan struct{} { return r.cfg.Control.Changed(directoryTables...) }

// Keyspaces returns the number of keyspaces. The initial group of each has its number.
func (r *Router) Keyspaces() int { return r.cfg.Keyspaces }

// Keyspace returns the keyspace of an object. It depends on the FNV-1a hash (64 bit) of the id and must never change.
func (r *Router) Keyspace(id fsm.ObjectID) int { return KeyspaceOf(id, r.cfg.Keyspaces) }

// KeyspaceOf is Router.Keyspace for a number of keyspaces.
func KeyspaceOf(id fsm.ObjectID, keyspaces int) int {
	if keyspaces == 1 {
		return 0
	}
	h := fnv.New64a()
	h.Write([]byte(id))
	return int(h.Sum64() % uint64(keyspaces))
}

// Group returns a group of this node's directory, or fsm.ErrNotFound.
func (r *Router) Group(id fsm.GroupID) (Group, error) {
	d, err := r.directory()
	if err != nil {
		return Group{}, err
	}
	for i := range d.groups {
		if d.groups[i].id == id {
			return d.groups[i], nil
		}
	}
	return Group{}, fsm.Refuse(fsm.ErrNotFound, "index-group", string(id))
}

// Groups returns the groups that can have keys of a span, by number. This node's directory may lack the newest ones.
func (r *Router) Groups(span fsm.Span) ([]Group, error) {
	d, err := r.directory()
	if err != nil {
		return nil, err
	}
	var out []Group
	for i := range d.groups {
		if d.groups[i].Overlaps(span) {
			out = append(out, d.groups[i])
		}
	}
	return out, nil
}

// Do calls fn with the group of an object. While fn returns fsm.ErrMoved, it finds the group again and repeats the
// call.
func (r *Router) Do(ctx context.Context, id fsm.ObjectID, fn func(Group) error) error {
	return r.At(ctx, r.Keyspace(id), id, fn)
}

// At is like Do for any position in a keyspace.
func (r *Router) At(ctx context.Context, keyspace int, id fsm.ObjectID, fn func(Group) error) error {
	return whileMoving(ctx, func(again bool) error {
		g, err := r.find(ctx, keyspace, id, again)
		if err != nil {
			return err
		}
		g.key = id
		return fn(g)
	})
}

// find returns the likely owner of a key. With refresh, it asks how far a running split has come.
func (r *Router) find(ctx context.Context, keyspace int, id fsm.ObjectID, refresh bool) (Group, error) {
	d, err := r.directory()
	if err != nil {
		return Group{}, err
	}
	routes := d.routes[keyspace]
	to := routes[sort.Search(len(routes), func(i int) bool { return routes[i].group.Start > id })-1]
	if to.filling == nil || !to.filling.Contains(id) {
		return *to.group, nil
	}
	if refresh {
		owned, err := to.filling.OwnedSpan(ctx)
		if err != nil {
			return Group{}, err
		}
		if !owned.Empty && owned.Start != "" { // before BeginSpan, a new group would accept any key
			to.adopted.Store(&owned.Start)
		}
	}
	if from := to.adopted.Load(); from != nil && id >= *from {
		return *to.filling, nil
	}
	return *to.group, nil
}

const (
	// moveTimeout is how long a request waits for a key in transit. It covers an election in both groups.
	moveTimeout    = 10 * time.Second
	maxMoveBackoff = 100 * time.Millisecond
)

// whileMoving repeats try while it returns fsm.ErrMoved, for up to moveTimeout.
func whileMoving(ctx context.Context, try func(again bool) error) error {
	err := try(false)
	if !errors.Is(err, fsm.ErrMoved) {
		return err
	}
	for wait, since := 2*time.Millisecond, time.Now(); ; wait = min(2*wait, maxMoveBackoff) {
		if err = try(true); !errors.Is(err, fsm.ErrMoved) || time.Since(since) > moveTimeout {
			return err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}
