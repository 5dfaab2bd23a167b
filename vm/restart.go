package vm

import (
	"context"
	"errors"
	"fmt"

	"hive/fsm"
)

// Restart shuts down a guest of this node, and has its instance start on another one. It returns when that has begun. Errors: ErrNotHere,
// ErrNotRunning.
func (a *Agent) Restart(ctx context.Context, id fsm.InstanceID, to fsm.NodeCapacity) error {
	return a.ask(ctx, id, func(ctx context.Context, g *guest) error {
		r, err := g.look()
		switch {
		case err != nil:
			return err
		case !r.mine:
			return fmt.Errorf("%s: %w", id, ErrNotHere)
		case g.st == nil || g.proc == nil || g.proc.Gone() || r.State != fsm.InstanceRunning || r.Boot != g.st.Boot:
			return fmt.Errorf("%s: %w", id, ErrNotRunning)
		}
		g.log.Info("shutting down the instance to restart it on another node", "to", to.Node)
		g.st.Elsewhere, g.ending = &to, ending{}
		return g.save()
	})
}

// startElsewhere has a guest that was shut down for it start on another node. If that is not possible any more, it starts here.
func (g *guest) startElsewhere(ctx context.Context, r record) error {
	if err := g.close(ctx); err != nil {
		return err
	}
	to := *g.st.Elsewhere
	err := g.a.cfg.Control.Propose(ctx, &fsm.MoveInstance{ID: g.id, Boot: r.Boot, Node: to.Node, Capacity: []fsm.NodeCapacity{to}, Restart: g.a.now()})
	switch {
	case err == nil:
		g.log.Info("starting the instance on another node", "to", to.Node)
		return nil
	case stale(err) || errors.Is(err, fsm.ErrLimit):
		g.log.Warn("cannot start the instance on the target node; restarting it on this node",
			"to", to.Node, "err", err)
		g.st.Elsewhere, g.st.Off = nil, false
		return errors.Join(g.save(), g.a.cfg.Control.ReadIndex(ctx))
	}
	return err
}
