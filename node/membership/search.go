package membership

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"hive/fsm"
	"hive/gossip/discover"
	"hive/internal/tick"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/raftnode"
)

// nodedir.Limits of the search for peers, which runs while a member is missing or there is no leader.
const (
	searchEvery = 2 * time.Second
	searchBatch = 16 // addresses from each source in one round
	// Every node answers a multicast query, so the interval between queries grows with the number of members.
	multicastPerMember   = 2 * time.Second
	maxMulticastInterval = time.Minute
	multicastWait        = 500 * time.Millisecond
)

// SearchPeers looks for members that this node has no contact with. They may have new addresses, or have continued
// without this node.
func (mo *Monitor) SearchPeers(ctx context.Context) error {
	var found []discover.Found
	var queried time.Time
	for {
		select {
		case <-tick.After(searchEvery):
		case <-ctx.Done():
			return nil
		}
		missing := mo.missingMembers()
		if len(missing) == 0 {
			found = nil
			mo.found.Store(nil)
			continue
		}
		interval := min(time.Duration(len(*mo.cfg.Guard.members.Load()))*multicastPerMember, maxMulticastInterval)
		if time.Since(queried) >= interval {
			found, queried = mo.cfg.Guard.multicast(ctx, mo.cfg.Self), time.Now()
		}
		if err := mo.contact(ctx, missing, found); err != nil {
			mo.cfg.Log.Warn("cannot search for the other nodes", "err", err)
		}
	}
}

// missingMembers returns the members that gossip does not see. Without a leader it returns all others, because a
// removed node still takes part in gossip.
func (mo *Monitor) missingMembers() []cluster.BundleMember {
	_, led := mo.cfg.Control.Leader()
	return slices.DeleteFunc(slices.Clone(*mo.cfg.Guard.members.Load()), func(m cluster.BundleMember) bool {
		return m.NodeID == mo.cfg.Self.Node || led && mo.cfg.Gossip.Alive(m.NodeID)
	})
}

// contact checks the rosters at the possible addresses of missing members, and hands new addresses to gossip.
func (mo *Monitor) contact(ctx context.Context, missing []cluster.BundleMember, found []discover.Found) error {
	cfg, err := mo.cfg.Dir.LoadConfig() // an operator can name peers while the node runs
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(slices.Clone(found), func(f discover.Found) bool {
		addr, _ := mo.cfg.Gossip.ClusterAddr(f.Node)
		return mo.cfg.Gossip.Alive(f.Node) && addr == f.Addr
	})
	addrs := nodedir.WithPort(slices.Concat(mo.cfg.Guard.cfg.Peers, cfg.Peers, addressesOf(found)), cluster.Port)
	seeds := nodedir.WithPort(addrs, cluster.GossipPort)
	for _, m := range sample(missing) {
		if addr, ok := mo.cfg.Gossip.ClusterAddr(m.NodeID); ok {
			m.Addr = addr
		}
		addrs = append(addrs, m.Addr)
	}
	if _, err := mo.cfg.Guard.CheckRosters(ctx, slices.Compact(slices.Sorted(slices.Values(addrs)))); err != nil {
		return err
	}
	mo.found.Store(&seeds)
	return nil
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

// sample shuffles all and returns at most searchBatch of them.
func sample[T any](all []T) []T {
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(len(all), searchBatch)]
}

// Seeds returns the members' gossip addresses, or those in node.json while this node does not know its cluster.
// It adds the addresses that SearchPeers has found.
func (mo *Monitor) Seeds() []string {
	out := mo.cfg.Self.Seeds
	err := mo.cfg.Control.Recall(func(v *fsm.View) error {
		if _, known := fsm.TheCluster(v); known {
			out = nil
		}
		for _, m := range fsm.Members.Scan(v, "") {
			out = append(out, m.Gossip)
		}
		return nil
	})
	if err != nil && !errors.Is(err, raftnode.ErrReplaying) {
		mo.cfg.Log.Warn("members cannot be read", "err", err)
	}
	if found := mo.found.Load(); found != nil {
		return slices.Concat(*found, out)
	}
	return out
}

// AnswerDiscovery answers multicast queries until ctx ends.
func (mo *Monitor) AnswerDiscovery(ctx context.Context) error {
	self := mo.cfg.Self
	return discover.Announce(ctx, discover.Found{
		Cluster: self.ClusterID, Node: self.Node, Region: self.Region, Addr: net.JoinHostPort(self.Advertise, cluster.Port),
	}, mo.cfg.Log)
}
