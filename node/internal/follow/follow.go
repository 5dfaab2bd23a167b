// Package follow configures the reconcile loop for the node's workers that follow the control group.
package follow

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"hive/fsm"
	"hive/internal/reconcile"
)

// Control is the control group.
type Control interface {
	Changed(...fsm.AnyTable) <-chan struct{}
	LeaderChanged() <-chan struct{}
}

// Loop returns a loop that calls pass at once, and again when the leader or one of the tables changes.
func Loop(
	worker string, control Control, log *slog.Logger, pass func(context.Context) error, tables ...fsm.AnyTable,
) reconcile.Loop {
	return reconcile.Loop{
		Name: worker, Log: log, Debounce: time.Second,
		Interval: 10 * time.Second, // gossip does not signal that a node is back
		Changed:  func() <-chan struct{} { return control.Changed(tables...) },
		Wake:     control.LeaderChanged,
		Reconcile: func(ctx context.Context) error {
			if err := pass(ctx); !errors.Is(err, fsm.ErrConflict) { // after a conflict, the next pass has the new state
				return err
			}
			return nil
		},
	}
}
