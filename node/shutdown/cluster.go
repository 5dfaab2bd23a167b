package shutdown

import (
	"context"
	"errors"
	"fmt"

	"hive/fsm"
	"hive/internal/supervise"
)

// BeginAll starts the shutdown of every live member, and returns the others. Nothing happens unless all live members
// respond.
func (c *Coordinator) BeginAll(ctx context.Context) (down []fsm.NodeID, err error) {
	var up []fsm.NodeID
	for _, node := range c.cfg.Peers.Others() {
		if c.cfg.Peers.Alive(node) {
			up = append(up, node)
		} else {
			down = append(down, node)
		}
	}
	if err := onAll(up, func(node fsm.NodeID) error { _, err := c.cfg.Peers.State(ctx, node); return err }); err != nil {
		return nil, fmt.Errorf("nothing was shut down: upgrade or stop the nodes that do not respond: %w", err)
	}
	ctx = context.WithoutCancel(ctx) // half a shutdown would leave guests without their volumes
	err = onAll(up, func(node fsm.NodeID) error { return c.cfg.Peers.ShutDown(ctx, node) })
	c.Begin(true)
	if err != nil {
		return down, fmt.Errorf("the cluster is shutting down, but run `hive stop --instances` on these nodes now: %w", err)
	}
	return down, nil
}

func onAll(nodes []fsm.NodeID, call func(fsm.NodeID) error) error {
	errs := make([]error, len(nodes))
	var calls supervise.WaitGroup
	for i, node := range nodes {
		calls.Go(func() {
			if err := call(node); err != nil {
				errs[i] = fmt.Errorf("%s: %w", node, err)
			}
		})
	}
	calls.Wait()
	return errors.Join(errs...)
}
