package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"hive/fsm"
	"hive/gossip/discover"
	"hive/internal/trace"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/raftnode"
)

// runMembership manages this node's membership. On the first node it founds the cluster. After that it writes and
// acknowledges new settings, records a changed address, renews the certificate, and answers multicast discovery. For
// each group that this node leads, it reconciles the group's servers with the members.
func (n *Node) runMembership(ctx context.Context) error {
	if err := n.found(ctx); err != nil {
		return err
	}
	if err := n.readBundle(); err != nil {
		return err
	}
	keeper := &cluster.Keeper{
		Group: n.control, Node: n.cfg.Node, Epoch: n.epoch.Load(), Log: n.log,
		Write: func(raw []byte) error { return n.dir.Write(nodedir.FileBundle, raw, 0o644) },
		Believed: func(b cluster.Bundle) {
			n.tune(&b.Tuning) // before the epoch: see tuningAt
			n.epoch.Store(b.Epoch)
			n.search.members.Store(&b.Members)
			n.log.Info("settings", "epoch", b.Epoch, "members", len(b.Members))
		},
	}
	self := discover.Found{
		Cluster: n.cfg.ClusterID, Node: n.cfg.Node, Region: n.cfg.Region, Addr: net.JoinHostPort(n.cfg.Advertise, cluster.Port),
	}
	parts := []worker{
		restartable("quarantine", n.workers.Run),
		restartable("settings", func(ctx context.Context) error { return n.afterReplay(ctx, keeper.Run) }),
		restartable("address", func(ctx context.Context) error { return n.afterReplay(ctx, n.keepAddress) }),
		restartable("certificate", func(ctx context.Context) error { return n.afterReplay(ctx, n.keepCertificate) }),
		restartable("level", func(ctx context.Context) error { return n.afterReplay(ctx, n.keepLevel) }),
		restartable("key-rotation", func(ctx context.Context) error { return n.afterReplay(ctx, n.keepKeys) }),
		restartable("backups", func(ctx context.Context) error { return n.afterReplay(ctx, n.keepBackups) }),
		restartable("log-backup", func(ctx context.Context) error { return n.afterReplay(ctx, n.saver.run) }),
		restartable("recovery", func(ctx context.Context) error { return n.afterReplay(ctx, n.endRecovery) }),
		failStop(n.followEra),
		restartable("roster", func(ctx context.Context) error { return n.afterReplay(ctx, n.keepRoster) }),
		restartable("peer-search", n.searchPeers),
		restartable("host-address", n.watchAddress),
		restartable("traces", n.traces.Run),
		restartable("clock", n.keepClock),
		restartable("discovery", func(ctx context.Context) error { return discover.Announce(ctx, self, n.log) }),
	}
	for _, g := range n.groups {
		r := &cluster.Reconciler{ID: g.id, Raft: g, Control: n.control, Alive: n.alive, Elsewhen: n.elsewhen, Log: n.log}
		parts = append(parts, restartable("membership", r.Run))
	}
	return runWorkers(ctx, parts)
}

// readBundle loads the settings that the node wrote earlier, if their signature is valid.
func (n *Node) readBundle() error {
	b, err := n.dir.Bundle(n.cfg)
	if errors.Is(err, os.ErrNotExist) {
		return nil // it is written again from the state
	}
	if err != nil {
		n.log.Warn("the settings on disk are not believed and will be written again", "file", n.dir.Path(nodedir.FileBundle), "err", err)
		return nil
	}
	n.tune(&b.Tuning)
	n.epoch.Store(b.Epoch)
	return nil
}

func (n *Node) tune(t *cluster.Tuning) {
	n.tuning.Store(t)
	n.tunedOnce.Do(func() { close(n.tuned) })
	n.traces.Send(trace.Collector{URL: t.TracesURL, Percent: t.TracesPercent()})
}

// afterReplay runs part once the control group has restored its state.
func (n *Node) afterReplay(ctx context.Context, part func(context.Context) error) error {
	select {
	case <-n.control.Ready():
		return part(ctx)
	case <-ctx.Done():
		return nil
	}
}

// found proposes the commands that init has prepared. It skips those that an interrupted founding has already
// proposed.
func (n *Node) found(ctx context.Context) error {
	var g genesis
	err := n.dir.ReadJSON(nodedir.FileGenesis, &g)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, entry := range g.Commands {
		cmd, err := fsm.DecodeCommand(fsm.Control, entry)
		if err != nil {
			return fmt.Errorf("%s is damaged: %w", n.dir.Path(nodedir.FileGenesis), err)
		}
		if err := n.propose(ctx, cmd); err != nil && !errors.Is(err, fsm.ErrExists) {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("found the cluster: %w", err)
		}
	}
	return nil
}

// propose waits for a leader as long as ctx allows, and returns once the command applies on every node. It may
// propose cmd more than once, so cmd must be idempotent.
func (n *Node) propose(ctx context.Context, cmd fsm.Command) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
		err := n.control.ProposeEverywhere(attempt, cmd)
		cancel()
		if ctx.Err() != nil || !errors.Is(err, raftnode.ErrNoLeader) && !errors.Is(err, raftnode.ErrUnknownOutcome) {
			return err
		}
		n.log.Info("waiting for a leader of the control group", "err", err)
	}
}

// retryEvery is the pause before a failed step is retried.
const retryEvery = 2 * time.Second

// keepAddress updates this node's member record when its address, its capabilities or its version have changed.
func (n *Node) keepAddress(ctx context.Context) error {
	for {
		changed := n.control.Changed(fsm.Members)
		done, err := n.tellAddress(ctx)
		if err != nil {
			n.log.Warn("the new address cannot be recorded", "err", err)
		}
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(retryEvery):
		case <-ctx.Done():
			return nil
		}
	}
}

func (n *Node) tellAddress(ctx context.Context) (done bool, err error) {
	known := false
	err = n.control.View(func(v *fsm.View) error {
		known = fsm.Members.Has(v, n.cfg.Node)
		return nil
	})
	if err != nil || !known {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	addr, gossip := net.JoinHostPort(n.cfg.Advertise, cluster.Port), net.JoinHostPort(n.cfg.Advertise, cluster.GossipPort)
	err = n.registry.Update(ctx, n.cfg.Node, func(m *fsm.Member) bool {
		same := m.Addr == addr && m.Gossip == gossip && m.Version == cluster.Version && slices.Equal(m.Caps, n.cfg.Caps)
		m.Addr, m.Gossip, m.Version, m.Caps = addr, gossip, cluster.Version, n.cfg.Caps
		return !same
	})
	return err == nil, err
}
