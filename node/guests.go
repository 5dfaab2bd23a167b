package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync/atomic"

	"hive/awsd"
	"hive/ebs"
	"hive/ec2"
	"hive/fsm"
	"hive/net/bgp"
	"hive/net/dataplane"
	"hive/net/health"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/internal/late"
	"hive/node/nodedir"
	"hive/vm"
)

// guests holds the agents of volumes, networks and instances while they run.
type guests struct {
	volumes  late.Value[ebs.Manager]
	network  atomic.Pointer[dataplane.Dataplane]
	speaker  atomic.Pointer[bgp.Speaker]
	agent    atomic.Pointer[vm.Agent]
	noNet    atomic.Pointer[error] // why this node cannot create networks
	connects net.Listener          // connections from other nodes to instances' ports
	logs     net.Listener          // connections from other nodes to replicas of volumes' logs
	gpus     map[string][]string   // see offerGPUs; set before any service starts
	none     string                // see whyNoGuests; set before any service starts
	hubs     net.Listener          // connections from other nodes to the multi-attach volumes that this one owns

	volumeCalls, instanceCalls lateHandler
}

// lateHandler forwards requests to a service that starts later than the port. Until then it answers 503.
type lateHandler struct{ to atomic.Pointer[http.Handler] }

// ServeHTTP forwards the request if the service runs.
func (h *lateHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if to := h.to.Load(); to != nil {
		(*to).ServeHTTP(w, r)
		return
	}
	http.Error(w, "this service of the node does not run yet", http.StatusServiceUnavailable)
}

func (h *lateHandler) set(to http.Handler) { h.to.Store(&to) }

// errNoGuests is the answer of a node that runs no instances.
var errNoGuests = errors.New("this node runs no instances: it lacks the capability ec2 or vpc, or its services do not run yet")

// forget removes the services when they have ended.
func (g *guests) forget() {
	g.volumes.Store(nil)
	g.network.Store(nil)
	g.agent.Store(nil)
	g.volumeCalls.to.Store(nil)
	g.instanceCalls.to.Store(nil)
}

// waits lists the work that must finish before the node can stop.
func (g *guests) waits() []string {
	out := []string{}
	if agent := g.agent.Load(); agent != nil {
		out = append(out, agent.Busy()...)
	}
	return out
}

// enter opens a connection to an instance on this node. way is a port, vm.Serial or vm.Screen.
func (g *guests) enter(ctx context.Context, id fsm.InstanceID, way string) (net.Conn, error) {
	if port, err := strconv.Atoi(way); err == nil {
		return g.dial(ctx, id, port)
	}
	agent := g.agent.Load()
	if agent == nil {
		return nil, errNoGuests
	}
	return agent.Open(ctx, id, way)
}

// dial opens a connection to a port of an instance on this node.
func (g *guests) dial(ctx context.Context, id fsm.InstanceID, port int) (net.Conn, error) {
	d := g.network.Load()
	if d == nil {
		return nil, errNoGuests
	}
	return d.Dial(ctx, id, port)
}

// whyNoGuests returns why this node cannot run instances, short enough for gossip, or "" if it can.
func (n *Node) whyNoGuests() string {
	for _, needed := range []string{cluster.CapEC2, cluster.CapVPC} {
		if !slices.Contains(n.caps(), needed) {
			return "it lacks the capability " + needed
		}
	}
	err := dataplane.Possible()
	if err == nil {
		return ""
	}
	n.guests.noNet.Store(&err)
	n.log.Warn("this node runs no instances, for it cannot make networks", "cause", err)
	if os.Geteuid() != 0 {
		return "its daemon does not run as root"
	}
	return "it cannot create networks (see hive doctor)"
}

// openInstances creates the agents of networks and instances, and returns the parts to run. It returns none if the
// node lacks the capabilities or cannot create networks.
func (n *Node) openInstances(volumes *ebs.Manager, compute *ec2.Service, front *awsd.Server) ([]worker, error) {
	if n.guests.none != "" {
		return nil, nil
	}
	speaker := n.newSpeaker()
	n.guests.speaker.Store(speaker)
	network, err := n.openNetwork(compute, front, n.lease.announce)
	if err != nil {
		return nil, fmt.Errorf("networks: %w", err)
	}
	var wrap []string // nothing in tests, whose program would run them again
	if n.opts.Program != "" {
		wrap = []string{n.opts.Program, "exec-guest"}
	}
	agent, err := vm.New(vm.Config{
		Unthrottled: func() bool { return n.tuningNow().Compat.UnthrottledVolumes },

		Node: n.cfg.Node, Dir: n.dir.Path("vm"), RunDir: n.cfg.RunDir(n.dir), Control: n.control,
		Volumes: guestVolumes{volumes}, Network: network, Sealer: n.box, Peers: agents{n}, Wrap: wrap, GPUs: n.guests.gpus, Clock: n.clock.Now, Log: n.log,
		Baseline: func() string { return n.tuning.Load().CPUBaseline }, Reach: network.Reach,
	})
	if err != nil {
		return nil, fmt.Errorf("instances: %w", err)
	}
	n.guests.network.Store(network)
	n.guests.agent.Store(agent)
	n.guests.instanceCalls.set(agent.Handler())
	targets := health.Checker{Node: n.cfg.Node, Control: n.control, Dial: network.DialVPC, Log: n.log}
	return []worker{
		restartable("elb-health-checks", targets.Run),
		selfSupervised(network.Run),
		restartable("bgp", speaker.Run),
		selfSupervised(agent.Run),
		selfSupervised(n.runConnect),
		restartable("flow-logs", n.flowLogs(network).Run),
		restartable("evacuation", n.evacuate(compute, agent)),
		failStop(n.lease.run),
	}, nil
}

// guestStatus returns this node's capacity for instances, or nil if it runs none.
func (n *Node) guestStatus(v *fsm.View) *admin.Guests {
	if why := n.guests.noNet.Load(); why != nil {
		return &admin.Guests{Network: (*why).Error()}
	}
	agent := n.guests.agent.Load()
	if agent == nil {
		return nil
	}
	use := fsm.UseOf(v, n.cfg.Node)
	accel, why := agent.Accel()
	if why != "" {
		accel += ": " + why
	}
	out := &admin.Guests{Accel: accel, UsedVCPUs: use.VCPUs, UsedMiB: use.Memory}
	if self, ok := n.gossip.Member(n.cfg.Node); ok {
		out.VCPUs, out.MemoryMiB, out.Archs = self.Meta.VCPUs, self.Meta.Guests, self.Meta.Archs
	}
	return out
}

// ClearHost kills the guests of a stopped node, which outlive its daemon, and removes their networks. Data that the
// guests flushed stays in the cluster.
func ClearHost(ctx context.Context, dir string, log *slog.Logger) error {
	cfg, err := nodedir.Dir(dir).LoadConfig()
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := vm.KillAll(ctx, nodedir.Dir(dir).Path("vm")); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(cfg.RunDir(nodedir.Dir(dir))), os.RemoveAll(cfg.LeaseDir())); err != nil {
		return err
	}
	if dataplane.Possible() != nil {
		return nil // it had no networks
	}
	network, err := dataplane.New(dataplane.Config{Node: cfg.Node, Tag: cfg.HostTag(), Log: log})
	if err != nil {
		return err
	}
	return network.Clear(ctx)
}
