package node

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/vfs"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/raftnode"
)

// group is a Raft group with its name. It serves membership, operators and the blob layer.
type group struct {
	*raftnode.Group
	id   fsm.GroupID
	hope *hope

	proposals proposals
}

// protoRaft returns the ALPN of a Raft group's raw connections.
func protoRaft(id fsm.GroupID) string { return "hive-raft/" + string(id) }

// openGroups opens the control group and the index groups.
func (n *Node) openGroups() error {
	boot, err := bootID()
	if err != nil {
		return err
	}
	for i := range n.cfg.IndexGroups + 1 {
		id, class := groupAt(i)
		cfg := n.groupConfig(id, class, boot)
		cfg.Listener = n.port.Stream(protoRaft(id))
		g, err := raftnode.Open(cfg)
		if err != nil {
			return err
		}
		n.groups = append(n.groups, &group{Group: g, id: id, hope: newHope()})
		// Only the first node creates the groups. The other nodes are added to them.
		if n.dir.Exists(nodedir.FileGenesis) {
			if err := g.Bootstrap(context.Background()); err != nil {
				return err
			}
		}
	}
	n.control, n.index = n.groups[0], n.groups[1:]
	return nil
}

// groupAt returns a group of the node. The control group is the first.
func groupAt(i int) (fsm.GroupID, fsm.Class) {
	if i == 0 {
		return fsm.ControlGroup, fsm.Control
	}
	return fsm.GroupID(fmt.Sprintf("index-%d", i-1)), fsm.Index
}

func (n *Node) groupConfig(id fsm.GroupID, class fsm.Class, boot string) raftnode.Config {
	return raftnode.Config{
		Group: id, Class: class, Node: n.cfg.Node, Dir: filepath.Join(n.opts.Dir, "raft", string(id)), BootID: boot,
		FS: vfs.Metered(vfs.OS{}, &n.meters.raft),
		Dial: func(ctx context.Context, node fsm.NodeID, id fsm.GroupID) (net.Conn, error) {
			return n.port.Dial(ctx, node, protoRaft(id))
		},
		HTTP: n.port.Client(), Alive: n.alive, Admit: n.admitEntry, Clock: n.clock.Now, Upgraded: n.knownUpgraded, Log: n.log,
	}
}

// bootID returns the kernel's boot id, which differs after each boot of the host: see fsm.Config.
func bootID() (string, error) {
	raw, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(raw)), err
}

func (n *Node) runGroups(ctx context.Context) error {
	parts := make([]worker, len(n.groups))
	for i, g := range n.groups {
		parts[i] = failStop(g.Run)
	}
	return runWorkers(ctx, parts)
}

// localTimeout is the time limit for a query to this node's own part of a group. A running group answers at once.
const localTimeout = 2 * time.Second

// status returns the group's status in this node's log.
func (g *group) status() (raftnode.Status, error) {
	ctx, cancel := context.WithTimeout(context.Background(), localTimeout)
	defer cancel()
	return g.Status(ctx)
}

func (g *group) ID() fsm.GroupID { return g.id }

// Part returns this node's part in the group and the servers in this node's log.
func (g *group) Part(ctx context.Context) (admin.Group, []cluster.Server, error) {
	s, err := g.Status(ctx)
	part := admin.Group{Group: g.id, State: s.State, Leader: s.Leader, Term: s.Term, Commit: s.Commit, Applied: s.Applied}
	return part, serversIn(s.Servers), err
}

func serversIn(servers []raftnode.Server) []cluster.Server {
	out := make([]cluster.Server, len(servers))
	for i, have := range servers {
		out[i] = cluster.Server{Node: have.Node, Voter: have.Suffrage == raftnode.Voter}
	}
	return out
}

// Servers returns the group's configuration in this node's log.
func (g *group) Servers() ([]cluster.Server, error) {
	ctx, cancel := context.WithTimeout(context.Background(), localTimeout)
	defer cancel()
	conf, err := g.Configuration(ctx)
	return serversIn(conf.Servers), err
}

// Step makes one change of the configuration.
func (g *group) Step(ctx context.Context, s cluster.Step) error {
	switch s.Action {
	case cluster.AddNonvoter:
		return g.AddNonvoter(ctx, s.Node)
	case cluster.AddVoter:
		return g.AddVoter(ctx, s.Node)
	case cluster.DemoteVoter:
		return g.DemoteVoter(ctx, s.Node)
	case cluster.RemoveServer:
		return g.RemoveServer(ctx, s.Node)
	default:
		return fmt.Errorf("unknown step %q", s.Action)
	}
}

// Lag returns how many entries a server is behind this node's commit index.
func (g *group) Lag(ctx context.Context, node fsm.NodeID) (uint64, error) {
	own, err := g.status()
	if err != nil {
		return 0, err
	}
	other, err := g.StatusOf(ctx, node)
	if err != nil {
		return 0, err
	}
	return own.Commit - min(own.Commit, other.Applied), nil
}

// indexGroup adapts an index group to the blob layer.
type indexGroup struct{ *group }

// Leader tells whether this node leads the group.
func (g indexGroup) Leader() bool { return g.IsLeader() }
