package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"hive/internal/supervise"
)

// stage is a part of the node that runs until its context ends. Stages start in order and end in reverse order, each
// after all later ones have ended. So the front door drains while Raft still runs, and Raft transfers its leadership
// while the port still works.
type stage struct {
	name string
	run  func(ctx context.Context) error
}

// stageDeadline is the time limit for a stage to end.
const stageDeadline = 20 * time.Second

// runStages runs the stages until ctx ends. It returns an error if one ends by itself.
func runStages(ctx context.Context, log *slog.Logger, stages []stage) error {
	type ended struct {
		name string
		err  error
	}
	early := make(chan ended, len(stages))
	var cancels []context.CancelFunc
	var dones []chan error
	for _, s := range stages {
		// Each stage has its own context, because it ends in its turn and not with ctx.
		own, cancel := context.WithCancel(context.WithoutCancel(ctx))
		done := make(chan error, 1)
		// Unsupervised: stages are fail-stop. Their workers say for themselves what a panic does.
		go func() {
			err := s.run(own)
			if own.Err() == nil {
				early <- ended{s.name, err}
			}
			done <- err
		}()
		cancels, dones = append(cancels, cancel), append(dones, done)
	}
	var failure error
	select {
	case <-ctx.Done():
	case e := <-early:
		failure = fmt.Errorf("%s ended: %w", e.name, orUnexpected(e.err))
	}
	for i := len(stages) - 1; i >= 0; i-- {
		cancels[i]()
		select {
		case err := <-dones[i]:
			if err != nil && failure == nil {
				failure = fmt.Errorf("%s: %w", stages[i].name, err)
			}
		case <-time.After(stageDeadline):
			log.Error("a part of the node does not end", "part", stages[i].name)
			failure = errors.Join(failure, fmt.Errorf("%s did not end within %v", stages[i].name, stageDeadline))
		}
	}
	return failure
}

func orUnexpected(err error) error {
	if err == nil {
		return errors.New("without a reason")
	}
	return err
}

// together runs parts concurrently until all have ended. If one fails, the others are cancelled.
func together(parts ...func(ctx context.Context) error) func(ctx context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		errs := make([]error, len(parts))
		work, ctx := supervise.Scope(ctx)
		defer work.Stop()
		for i, part := range parts {
			work.Go(func() {
				if errs[i] = part(ctx); errs[i] != nil {
					cancel()
				}
			})
		}
		work.Wait()
		return errors.Join(errs...)
	}
}
