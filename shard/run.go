package shard

import (
	"context"
	"errors"
	"sync"
	"time"

	"hive/internal/tick"
)

// Intervals of the background work.
const (
	tendEvery    = time.Second      // delivery of hints, collection of garbage, compaction
	tendAgain    = 5 * time.Second  // the same work after an error
	orphansEvery = 6 * time.Hour    // collection of orphans
	retryRepair  = 30 * time.Second // a full repair that could not mend some shards
)

// Run does the background work of a store until ctx ends. It probes nodes that did not answer, delivers hints, collects
// garbage, mends, scrubs and compacts.
func (s *Store) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { s.health.run(ctx, s.cfg.Peers.Ping) })
	wg.Go(func() { s.tend(ctx) })
	wg.Go(func() { s.keepReminding(ctx) })
	wg.Go(func() { s.watchDisks(ctx) })
	wg.Go(func() { s.mendOnDemand(ctx) })
	wg.Go(func() { s.repairWhenWounded(ctx) })
	wg.Go(func() { s.watchLost(ctx) })
	wg.Go(func() { s.onSchedule(ctx) })
	wg.Go(func() { s.keepSchedule(ctx) })
	<-ctx.Done()
	return s.local.wait(context.WithoutCancel(ctx), func() error { wg.Wait(); return nil })
}

// complain logs an error of the background work, which will be tried again.
func (s *Store) complain(what string, err error) {
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, ErrNoTable) {
		s.log.Warn(what+" failed; will retry", "cause", err)
	}
}

// tend does the work that is due every second.
func (s *Store) tend(ctx context.Context) {
	partly := map[ID]struct{}{}
	for next := tick.After(tendEvery); ; {
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
		next = tick.After(tendEvery)
		for what, err := range map[string]error{
			"hand-over":          s.handOver(ctx),
			"garbage collection": s.collect(ctx, partly),
			"compaction":         s.compactAll(ctx),
		} {
			if err != nil {
				s.complain(what, err)
				next = time.After(tendAgain)
			}
		}
	}
}

// watchDisks looks at the disks every second. Nothing that may hang with one of them delays it.
func (s *Store) watchDisks(ctx context.Context) {
	for {
		select {
		case <-tick.After(tendEvery):
			s.judge(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// compactAll compacts every segment that is worth it.
func (s *Store) compactAll(ctx context.Context) error {
	var errs []error
	for _, d := range s.local.served() {
		if d.refuses() == nil && !d.isLeaving() { // Health reports the error
			errs = append(errs, d.tidy(ctx))
		}
	}
	return errors.Join(errs...)
}

// tidy compacts the disk's segments. If the disk hangs meanwhile, tidy returns, and does nothing until that compaction has ended.
func (d *drive) tidy(ctx context.Context) error {
	if !d.compacts.CompareAndSwap(false, true) {
		return nil
	}
	return d.watch.Wait(ctx, true, func() error {
		defer d.compacts.Store(false)
		return d.compactAll(ctx)
	})
}

func (d *disk) compactAll(ctx context.Context) error {
	for {
		n, ok := d.compactable(d.wounded().cause == "")
		if !ok {
			return nil
		}
		if err := d.compact(ctx, n); err != nil {
			return err
		}
	}
}

func (s *Store) mendOnDemand(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.repair.wake:
			s.mendQueued(ctx)
		}
	}
}

// repairWhenWounded runs a full repair when the store was found damaged, empty or outdated.
func (s *Store) repairWhenWounded(ctx context.Context) {
	for {
		wait := tendEvery
		for s.local.wounded() != "" && s.pauseRepair(ctx, wait) {
			if _, err := s.tables.get(); err == nil {
				s.complain("repair", errors.Join(s.rescue(ctx), s.Repair(ctx)))
				wait = retryRepair
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-s.repair.due:
		}
	}
}

// pauseRepair waits before the next attempt of a full repair. It waits no longer than tendEvery when a new reason for one comes up, because
// that may be why the last one has failed. It returns false when ctx has ended.
func (s *Store) pauseRepair(ctx context.Context, wait time.Duration) bool {
	select {
	case <-time.After(wait):
		return ctx.Err() == nil
	case <-s.repair.due:
		return pause(ctx, tendEvery)
	case <-ctx.Done():
		return false
	}
}
