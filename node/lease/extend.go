package lease

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
)

const (
	// RenewEvery is how often the daemon renews the node's lease.
	RenewEvery = fsm.LeaseTime / 4
	// ExtendEvery is the pause between two calls of Extend.
	ExtendEvery = time.Second

	overdue = RenewEvery + time.Second
	askTime = 3 * time.Second
)

// Extend asks the witnesses for the leases of single guests if the renewal of the node's lease is overdue. It returns
// the current leases, also with ErrReplaced.
func (h *Holder) Extend(ctx context.Context) (State, error) {
	began := Now() // a grant counts from before it was requested
	s, err := h.read()
	if errors.Is(err, fs.ErrNotExist) || err == nil && s.Daemon != h.Daemon {
		return s, ErrReplaced
	}
	if err != nil || began-s.Renewed < overdue || len(s.Guests) == 0 {
		return s, err
	}
	answers, removed := h.askAll(ctx, s.Peers)
	err = h.locked(ctx, func() error {
		renewed := s.Renewed
		if s, err = h.read(); err != nil || s.Renewed != renewed { // the terms may have changed
			return err
		}
		if removed {
			s.Until = 0
		}
		for id, g := range s.Guests {
			if removed {
				g.Until = 0
			} else if h.granted(id, g.Witnesses, answers) {
				g.Until = max(g.Until, began+s.Term)
			}
			s.Guests[id] = g
		}
		return h.apply(s)
	})
	return s, err
}

// answers has the instances that each reachable peer grants.
type answers map[fsm.NodeID][]fsm.InstanceID

// askAll asks every peer, not only the witnesses: so the leader learns that this host is alive.
func (h *Holder) askAll(ctx context.Context, peers map[fsm.NodeID]string) (all answers, removed bool) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	all = answers{}
	var mu sync.Mutex
	var work supervise.WaitGroup
	for peer, addr := range peers {
		work.Go(func() {
			granted, err := h.Ask(ctx, peer, addr)
			mu.Lock()
			defer mu.Unlock()
			if removed = removed || errors.Is(err, ErrRemoved); err == nil {
				all[peer] = append(granted, Gateways)
			}
		})
	}
	work.Wait()
	return all, removed
}

// granted reports whether a majority of the witnesses grants a lease. This node always votes for its own guests.
func (h *Holder) granted(id fsm.InstanceID, witnesses []fsm.NodeID, all answers) bool {
	votes := 0
	for _, w := range witnesses {
		if w == h.Node || slices.Contains(all[w], id) {
			votes++
		}
	}
	return votes > len(witnesses)/2 && (id != Gateways || h.InDaemon)
}
