package vm

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/fsm"
)

const (
	// closeTime limits each step after a halted guest's exit. They need other nodes, which may be gone.
	closeTime = 10 * time.Second
	haltStep  = 3 * closeTime // limits anything else that waits for them
	haltPoll  = 100 * time.Millisecond
)

// Halt shuts all guests down for a shutdown of the host, and starts no more. A guest that takes longer than limit loses
// its power. Halt needs no quorum and changes no instance's state, so the next daemon starts the guests again.
func (a *Agent) Halt(ctx context.Context, limit time.Duration) error {
	a.haltLimit.Store(int64(limit))
	a.beginHalt()
	life := a.lifetime()
	if life == nil {
		if AnyRunning(a.cfg.Dir) {
			return errors.New("the guests have no disks, because the daemon has had no quorum since its start")
		}
		return nil
	}
	a.sweep(life)
	a.wakeAll(life, true)
	ctx, cancel := context.WithTimeout(ctx, limit+quitTime+haltStep)
	defer cancel()
	for left := a.unhalted(); len(left) > 0; left = a.unhalted() {
		if pause(ctx, haltPoll); ctx.Err() != nil {
			return fmt.Errorf("instances %v: %w", left, ctx.Err())
		}
	}
	return nil
}

func (a *Agent) unhalted() (ids []fsm.InstanceID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, g := range a.guests {
		if !g.halted.Load() {
			ids = append(ids, id)
		}
	}
	return ids
}

func (a *Agent) isHalting() bool {
	select {
	case <-a.halting:
		return true
	default:
		return false
	}
}

// untilHalt returns a context that Halt cancels, because a guest's step may be waiting for a lost quorum.
func (a *Agent) untilHalt(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	a.workers.Go(func() {
		select {
		case <-a.halting:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, cancel
}

// halt is a guest's step during Halt. It keeps the state file, from which the next daemon continues.
func (g *guest) halt(ctx context.Context, r record) (time.Duration, error) {
	bounded := func(do func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, closeTime)
		defer cancel()
		return do(ctx)
	}
	if g.proc != nil && !g.proc.Gone() {
		blocked := errors.Join(bounded(g.reopen), g.thaw(ctx))
		wait, err := g.stopWithin(ctx, r, time.Duration(g.a.haltLimit.Load()))
		return wait, errors.Join(blocked, err)
	}
	if g.st != nil && !g.halted.Load() {
		err := bounded(func(ctx context.Context) error { return errors.Join(g.keepVariables(ctx, true), g.keepTPM(ctx)) })
		if err = errors.Join(err, bounded(g.close)); err != nil {
			g.log.Warn("cannot close the instance's resources before the shutdown", "err", err)
		}
		g.log.Info("instance shut down with its node")
	}
	g.set("")
	g.halted.Store(true)
	return 0, nil
}
