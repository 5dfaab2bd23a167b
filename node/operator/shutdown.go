package operator

import (
	"context"

	"hive/fsm"
	"hive/node/admin"
)

// Shutdown ends nodes together with their guests.
type Shutdown interface {
	Begin(wholeCluster bool)
	BeginAll(context.Context) (down []fsm.NodeID, err error)
}

// ShutDown begins the shutdown of this node or of the cluster. It is logged but not audited, because it must work
// without a quorum.
func (o *Operator) ShutDown(ctx context.Context, in admin.ShutdownRequest) (out admin.Shutdown, err error) {
	o.cfg.Log.Info("operator requested a shutdown", "operator", o.who.Name, "cluster", in.Cluster)
	if in.Cluster {
		out.Unreachable, err = o.cfg.Shutdown.BeginAll(ctx)
	} else {
		o.cfg.Shutdown.Begin(false)
	}
	return out, err
}
