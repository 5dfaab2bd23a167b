package membership

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/seal"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
	"hive/node/nodedir"
)

// Control is the control group.
type Control interface {
	View(func(*fsm.View) error) error
	Recall(func(*fsm.View) error) error
	Changed(...fsm.AnyTable) <-chan struct{}
	Leader() (fsm.NodeID, bool)
}

// Gossip reports the liveness and metadata of the nodes.
type Gossip interface {
	Alive(fsm.NodeID) bool
	ClusterAddr(fsm.NodeID) (string, bool)
}

// MonitorConfig has the dependencies of Monitor.
type MonitorConfig struct {
	Self          nodedir.Config
	FormerAddress string // see ResolveAddress
	Guard         *Guard
	Dir           nodedir.Dir
	Control       Control
	Gossip        Gossip
	Registry      *cluster.Registry
	Sealer        *seal.Box
	Log           *slog.Logger
}

// Monitor publishes this node's address and roster, and searches for missing members.
type Monitor struct {
	cfg   MonitorConfig
	found atomic.Pointer[[]string] // gossip addresses from multicast and from the operator
}

// NewMonitor returns a new Monitor.
func NewMonitor(cfg MonitorConfig) *Monitor { return &Monitor{cfg: cfg} }

// Register adds the routes of the cluster port.
func (mo *Monitor) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET "+cluster.RosterPath, mo.serveRoster)
}

// retryEvery is the pause before a failed step is retried.
const retryEvery = 2 * time.Second

// PublishAddress updates this node's member record when its address, its capabilities or its version have changed.
func (mo *Monitor) PublishAddress(ctx context.Context) error {
	for {
		changed := mo.cfg.Control.Changed(fsm.Members)
		done, err := mo.updateRecord(ctx)
		if err != nil {
			mo.cfg.Log.Warn("the new address cannot be recorded", "err", err)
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

func (mo *Monitor) updateRecord(ctx context.Context) (done bool, err error) {
	known := false
	err = mo.cfg.Control.View(func(v *fsm.View) error {
		known = fsm.Members.Has(v, mo.cfg.Self.Node)
		return nil
	})
	if err != nil || !known {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	addr := net.JoinHostPort(mo.cfg.Self.Advertise, cluster.Port)
	gossip := net.JoinHostPort(mo.cfg.Self.Advertise, cluster.GossipPort)
	err = mo.cfg.Registry.Update(ctx, mo.cfg.Self.Node, func(m *fsm.Member) bool {
		same := m.Addr == addr && m.Gossip == gossip && m.Version == cluster.Version && slices.Equal(m.Caps, mo.cfg.Self.Caps)
		m.Addr, m.Gossip, m.Version, m.Caps = addr, gossip, cluster.Version, mo.cfg.Self.Caps
		return !same
	})
	return err == nil, err
}

// PublishRoster signs and saves the roster whenever the members or the signing key change.
func (mo *Monitor) PublishRoster(ctx context.Context) error {
	for {
		changed := mo.cfg.Control.Changed(fsm.ClusterTable)
		var retry <-chan time.Time
		if err := mo.saveRoster(); err != nil {
			mo.cfg.Log.Warn("cannot save the list of members; retrying", "err", err)
			retry = time.After(retryEvery)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
			return nil
		}
	}
}

func (mo *Monitor) saveRoster() error {
	known, next := mo.cfg.Guard.roster.Load(), nodedir.SavedRoster{}
	err := mo.cfg.Control.View(func(v *fsm.View) error {
		next.Roster = cluster.RosterOf(v)
		if next.Compare(known.Roster) < 0 || !next.Lists(mo.cfg.Self.Node, known.Members[mo.cfg.Self.Node]) {
			return nil // the node is still catching up, or is evicted below
		}
		signed, err := cluster.SignRoster(v, mo.cfg.Sealer)
		next.Signed = &signed
		return err
	})
	if err != nil {
		return err
	}
	if next.Evicts(mo.cfg.Self.Node, known.Roster) {
		mo.cfg.Guard.Evict(next.Era)
	}
	if next.Signed == nil {
		return nil
	}
	mo.cfg.Guard.roster.Store(&next)
	return mo.cfg.Dir.WriteRoster(next)
}

func (mo *Monitor) serveRoster(w http.ResponseWriter, _ *http.Request) {
	signed := mo.cfg.Guard.roster.Load().Signed
	if signed == nil {
		http.Error(w, "this node has not caught up with its cluster yet", http.StatusServiceUnavailable)
		return
	}
	httpjson.Write(w, mo.cfg.Log, signed)
}
