package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
	"hive/node/nodedir"
)

// A node that the cluster has removed, or was recovered without, must not serve its old state. After a rotation it can
// use neither gossip nor mutual TLS. So every member publishes a signed roster, and every node reads the rosters of
// its peers before it starts and while it lacks contact with them (search.go).

// standing is what a node knows about its own membership.
type standing struct {
	roster  atomic.Pointer[nodedir.SavedRoster]
	evicted atomic.Bool
}

// keepRoster signs and saves the roster whenever the members or the signing key change.
func (n *Node) keepRoster(ctx context.Context) error {
	for {
		changed := n.control.Changed(fsm.ClusterTable)
		var retry <-chan time.Time
		if err := n.saveRoster(); err != nil {
			n.log.Warn("cannot save the list of members; retrying", "err", err)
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

func (n *Node) saveRoster() error {
	known, next := n.standing.roster.Load(), nodedir.SavedRoster{}
	err := n.control.View(func(v *fsm.View) error {
		next.Roster = cluster.RosterOf(v)
		if next.Compare(known.Roster) < 0 || !next.Lists(n.cfg.Node, known.Members[n.cfg.Node]) {
			return nil // the node is still catching up, or is evicted below
		}
		signed, err := cluster.SignRoster(v, n.box)
		next.Signed = &signed
		return err
	})
	if err != nil {
		return err
	}
	if next.Evicts(n.cfg.Node, known.Roster) {
		n.evict(next.Era)
	}
	if next.Signed == nil {
		return nil
	}
	n.standing.roster.Store(&next)
	return n.dir.WriteRoster(next)
}

func (n *Node) serveRoster(w http.ResponseWriter, _ *http.Request) {
	signed := n.standing.roster.Load().Signed
	if signed == nil {
		http.Error(w, "this node has not caught up with its cluster yet", http.StatusServiceUnavailable)
		return
	}
	httpjson.Write(w, n.log, signed)
}

// rosterTimeout limits the wait for a node that accepts connections but does not answer.
const rosterTimeout = 3 * time.Second

// checkRosters reads the rosters at some cluster ports, and evicts this node if one proves that it is no member.
// It reports whether all of them have answered.
func (n *Node) checkRosters(ctx context.Context, addrs []string) (complete bool, err error) {
	cfg, err := n.dir.LoadConfig() // n.cfg keeps signing keys that were retired since the start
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
				n.log.Debug("no list of members", "from", addr, "err", err)
			} else if roster.Evicts(cfg.Node, n.standing.roster.Load().Roster) {
				n.evict(roster.Era)
			}
		})
	}
	work.Wait()
	return !failed.Load(), nil
}

// evict stops the node for good. era is that of the cluster that no longer lists it.
func (n *Node) evict(era int64) {
	if n.standing.evicted.Swap(true) {
		return
	}
	defer n.stop()
	why, err := n.dir.Supersede(era)
	n.log.Error("stopping this node and its guests", "reason", why)
	if err != nil {
		n.log.Error("cannot record that this node is no member: do not start it again", "err", err)
	}
}

// ErrEvicted is Run's answer for a node that is no longer a member when it starts.
var ErrEvicted = errors.New("this node is no longer a member of its cluster")

// clearEvicted kills the guests of an evicted node and removes their networks and public addresses. Guests outlive the
// daemon, and the cluster runs these instances elsewhere.
func (n *Node) clearEvicted() error {
	if !n.standing.evicted.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), stageDeadline)
	defer cancel()
	if err := ClearHost(ctx, n.opts.Dir, n.log); err != nil {
		return fmt.Errorf("stop the guests of a node that is no member: %w", err)
	}
	return nil
}
