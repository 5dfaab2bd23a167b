package ebs

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// retryMin and retryMax limit the time between two attempts of a checkpoint.
const (
	retryMin = 200 * time.Millisecond
	retryMax = 10 * time.Second
)

// serve does the volume's background work until ctx ends or the volume fails.
func (v *volume) serve(ctx context.Context) {
	var work sync.WaitGroup
	work.Go(func() { v.readAhead(ctx) })
	work.Go(func() { v.run(ctx) })
	work.Wait()
}

// run writes checkpoints until ctx ends or the volume fails. It starts one at once when the log is long or a snapshot
// waits, and otherwise when the volume is idle.
func (v *volume) run(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() { v.wake() })
	defer stop()
	tick := time.NewTicker(max(v.cfg.IdleAfter/4, time.Millisecond))
	defer tick.Stop()
	for wait := retryMin; ctx.Err() == nil && !v.failed.Load(); {
		select {
		case <-ctx.Done():
			return
		case <-v.dead:
			return
		case <-v.log.Lost():
			v.lost()
			return
		case <-v.kick:
		case <-tick.C:
		}
		if !v.wanted() {
			if v.dirty.Load() >= v.cfg.CheckpointAt && v.pause(ctx, streamPause) { // nothing else tells of the end of a stream
				v.wake()
			}
			continue
		}
		more, err := v.checkpoint(ctx)
		if err == nil {
			wait = retryMin
			if more && v.wanted() {
				v.wake()
			}
			continue
		}
		if ctx.Err() == nil && !v.failed.Load() {
			v.slog.Warn("checkpoint failed; will retry", "cause", err, "after", wait)
		}
		if !v.pause(ctx, wait) {
			return
		}
		wait = min(2*wait, retryMax)
		v.wake()
	}
}

// lost stops serving a volume whose log has a newer owner.
func (v *volume) lost() {
	err := v.log.Err()
	if err == nil {
		err = ErrNotOwner
	}
	v.fail(fmt.Errorf("%w: %w", ErrNotOwner, err))
}

// pause waits for d. It returns false when ctx has ended or the volume has failed.
func (v *volume) pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-v.log.Lost():
		v.lost()
	case <-v.dead:
	case <-ctx.Done():
	}
	return false
}

// wanted reports whether a checkpoint is due.
func (v *volume) wanted() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	dirty := v.dirtyLocked()
	if dirty > 0 && v.waits.any() {
		return true // a checkpoint makes room
	}
	now := v.cfg.Clock()
	if len(v.layers) > 1 || dirty >= v.dueAtLocked(now) || v.plainLocked() {
		return true
	}
	return dirty > 0 && (now.Sub(v.wrote) >= v.cfg.IdleAfter || now.Sub(v.since) >= 10*v.cfg.IdleAfter)
}

// dueAtLocked returns the size of the log at which a checkpoint is due. It waits longer for a stream, which would lose half of its speed
// to it. Most streams end before that.
func (v *volume) dueAtLocked(now time.Time) int64 {
	if v.stream.runs(now) {
		return v.cfg.DirtyMax / 2
	}
	return v.cfg.CheckpointAt
}

// settle writes the whole log into the map and releases the volume. It repeats failed attempts until ctx ends or
// another node owns the volume (ErrNotOwner).
func (v *volume) settle(ctx context.Context) error {
	v.hurry.Store(true)
	for wait := retryMin; ; wait = min(2*wait, retryMax) {
		err := v.settleOnce(ctx)
		if err == nil || errors.Is(err, ErrNotOwner) || v.failed.Load() {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		v.slog.Warn("cannot checkpoint and release volume; will retry", "cause", err, "after", wait)
		if !v.pause(ctx, wait) {
			return v.failure()
		}
	}
}

func (v *volume) settleOnce(ctx context.Context) error {
	for {
		more, err := v.checkpoint(ctx)
		if err != nil {
			return err
		}
		if !more {
			return v.release(ctx)
		}
	}
}
