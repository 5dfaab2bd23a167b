package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"hive/internal/supervise"
)

// worker is a background task of the daemon. Its constructor states what a panic in it does.
type worker struct {
	name string
	run  func(context.Context) error
}

// restartable returns a worker that is restarted after a panic. See supervise.Loop for what run must observe.
func restartable(name string, run func(context.Context) error) worker {
	return worker{name, func(ctx context.Context) (err error) {
		supervise.Loop(ctx, name, func(ctx context.Context) { err = run(ctx) })
		return err
	}}
}

// selfSupervised returns a worker that can run only once, and so contains the panics of its own loops and handlers.
func selfSupervised(name string, run func(context.Context) error) worker { return worker{name, run} }

// failStop returns a worker whose panic ends the process. It is for Raft, storage engines and fencing.
func failStop(name string, run func(context.Context) error) worker { return worker{name, run} }

// after returns w, delayed until ready is closed.
func (w worker) after(ready <-chan struct{}) worker {
	return worker{w.name, func(ctx context.Context) error {
		select {
		case <-ready:
			return w.run(ctx)
		case <-ctx.Done():
			return nil
		}
	}}
}

// runTogether runs workers until all have returned, and stops them all at once. If one fails, the others are canceled.
func runTogether(ctx context.Context, workers []worker) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(workers))
	// Unsupervised: a panic that a worker lets through must end the process at once.
	var running sync.WaitGroup
	for i, w := range workers {
		running.Go(func() {
			if errs[i] = w.run(ctx); errs[i] != nil {
				cancel()
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// slowStop is the time after which the log names a worker that holds up a shutdown.
const slowStop = 3 * time.Second

// runInOrder starts workers in order. When ctx ends or one of them returns, it stops them in reverse order, each after
// all later ones have returned. It abandons a worker that takes longer than timeout to stop; zero means no limit.
func runInOrder(ctx context.Context, log *slog.Logger, timeout time.Duration, workers []worker) (failures error) {
	ctx, shutdown := context.WithCancel(ctx)
	defer shutdown()
	cancels, results := make([]context.CancelFunc, len(workers)), make([]chan error, len(workers))
	for i, w := range workers {
		own, cancel := context.WithCancel(context.WithoutCancel(ctx)) // it stops in its turn, not with ctx
		cancels[i], results[i] = cancel, make(chan error, 1)
		// Unsupervised: a panic that a worker lets through must end the process.
		go func() {
			defer shutdown()
			err := w.run(own)
			if err == nil && ctx.Err() == nil {
				err = errors.New("stopped unexpectedly")
			}
			results[i] <- err
		}()
	}
	<-ctx.Done()
	for i, w := range slices.Backward(workers) {
		cancels[i]()
		slow := time.AfterFunc(slowStop, func() { log.Warn("worker is slow to stop", "worker", w.name) })
		var expired <-chan time.Time
		if timeout > 0 {
			expired = time.After(timeout)
		}
		select {
		case err := <-results[i]:
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("%s: %w", w.name, err))
			}
		case <-expired:
			log.Error("worker did not stop in time", "worker", w.name)
			failures = errors.Join(failures, fmt.Errorf("%s did not stop within %v", w.name, timeout))
		}
		slow.Stop()
	}
	return failures
}
