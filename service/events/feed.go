package events

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/supervise"
	"hive/internal/tick"
)

const (
	// pageSize is how many notices are read at once.
	pageSize = 256
	// gather is the shortest time between two signals about one Raft group. Every page costs a question to all servers,
	// so changes that follow each other closely are sent together. The first one after a pause is sent at once.
	gather = 100 * time.Millisecond
	// onlyHead is the log index after which a page has no notices.
	onlyHead = math.MaxUint64
	// readTimeout limits a read of a group without a local replica.
	readTimeout = 5 * time.Second
)

// page is the next notices of a Raft group.
type page struct {
	Notices        []fsm.Noticed
	Oldest, Newest uint64 // log indexes of the notices that are kept
	Inherited      uint64 // see fsm.InheritedNotices
}

// readPage returns the notices after an index: pageSize of them, and more if needed to complete the last entry.
func readPage(v *fsm.View, after uint64) (page, error) {
	return page{fsm.Notices(v, after, pageSize), fsm.OldestNotice(v), fsm.NewestNotice(v), fsm.InheritedNotices(v)}, nil
}

var pageQuery = index.NewQuery("events.page", readPage)

// feed reads the notices of the cluster's Raft groups, with or without a local replica.
type feed struct {
	cfg  *Config
	only fsm.GroupID   // "" for all groups
	wake chan struct{} // while run runs, receives when there may be new notices

	mu    sync.Mutex // guards heads
	heads map[fsm.GroupID]head
}

// head is the result of the last read of a remote group.
type head struct {
	newest uint64
	failed bool
}

func (b *Bridge) newFeed(only fsm.GroupID) *feed {
	return &feed{cfg: &b.cfg, only: only, wake: make(chan struct{}, 1), heads: map[fsm.GroupID]head{}}
}

// groups returns the feed's groups by this node's directory, the control group first.
func (f *feed) groups() ([]fsm.GroupID, error) {
	all, err := f.cfg.Router.Groups(fsm.Span{})
	ids := []fsm.GroupID{fsm.ControlGroup}
	for _, g := range all {
		ids = append(ids, g.ID())
	}
	return slices.DeleteFunc(ids, func(id fsm.GroupID) bool { return f.only != "" && id != f.only }), err
}

func (f *feed) local(id fsm.GroupID) (fsm.Source, bool) {
	if id == fsm.ControlGroup {
		return f.cfg.Control, true
	}
	return f.cfg.Router.Replica(id)
}

// read returns the page after a log index.
func (f *feed) read(ctx context.Context, id fsm.GroupID, after uint64) (p page, err error) {
	if state, ok := f.local(id); ok {
		err = state.View(func(v *fsm.View) (err error) { p, err = readPage(v, after); return err })
		if _, still := f.local(id); err == nil || still {
			return p, err
		}
	}
	return f.ask(ctx, id, after)
}

// ask is like read, but never returns an outdated page. It keeps the head of the group.
func (f *feed) ask(ctx context.Context, id fsm.GroupID, after uint64) (p page, err error) {
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	g, err := f.cfg.Router.Group(id)
	if err == nil {
		p, err = pageQuery.Ask(limited, g, after)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	last := f.heads[id]
	f.heads[id] = head{newest: max(last.newest, p.Newest), failed: err != nil}
	if err == nil {
		if last.failed || last.newest < p.Newest && after == onlyHead {
			f.signal()
		}
		return p, nil
	}
	if !last.failed && ctx.Err() == nil {
		f.cfg.Log.Warn("events are delayed: cannot read an index group", "group", id, "err", err)
	}
	return page{}, fmt.Errorf("%s: %w: %w", id, errUnreachable, err)
}

var errUnreachable = errors.New("the index group is unavailable")

func (f *feed) head(id fsm.GroupID) head {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.heads[id]
}

// next is read for a running feed. A remote group has an empty page unless its watcher has seen news, so that one
// which is idle or unavailable does not delay the others.
func (f *feed) next(ctx context.Context, id fsm.GroupID, after uint64) (page, error) {
	_, local := f.local(id)
	if h := f.head(id); !local && (h.failed || h.newest <= after) {
		return page{}, nil
	}
	p, err := f.read(ctx, id, after)
	if errors.Is(err, errUnreachable) {
		return page{}, nil // the watcher signals when it is back
	}
	return p, err
}

// run watches the groups, including new ones, until ctx ends.
func (f *feed) run(ctx context.Context) {
	work, ctx := supervise.Scope(ctx)
	defer work.Stop()
	watched := map[fsm.GroupID]context.CancelFunc{}
	for ctx.Err() == nil {
		var retry <-chan time.Time
		changed := f.cfg.Router.Changed()
		ids, err := f.groups()
		if err != nil { // the feed's reader gets the same error
			retry = time.After(f.cfg.Timing.Retry)
		}
		for _, id := range ids {
			if watched[id] == nil {
				ctx, stop := context.WithCancel(ctx)
				watched[id] = stop
				work.Go(func() { f.watch(ctx, id) })
			}
		}
		for id, stop := range watched {
			if err == nil && !slices.Contains(ids, id) { // it has retired
				stop()
				delete(watched, id)
			}
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// watch signals when a group has new notices or is available again, until ctx ends. It polls a remote group: every
// gather while that changes, and otherwise every Timing.Look.
func (f *feed) watch(ctx context.Context, id fsm.GroupID) {
	var seen uint64
	for ctx.Err() == nil {
		rest, read := time.After(gather), f.read
		if f.head(id).failed {
			read = f.ask
		}
		var changed <-chan struct{}
		state, local := f.local(id)
		if local {
			changed = state.Changed(fsm.NoticeTable)
		}
		p, err := read(ctx, id, onlyHead)
		news := err == nil && p.Newest != seen
		if news {
			seen = p.Newest
			f.signal()
		}
		if local || !news {
			select {
			case <-changed:
			case <-tick.After(f.cfg.Timing.Look): // a local replica may have been detached
			case <-ctx.Done():
			}
		}
		if news {
			select {
			case <-rest:
			case <-ctx.Done():
			}
		}
	}
}

func (f *feed) signal() {
	select {
	case f.wake <- struct{}{}:
	default: // the last signal has not been received yet: one is enough
	}
}
