package node

import (
	"cmp"
	"context"
	"net/http"

	"hive/fsm"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
	"hive/node/shutdown"
	"hive/node/systemd"
	"hive/vm"
)

const shutdownPath = "/shutdown"

// signaled ends the daemon. Guests keep running, unless the host shuts down.
func (d *daemon) signaled(ctx context.Context) {
	stopping, err := systemd.HostStopping(ctx)
	if err != nil {
		d.log.Warn("cannot tell whether the host is shutting down; instances keep running", "err", err)
	}
	if stopping {
		d.shutdown.Begin(false)
	} else {
		d.stop()
	}
}

// untilClusterShutdown idles a worker while the cluster shuts down. Auto Scaling and RDS would otherwise replace the
// guests that stop responding.
func (n *Node) untilClusterShutdown(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		err := n.shutdown.UntilGeneral(ctx, run)
		if err == nil {
			<-ctx.Done()
		}
		return err
	}
}

func (n *Node) serveShutdown(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		n.shutdown.Begin(true)
	}
	httpjson.Write(w, n.log, n.shutdown.State())
}

// Others returns the members besides this node.
func (p peers) Others() (out []fsm.NodeID) {
	members, err := p.d.keptMembers()
	if err != nil {
		p.d.log.Warn("cannot list the members", "err", err)
	}
	for _, m := range members {
		if m.ID != p.d.cfg.Node {
			out = append(out, m.ID)
		}
	}
	return out
}

// State returns how far a node is in its shutdown.
func (p peers) State(ctx context.Context, node fsm.NodeID) (s shutdown.State, err error) {
	err = httpjson.Get(ctx, p.d.port.Client(), "https://"+string(node)+shutdownPath, &s)
	return s, err
}

// ShutDown tells a node that the cluster shuts down.
func (p peers) ShutDown(ctx context.Context, node fsm.NodeID) error {
	return httpjson.Post(ctx, p.d.port.Client(), "https://"+string(node)+shutdownPath, struct{}{}, nil)
}

// ownGuests implements shutdown.Guests.
type ownGuests struct{ d *daemon }

func (g ownGuests) Running() bool { return vm.AnyRunning(g.d.dir.Path("vm")) }

func (g ownGuests) Cordon() { g.d.announceAbilities() }

func (g ownGuests) Migrate(ctx context.Context) error {
	agent, compute := g.d.guests.agent.Load(), g.d.compute.Load()
	if agent == nil || compute == nil {
		return nil
	}
	return g.d.drainer.MigrateAll(ctx, compute, agent)
}

func (g ownGuests) Halt(ctx context.Context) error {
	agent := g.d.guests.agent.Load()
	if agent == nil {
		return nil
	}
	return agent.Halt(ctx, cmp.Or(g.d.tuning.Load().ShutdownTimeout, cluster.DefaultShutdownTimeout))
}
