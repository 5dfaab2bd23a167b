package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync/atomic"

	"hive/awsd"
	"hive/ebs"
	"hive/ec2"
	"hive/ec2/instancetype"
	"hive/fsm"
	"hive/net/bgp"
	"hive/net/dataplane"
	"hive/node/admin"
	"hive/node/certs"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
	"hive/node/internal/late"
	"hive/node/lease"
	"hive/node/tunnel"
	"hive/vm"
)

// guests holds the agents of volumes, networks and instances while they run.
type guests struct {
	volumes late.Value[ebs.Manager]
	network atomic.Pointer[dataplane.Dataplane]
	speaker atomic.Pointer[bgp.Speaker]
	agent   atomic.Pointer[vm.Agent]
	noNet   atomic.Pointer[error] // why this node cannot create networks
	tunnels *tunnel.Tunnels
	signer  *certs.SSHSigner
	logs    net.Listener        // connections from other nodes to replicas of volumes' logs
	gpus    map[string][]string // see offerGPUs; set before any service starts
	none    string              // see whyNoGuests; set before any service starts
	hubs    net.Listener        // connections from other nodes to the multi-attach volumes that this one owns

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
	http.Error(w, "this service is not running on the node yet", http.StatusServiceUnavailable)
}

func (h *lateHandler) set(to http.Handler) { h.to.Store(&to) }

// errNoGuests is the answer of a node that runs no instances.
var errNoGuests = errors.New("this node cannot run instances: it lacks the ec2 or vpc capability, or its services are not running yet")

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
	n.log.Warn("this node cannot run instances because it cannot create networks", "cause", err)
	if os.Geteuid() != 0 {
		return "its daemon is not running as root"
	}
	return "it cannot create networks (see hive doctor)"
}

// openInstances creates the agents of networks and instances, if this node can run instances.
func (n *Node) openInstances(volumes *ebs.Manager, compute *ec2.Service, front *awsd.Server) error {
	speaker := n.newSpeaker()
	n.guests.speaker.Store(speaker)
	advertise := func(routes []netip.Prefix) { n.routes.setGuests(speaker, routes) }
	if n.guests.none != "" {
		advertise(nil)
		return nil
	}
	network, err := n.openNetwork(compute, front, n.lease.SetRoutes)
	if err != nil {
		return fmt.Errorf("networks: %w", err)
	}
	agent, err := vm.New(vm.Config{
		Unthrottled: func() bool { return n.tuning.Current().Compat.UnthrottledVolumes },

		Node: n.cfg.Node, Dir: n.dir.Path("vm"), RunDir: n.cfg.RunDir(n.dir), Control: n.control,
		Volumes: guestVolumes{volumes}, Network: network, Sealer: n.box, Peers: n.guests.tunnels, Wrap: n.jailCommand(), GPUs: n.guests.gpus, Clock: n.clock.Now, Log: n.log,
		Baseline: func() string { return n.tuning.Load().CPUBaseline }, Reach: network.Reach,
		Integration: func() bool { return n.tuning.Current().GuestIntegration },
		Threads:     func(name string) int { t, _ := instancetype.Named(name); return t.Threads },
		Accel:       n.cfg.Accelerator, Processors: n.processors, Probed: n.announceAbilities,
	})
	if err != nil {
		return fmt.Errorf("instances: %w", err)
	}
	n.guests.network.Store(network)
	n.guests.agent.Store(agent)
	n.lease.Attach(lease.Guests{Network: network, Strays: agent.Strays, Advertise: advertise})
	n.guests.instanceCalls.set(agent.Handler())
	return nil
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

// moveInstance live-migrates an instance. pause is its downtime in ms.
func (n *Node) moveInstance(
	ctx context.Context, i fsm.Instance, to fsm.NodeCapacity, tell func(percent int),
) (pause int64, err error) {
	progress := func(m vm.Moving) {
		if m.Total > 0 {
			tell(int(100 - 100*m.Left/m.Total))
		}
	}
	var done vm.Moving
	if i.Node != n.cfg.Node {
		done, err = vm.AskToMove(ctx, n.port.Client(), "https://"+string(i.Node), i.ID, to, progress)
		return done.Pause, err
	}
	agent := n.guests.agent.Load()
	if agent == nil {
		return 0, errNoGuests
	}
	done, err = agent.Move(ctx, i.ID, to, progress)
	return done.Pause, err
}

// lacksBaseline returns why the guests of a node cannot have a CPU baseline, or "" if they can.
func (n *Node) lacksBaseline(ctx context.Context, node fsm.NodeID, baseline string) (reason string, err error) {
	err = httpjson.Get(ctx, n.port.Client(), "https://"+string(node)+"/cpu-baseline/"+baseline, &reason)
	return reason, err
}

func (n *Node) serveBaseline(w http.ResponseWriter, r *http.Request) {
	reason := ""
	if agent := n.guests.agent.Load(); agent != nil {
		if err := agent.CheckBaseline(r.Context(), r.PathValue("name")); err != nil {
			reason = err.Error()
		}
	}
	httpjson.Write(w, n.log, reason)
}

// jailCommand returns the command that starts another in a jail. Tests have none, because their program would run them again.
func (n *Node) jailCommand() []string {
	if n.opts.Program == "" {
		return nil
	}
	return []string{n.opts.Program, "exec-guest"}
}
