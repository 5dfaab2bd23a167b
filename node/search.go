package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"hive/gossip/discover"
	"hive/internal/tick"
	"hive/node/cluster"
	"hive/node/nodedir"
)

// nodedir.Limits of the search for peers, which runs while a member is missing or there is no leader.
const (
	searchEvery  = 2 * time.Second
	searchAtOnce = 16 // addresses from each source in one round
	// Every node answers a multicast query, so the interval between queries grows with the number of members.
	multicastPerMember = 2 * time.Second
	multicastAtLeast   = time.Minute
	multicastWait      = 500 * time.Millisecond
)

// peerSearch has the addresses at which a node looks for its cluster.
type peerSearch struct {
	members atomic.Pointer[[]cluster.BundleMember] // of the settings, which are readable without a leader
	seeds   atomic.Pointer[[]string]               // gossip addresses from multicast and from the operator
}

// checkStanding refuses to start a node that a reachable peer proves to be no member. It runs before any port is open.
// A node that reaches nobody starts, because a whole cluster must be able to start in any order.
func (n *Node) checkStanding(ctx context.Context) error {
	n.standing.roster.Store(n.dir.LoadRoster(n.cfg))
	bundle, unknown := n.dir.Bundle(n.cfg) // readBundle reports the error
	n.search.members.Store(&bundle.Members)
	addrs := nodedir.WithPort(slices.Concat(n.opts.Peers, n.cfg.Peers), cluster.Port)
	for _, m := range bundle.Members {
		if m.NodeID != n.cfg.Node {
			addrs = append(addrs, m.Addr)
		}
	}
	complete, err := n.checkRosters(ctx, addrs)
	if err == nil && ctx.Err() == nil && (!complete || unknown != nil) {
		_, err = n.checkRosters(ctx, addressesOf(n.multicast(ctx)))
	}
	if err != nil || !n.standing.evicted.Load() {
		return err
	}
	cfg, err := n.dir.LoadConfig()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrEvicted, err)
	}
	return fmt.Errorf("%w: %s", ErrEvicted, cfg.Superseded)
}

// searchPeers looks for members that this node has no contact with. They may have new addresses, or have continued
// without this node.
func (n *Node) searchPeers(ctx context.Context) error {
	var found []discover.Found
	var queried time.Time
	for {
		select {
		case <-tick.After(searchEvery):
		case <-ctx.Done():
			return nil
		}
		missing := n.missingMembers()
		if len(missing) == 0 {
			found = nil
			n.search.seeds.Store(nil)
			continue
		}
		interval := min(time.Duration(len(*n.search.members.Load()))*multicastPerMember, multicastAtLeast)
		if time.Since(queried) >= interval {
			found, queried = n.multicast(ctx), time.Now()
		}
		if err := n.contact(ctx, missing, found); err != nil {
			n.log.Warn("cannot search for the other nodes", "err", err)
		}
	}
}

// missingMembers returns the members that gossip does not see. Without a leader it returns all others, because a
// removed node still takes part in gossip.
func (n *Node) missingMembers() []cluster.BundleMember {
	_, led := n.control.Leader()
	return slices.DeleteFunc(slices.Clone(*n.search.members.Load()), func(m cluster.BundleMember) bool {
		return m.NodeID == n.cfg.Node || led && n.alive(m.NodeID)
	})
}

// contact checks the rosters at the possible addresses of missing members, and hands new addresses to gossip.
func (n *Node) contact(ctx context.Context, missing []cluster.BundleMember, found []discover.Found) error {
	cfg, err := n.dir.LoadConfig() // an operator can name peers while the node runs
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(slices.Clone(found), func(f discover.Found) bool {
		addr, _ := n.gossip.ClusterAddr(f.Node)
		return n.alive(f.Node) && addr == f.Addr
	})
	addrs := nodedir.WithPort(slices.Concat(n.opts.Peers, cfg.Peers, addressesOf(found)), cluster.Port)
	seeds := nodedir.WithPort(addrs, cluster.GossipPort)
	for _, m := range sample(missing) {
		if addr, ok := n.gossip.ClusterAddr(m.NodeID); ok {
			m.Addr = addr
		}
		addrs = append(addrs, m.Addr)
	}
	if _, err := n.checkRosters(ctx, slices.Compact(slices.Sorted(slices.Values(addrs)))); err != nil {
		return err
	}
	n.search.seeds.Store(&seeds)
	return nil
}

// multicast returns the other nodes that claim to be of this cluster. The claim gives them no trust.
func (n *Node) multicast(ctx context.Context) []discover.Found {
	if net.ParseIP(n.cfg.Advertise).IsLoopback() {
		return nil // its cluster is on this host, so it has nothing to ask the network
	}
	// The library waits for its timeout even when it is cancelled.
	found, _, err := discover.Find(context.WithoutCancel(ctx), discover.Query{Timeout: multicastWait})
	if err != nil {
		n.log.Debug("cannot search by multicast", "err", err)
	}
	own := net.JoinHostPort(n.cfg.Advertise, cluster.Port)
	return slices.DeleteFunc(found, func(f discover.Found) bool { return f.Cluster != n.cfg.ClusterID || f.Addr == own })
}

// addressesOf returns the cluster ports of some of the nodes.
func addressesOf(found []discover.Found) (addrs []string) {
	for _, f := range sample(found) {
		if nodedir.CheckPeers([]string{f.Addr}) == nil {
			addrs = append(addrs, f.Addr)
		}
	}
	return nodedir.WithPort(addrs, cluster.Port)
}

// sample shuffles all and returns at most searchAtOnce of them.
func sample[T any](all []T) []T {
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(len(all), searchAtOnce)]
}
