package events

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/service/events/pattern"
)

// Tail selects events from this node's state.
type Tail struct {
	// From is the log index in each Raft group to start from. With Now, only new events are selected.
	From uint64
	Now  bool
	// Group selects a single Raft group; "" is all.
	Group fsm.GroupID
	// Filter selects events; nil is all.
	Filter *pattern.Pattern
	// Once ends after the existing events instead of waiting for new ones.
	Once bool
}

// ErrNoGroup means that the cluster has no such Raft group.
var ErrNoGroup = errors.New("the cluster has no such Raft group")

// Follow passes the selected events of this node's state to yield, each as one line of JSON, until ctx ends or yield
// fails. Events of one Raft group are in the order of its log, and events of different groups are ordered by time as
// far as possible. Follow does not need NATS.
func (b *Bridge) Follow(ctx context.Context, want Tail, yield func(line []byte) error) error {
	readers, err := b.readers(want)
	if err != nil {
		return err
	}
	return b.follow(ctx, readers, want, yield)
}

// readers returns the readers for a tail. They also see everything that is committed after this call.
func (b *Bridge) readers(want Tail) ([]*reader, error) {
	var out []*reader
	for _, g := range b.cfg.Groups {
		if want.Group != "" && g.ID != want.Group {
			continue
		}
		r := &reader{group: g, at: max(want.From, 1) - 1}
		if want.Now {
			p, err := g.read(math.MaxUint64)
			if err != nil {
				return nil, err
			}
			r.at = p.applied
		}
		out = append(out, r)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("%s: %w", want.Group, ErrNoGroup)
	}
	return out, nil
}

func (b *Bridge) follow(ctx context.Context, readers []*reader, want Tail, yield func([]byte) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var work supervise.WaitGroup
	defer work.Wait()
	defer cancel()
	wake := make(chan struct{}, 1)
	if !want.Once {
		var groups []Group
		for _, r := range readers {
			groups = append(groups, r.group)
		}
		work.Go(func() { wakes(ctx, groups, wake) })
	}
	for {
		if err := b.replay(ctx, readers, want.Filter, yield); err != nil {
			return err
		}
		if want.Once {
			return nil
		}
		select {
		case <-wake:
		case <-ctx.Done():
			return nil
		}
	}
}

// reader is the position of a tail in one Raft group.
type reader struct {
	group Group
	at    uint64 // log index of the last notice that was read
	next  []fsm.Noticed
}

// fill reads the next page when the last one is used up.
func (r *reader) fill() error {
	if len(r.next) > 0 {
		return nil
	}
	p, err := r.group.read(r.at)
	if err != nil || len(p.notices) == 0 {
		return err
	}
	r.next, r.at = p.notices, p.notices[len(p.notices)-1].Index
	return nil
}

// replay yields the existing events, merged by time.
func (b *Bridge) replay(ctx context.Context, readers []*reader, filter *pattern.Pattern, yield func([]byte) error) error {
	for ctx.Err() == nil {
		var filled []*reader
		for _, r := range readers {
			if err := r.fill(); err != nil {
				return err
			}
			if len(r.next) > 0 {
				filled = append(filled, r)
			}
		}
		if len(filled) == 0 {
			return nil
		}
		r := slices.MinFunc(filled, func(a, b *reader) int { return cmp.Compare(a.next[0].Time, b.next[0].Time) })
		e := b.cfg.Realm.Event(r.group.ID, r.next[0])
		r.next = r.next[1:]
		line, err := e.JSON()
		if err != nil {
			return err
		}
		if filter != nil && !filter.Match(e.Subject(), line) {
			continue
		}
		if err := yield(line); err != nil {
			return err
		}
	}
	return nil
}

// ServeTail serves GET ?from=INDEX&group=GROUP&filter=PATTERN&once=true. The response is a stream of events, one JSON
// object per line. Without from it contains only new events.
func (b *Bridge) ServeTail(w http.ResponseWriter, r *http.Request) {
	want, err := tailOf(r)
	var readers []*reader
	if err == nil {
		readers, err = b.readers(want) // before the response begins, so that it includes everything from then on
	}
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.WriteHeader(http.StatusOK)
	out := http.NewResponseController(w)
	if err := out.Flush(); err != nil {
		return // the client is gone
	}
	err = b.follow(r.Context(), readers, want, func(line []byte) error {
		if _, err := w.Write(append(line, '\n')); err != nil {
			return err
		}
		return out.Flush()
	})
	if err != nil {
		b.cfg.Log.Debug("events tail ended", "err", err)
	}
}

func tailOf(r *http.Request) (Tail, error) {
	q := r.URL.Query()
	want := Tail{Now: true, Group: fsm.GroupID(q.Get("group")), Once: q.Get("once") == "true"}
	var err error
	if text := q.Get("from"); text != "" {
		want.Now = false
		if want.From, err = strconv.ParseUint(text, 10, 64); err != nil {
			return want, fmt.Errorf("from=%q: expected an index", text)
		}
	}
	if text := q.Get("filter"); text != "" {
		want.Filter, err = pattern.Parse(text)
	}
	return want, err
}

func refuse(w http.ResponseWriter, status int, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(map[string]string{"error": err.Error()}); err != nil {
		return // the client is gone
	}
}
