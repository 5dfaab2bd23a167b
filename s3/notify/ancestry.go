package notify

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/index"
)

// ancestry follows the index groups that owned a group's keys before it was split off. Notices and queued messages do
// not move with a key, so its messages here must wait for those in its ancestors.
type ancestry struct {
	*Notifier
	group fsm.GroupID

	mu     sync.Mutex // guards the fields below
	loaded bool
	start  fsm.ObjectID // of the group's span, which later splits do not change
	line   []ancestor   // the parent first
}

// ancestor has the last answer of an older group.
type ancestor struct {
	progress
	group fsm.GroupID
	place uint64    // that it was asked about
	stale time.Time // when to ask again about its backlog
}

type progressRequest struct {
	Place uint64       // of a notice
	From  fsm.ObjectID // lower keys are of no interest
}

type progress struct {
	Handled   bool     // the notices up to Place were sent or postponed
	Waiting   []uint64 // the queueIDs of postponed messages, sorted
	Inherited uint64   // the group's own fsm.InheritedNotices
}

var progressQuery = index.NewQuery("notify.progress", func(v *fsm.View, req progressRequest) (progress, error) {
	p := progress{Handled: true, Inherited: fsm.InheritedNotices(v)}
	if cursor, ok := fsm.NotifyCursorOf(v); ok && cursor.Place < req.Place {
		_, left := fsm.NoticesAfter(v, cursor.Place, 1) // after a recovery, the log may end before Place
		p.Handled = len(left) == 0
	}
	for target := range fsm.NotifyBacklogs.From(v, "") {
		for _, m := range fsm.WaitingFor(v, target) {
			if fsm.ObjectID(m.Order) >= req.From {
				p.Waiting = append(p.Waiting, queueID(target, m.Order))
			}
		}
	}
	slices.Sort(p.Waiting)
	p.Waiting = slices.Compact(p.Waiting)
	return p, nil
})

// queueID identifies the messages of an object to a target. A collision only delays a message.
func queueID(target, order string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(target + "\x00" + order)) // never fails
	return h.Sum64()
}

// undelivered has progress.Waiting of several groups.
type undelivered [][]uint64

func (u undelivered) has(target, order string) bool {
	return slices.ContainsFunc(u, func(ids []uint64) bool {
		_, found := slices.BinarySearch(ids, queueID(target, order))
		return found
	})
}

// backlogRest limits the cost of reading a large backlog: an answer is reused for this multiple of its duration.
const backlogRest = 20

// check returns the ancestors' postponed messages, and whether they have handled all notices that can be about this
// group's keys. inherited is the group's fsm.InheritedNotices. Once nothing is left, it asks no group.
func (a *ancestry) check(ctx context.Context, inherited uint64) (earlier undelivered, handled bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.loadLocked(); err != nil {
		return nil, false, err
	}
	handled = true
	for i := range a.line {
		x := &a.line[i]
		if !x.Handled || x.place < inherited || len(x.Waiting) > 0 && time.Now().After(x.stale) {
			if err := a.askLocked(ctx, x, inherited); err != nil {
				return nil, false, fmt.Errorf("earlier notifications in %s: %w", x.group, err)
			}
		}
		if len(x.Waiting) > 0 {
			earlier = append(earlier, x.Waiting)
		}
		handled, inherited = handled && x.Handled, x.Inherited
	}
	return earlier, handled, nil
}

func (a *ancestry) loadLocked() error {
	if a.loaded {
		return nil
	}
	g, err := a.cfg.Router.Group(a.group)
	for a.start, a.line = g.Start, nil; err == nil && g.Parent != ""; g, err = a.cfg.Router.Group(g.Parent) {
		a.line = append(a.line, ancestor{group: g.Parent})
	}
	a.loaded = err == nil
	return err
}

func (a *ancestry) askLocked(ctx context.Context, x *ancestor, place uint64) error {
	g, err := a.cfg.Router.Group(x.group)
	if errors.Is(err, fsm.ErrNotFound) { // it retired when it had nothing left to send
		x.progress, x.place = progress{Handled: true}, place
		return nil
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timing.Send)
	defer cancel()
	began := time.Now()
	p, err := progressQuery.Ask(ctx, g, progressRequest{Place: place, From: a.start})
	if err != nil {
		return err
	}
	rest := min(max(backlogRest*time.Since(began), a.cfg.Timing.Pause), a.cfg.Timing.Most)
	x.progress, x.place, x.stale = p, place, time.Now().Add(rest)
	return nil
}
