package shutdown

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hive/fsm"
	"hive/internal/bubble"
)

// host is a simulated node. Its guest takes 20 seconds to migrate, and a minute to shut down.
type host struct {
	*Coordinator
	id           fsm.NodeID
	all          map[fsm.NodeID]*host
	movable      bool
	guest, ended atomic.Bool
	silent       atomic.Bool
	story        []string
	began        time.Time
}

func (h *host) note(what string) {
	h.story = append(h.story, fmt.Sprint(what, " at ", time.Since(h.began).Round(10*time.Second)))
}

func (h *host) Others() []fsm.NodeID {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.all)), func(id fsm.NodeID) bool { return id == h.id })
}

func (h *host) Alive(id fsm.NodeID) bool { return !h.all[id].ended.Load() }

func (h *host) State(_ context.Context, id fsm.NodeID) (State, error) {
	if h.all[id].silent.Load() {
		return State{}, context.DeadlineExceeded
	}
	return h.all[id].Coordinator.State(), nil
}

func (h *host) ShutDown(_ context.Context, id fsm.NodeID) error { h.all[id].Begin(true); return nil }

func (h *host) Running() bool { return h.guest.Load() }

func (h *host) Cordon() {}

func (h *host) Migrate(ctx context.Context) error {
	if !h.movable {
		return nil
	}
	return h.end(ctx, "migrated", 20*time.Second)
}

func (h *host) Halt(ctx context.Context) error { return h.end(ctx, "halted", time.Minute) }

func (h *host) end(ctx context.Context, how string, takes time.Duration) error {
	if !h.guest.Load() {
		return nil
	}
	select {
	case <-time.After(takes):
		h.guest.Store(false)
		h.note(how)
	case <-ctx.Done():
	}
	return ctx.Err()
}

func TestNodesServeUntilTheGuestsAreDown(t *testing.T) {
	const together = "[ended at 1m0s] [ended at 1m0s] [halted at 1m0s ended at 1m0s]"
	// Only c has a guest.
	for name, c := range map[string]struct {
		do   func(ctx context.Context, a, b, c *host) error
		want string
	}{
		"an idle host": {func(_ context.Context, a, _, _ *host) error {
			a.Begin(false)
			return nil
		}, "[ended at 0s] [] []"},
		"a movable guest": {func(_ context.Context, _, _, c *host) error {
			c.movable = true
			c.Begin(false)
			return nil
		}, "[] [] [migrated at 20s ended at 20s]"},
		"all at once": {func(_ context.Context, a, b, c *host) error {
			c.movable = true
			c.Begin(false)
			synctest.Wait() // its migration has begun
			a.Begin(false)
			b.Begin(false)
			time.Sleep(10 * time.Second)
			c.silent.Store(true)
			return nil
		}, together},
		"one after another": {func(_ context.Context, a, b, c *host) error {
			for _, h := range []*host{a, b, c} {
				h.Begin(false)
				time.Sleep(10 * time.Second)
			}
			return nil
		}, "[ended at 0s] [ended at 1m20s] [halted at 1m20s ended at 1m20s]"},
		"the guest's host stays": {func(_ context.Context, a, b, _ *host) error {
			a.ended.Store(true)
			b.Begin(false)
			return nil
		}, "[] [ended at 30s] []"},
		"the command": {func(ctx context.Context, a, _, c *host) error {
			c.movable = true
			_, err := a.BeginAll(ctx)
			return err
		}, together},
		"the command with a silent node": {func(ctx context.Context, a, _, c *host) error {
			c.silent.Store(true)
			if _, err := a.BeginAll(ctx); err == nil {
				return errors.New("it was accepted")
			}
			return nil
		}, "[] [] []"},
	} {
		bubble.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			all := map[fsm.NodeID]*host{}
			var running sync.WaitGroup
			for _, id := range []fsm.NodeID{"a", "b", "c"} {
				h := &host{id: id, all: all, began: time.Now()}
				stop := func() { h.note("ended"); h.ended.Store(true) }
				h.Coordinator, all[id] = New(Config{Peers: h, Guests: h, Stop: stop, Log: slog.New(slog.DiscardHandler)}), h
				running.Go(func() {
					if err := h.Run(ctx); err != nil {
						t.Error(err)
					}
				})
			}
			all["c"].guest.Store(true)
			err := c.do(ctx, all["a"], all["b"], all["c"])
			running.Wait()
			if got := fmt.Sprint(all["a"].story, all["b"].story, all["c"].story); err != nil || got != c.want {
				t.Errorf("%s: %v\n got %s\nwant %s", name, err, got, c.want)
			}
		})
	}
}
