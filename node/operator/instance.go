package operator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"hive/fsm"
	"hive/node/admin"
)

// Instances returns the instances of all accounts in this node's state.
func (o *Operator) Instances() ([]admin.Instance, error) {
	out := []admin.Instance{}
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for _, i := range fsm.Instances.Scan(v, "") {
			row := admin.Instance{
				ID: i.ID, Account: i.Account, Type: i.Type, State: i.State, Node: i.Node, Zone: i.Zone, Address: i.Address, Accel: i.Accel,
			}
			tags := fsm.TagsOf(v, string(i.ID))
			if at := slices.IndexFunc(tags, func(t fsm.Tag) bool { return t.Key == "Name" }); at >= 0 {
				row.Name = tags[at].Value
			}
			for _, x := range fsm.Addresses.By(v, fsm.ByInterface, string(i.Interface)) {
				if x.Private == i.Address {
					row.Public = x.Public
				}
			}
			out = append(out, row)
		}
		return nil
	})
	return out, err
}

// InstanceWhy explains where an instance runs, and which nodes could run it.
func (o *Operator) InstanceWhy(ctx context.Context, id fsm.InstanceID) (fsm.Fits, error) {
	compute, _, err := o.cfg.Tenants()
	if err != nil {
		return fsm.Fits{}, err
	}
	out, err := compute.Why(ctx, id)
	if errors.Is(err, fsm.ErrNotFound) {
		err = fmt.Errorf("instance %q not found: see `hive instance list`", id)
	}
	return out, err
}

// MoveInstance has a running instance go on on another node, while it runs. node may be "": the scheduler then chooses. say gets the progress, and at
// the end the result.
func (o *Operator) MoveInstance(ctx context.Context, id fsm.InstanceID, node fsm.NodeID, say func(admin.Progress)) error {
	compute, _, err := o.cfg.Tenants()
	if err != nil {
		return err
	}
	if node != "" {
		node = nodeOf(string(node))
	}
	i, to, err := compute.MoveTarget(ctx, id, node)
	if errors.Is(err, fsm.ErrNotFound) {
		err = fmt.Errorf("instance %q not found: see `hive instance list`", id)
	}
	if err != nil {
		return err
	}
	moved := admin.MovedInstance{ID: id, From: i.Node, To: to.Node}
	parameters := map[string]any{"instanceId": id, "fromNodeId": i.Node, "toNodeId": to.Node}
	began := o.cfg.Clock()
	err = o.operate(ctx, i.Account, "MoveInstance", parameters, func(ctx context.Context) (err error) {
		moved.Pause, err = o.cfg.Move(ctx, i, to, func(percent int) {
			say(admin.Progress{Step: fmt.Sprintf("%s is migrating from %s to %s", id, i.Node, to.Node), Percent: percent})
		})
		return err
	})
	if err != nil {
		return err
	}
	moved.Took = o.cfg.Clock().Sub(began).Milliseconds()
	say(admin.Progress{Step: fmt.Sprintf("%s is running on %s", id, to.Node), Done: true, Moved: &moved})
	return nil
}

// Connect opens a connection to a port of an instance, on any node.
func (o *Operator) Connect(ctx context.Context, id fsm.InstanceID, port int) (net.Conn, error) {
	var i fsm.Instance
	err := o.cfg.Control.View(func(v *fsm.View) (err error) {
		var ok bool
		if i, ok = fsm.Instances.Get(v, id); !ok {
			err = fmt.Errorf("instance %q not found: see `hive instance list`", id)
		} else if i.State != fsm.InstanceRunning {
			err = fmt.Errorf("instance %s is %s", id, i.State)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return o.cfg.Dial(ctx, i, port)
}
