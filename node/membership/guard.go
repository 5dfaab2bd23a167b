// Package membership keeps a node in contact with its cluster, and stops it once it is no longer a member.
//
// A node that was removed, or left out of a recovery, must not serve its old state. After a key rotation it can use
// neither gossip nor mutual TLS. So every member publishes a signed roster, and every node reads its peers' rosters
// before it starts and while it has no contact with them.
package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"hive/gossip/discover"
	"hive/internal/supervise"
	"hive/node/cluster"
	"hive/node/nodedir"
)

// ErrEvicted is Run's answer for a node that is no longer a member when it starts.
var ErrEvicted = errors.New("this node is no longer a member of its cluster")

// GuardConfig has the dependencies of Guard.
type GuardConfig struct {
	Dir   nodedir.Dir
	Peers []string // in addition to those in node.json
	Stop  func()   // stops the daemon
	Log   *slog.Logger
}

// Guard stops a node that is no longer a member. It needs neither Raft nor gossip.
type Guard struct {
	cfg     GuardConfig
	roster  atomic.Pointer[nodedir.SavedRoster]
	members atomic.Pointer[[]cluster.BundleMember] // from the settings, which are readable without a leader
	evicted atomic.Bool
}

// NewGuard returns a new Guard.
func NewGuard(cfg GuardConfig) *Guard { return &Guard{cfg: cfg} }

// Evicted reports whether this node is known not to be a member.
func (g *Guard) Evicted() bool { return g.evicted.Load() }

// SetMembers records the members of new settings.
func (g *Guard) SetMembers(members []cluster.BundleMember) { g.members.Store(&members) }

// CheckRecorded returns ErrEvicted if an earlier run has recorded an eviction.
func (g *Guard) CheckRecorded(self nodedir.Config) error {
	if self.Superseded == "" {
		return nil
	}

	g.evicted.Store(true) // the last run may have been killed before it stopped its guests
	return fmt.Errorf("%w: %s", ErrEvicted, self.Superseded)
}

// CheckPeers refuses to start a node that a reachable peer proves to be no member. It runs before any port is open.
// A node that reaches nobody starts, because a whole cluster must be able to start in any order.
func (g *Guard) CheckPeers(ctx context.Context, self nodedir.Config) error {
	g.roster.Store(g.cfg.Dir.LoadRoster(self))
	bundle, unknown := g.cfg.Dir.Bundle(self) // package settings reports the error
	g.members.Store(&bundle.Members)
	addrs := nodedir.WithPort(slices.Concat(g.cfg.Peers, self.Peers), cluster.Port)
	for _, m := range bundle.Members {
		if m.NodeID != self.Node {
			addrs = append(addrs, m.Addr)
		}
	}
	complete, err := g.CheckRosters(ctx, addrs)
	if err == nil && ctx.Err() == nil && (!complete || unknown != nil) {
		_, err = g.CheckRosters(ctx, addressesOf(g.multicast(ctx, self)))
	}
	if err != nil || !g.evicted.Load() {
		return err
	}
	cfg, err := g.cfg.Dir.LoadConfig()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrEvicted, err)
	}
	return fmt.Errorf("%w: %s", ErrEvicted, cfg.Superseded)
}

// multicast returns the other nodes that claim to be of this cluster. The claim gives them no trust.
func (g *Guard) multicast(ctx context.Context, self nodedir.Config) []discover.Found {
	if net.ParseIP(self.Advertise).IsLoopback() {
		return nil // its cluster is on this host, so it has nothing to ask the network
	}
	// The library waits for its timeout even when it is cancelled.
	found, _, err := discover.Find(context.WithoutCancel(ctx), discover.Query{Timeout: multicastWait})
	if err != nil {
		g.cfg.Log.Debug("cannot search by multicast", "err", err)
	}
	own := net.JoinHostPort(self.Advertise, cluster.Port)
	return slices.DeleteFunc(found, func(f discover.Found) bool { return f.Cluster != self.ClusterID || f.Addr == own })
}

// rosterTimeout limits the wait for a node that accepts connections but does not answer.
const rosterTimeout = 3 * time.Second

// CheckRosters reads the rosters at some cluster ports, and evicts this node if one proves that it is no member.
// It reports whether all of them have answered.
func (g *Guard) CheckRosters(ctx context.Context, addrs []string) (complete bool, err error) {
	cfg, err := g.cfg.Dir.LoadConfig() // signing keys may have been rotated since the start
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, rosterTimeout)
	defer cancel()
	var failed atomic.Bool
	var work supervise.WaitGroup
	for _, addr := range addrs {
		work.Go(func() {
			var roster cluster.Roster
			signed, err := cluster.FetchRoster(ctx, addr)
			if err == nil {
				roster, err = signed.Verify(cfg.ClusterID, cfg.SigningKey, cfg.OtherSigningKey)
			}
			if err != nil {
				failed.Store(true)
				g.cfg.Log.Debug("no list of members", "from", addr, "err", err)
			} else if roster.Evicts(cfg.Node, g.roster.Load().Roster) {
				g.Evict(roster.Era)
			}
		})
	}
	work.Wait()
	return !failed.Load(), nil
}

// Evict stops the node permanently. era is that of the cluster that no longer lists it.
func (g *Guard) Evict(era int64) {
	if g.evicted.Swap(true) {
		return
	}
	defer g.cfg.Stop()
	why, err := g.cfg.Dir.Supersede(era)
	g.cfg.Log.Error("stopping this node and its instances", "reason", why)
	if err != nil {
		g.cfg.Log.Error("cannot record that this node was removed: do not start it again", "err", err)
	}
}
