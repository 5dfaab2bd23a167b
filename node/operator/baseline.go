package operator

import (
	"context"
	"errors"
	"fmt"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/cluster"
)

// checkBaseline refuses a CPU baseline with which launches would fail on a live node.
func (o *Operator) checkBaseline(ctx context.Context, values []admin.Setting) error {
	var wanted cluster.Tuning
	for _, s := range values {
		if err := wanted.Set(s.Key, s.Value); err != nil {
			return nil //nolint:nilerr // the change itself refuses it, with an audit event
		}
	}
	if wanted.CPUBaseline == "" {
		return nil
	}
	var nodes []fsm.NodeID
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if o.cfg.Nodes.Alive(id) {
				nodes = append(nodes, id)
			}
		}
		return wanted.CheckInstanceSettings(v)
	})
	if err != nil {
		return err
	}
	errs := make([]error, len(nodes))
	var work supervise.WaitGroup
	for i, node := range nodes {
		work.Go(func() {
			var reason string
			if reason, errs[i] = o.cfg.LacksBaseline(ctx, node, wanted.CPUBaseline); reason != "" {
				errs[i] = fmt.Errorf("%w: %s lacks %s (%s): choose a lower baseline",
					cluster.ErrBadInput, node, wanted.CPUBaseline, reason)
			}
		})
	}
	work.Wait()
	return errors.Join(errs...)
}
