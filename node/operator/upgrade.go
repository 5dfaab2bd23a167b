package operator

import (
	"context"
	"fmt"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
)

// Programs returns what each living member runs, and what is installed there.
func (o *Operator) Programs(ctx context.Context) ([]admin.Program, error) {
	members, err := o.alive()
	if err != nil {
		return nil, err
	}
	out := make([]admin.Program, len(members))
	var work supervise.WaitGroup
	for i, node := range members {
		work.Go(func() { out[i] = o.cfg.Nodes.Program(ctx, node) })
	}
	work.Wait()
	return out, nil
}

// alive returns the living members.
func (o *Operator) alive() (out []fsm.NodeID, err error) {
	err = o.cfg.Control.View(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if o.cfg.Nodes.Alive(id) {
				out = append(out, id)
			}
		}
		return nil
	})
	return out, err
}

// Restart has a node end as by Stop, and go on with the program that is installed there.
func (o *Operator) Restart(ctx context.Context, node fsm.NodeID) error {
	known := false
	err := o.cfg.Control.View(func(v *fsm.View) error {
		known = fsm.Members.Has(v, node)
		return nil
	})
	if err != nil {
		return err
	}
	if !known {
		return fmt.Errorf("%s is not a member: see `hive node list`", node)
	}
	o.cfg.Log.Info("operator requested a node restart", "operator", o.who.Name, "node", node)
	return o.cfg.Nodes.Restart(ctx, node)
}
