package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"time"

	"hive/fsm"
	"hive/gossip"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
	"hive/node/nodedir"
	"hive/raftnode"
)

// A cluster that has lost its quorum for good begins a new *era*: for each Raft group, the survivor with the longest log goes on alone
// (raftnode.Refound), and the others set their logs aside and join it. An operator's `hive recover` gives all survivors the same order.
// Each carries it out when it begins again, because a group must not run meanwhile. Gossip tells the era, so a survivor that the order
// has not reached follows, and a node that was given up notices that the cluster went on without it.

// fileRecovery has a recoveryOrder until it is carried out.
const fileRecovery = "recovery.json"

// recoveryOrder says how an era begins.
type recoveryOrder struct {
	Era   int64                      `json:"era"`
	Heads map[fsm.GroupID]fsm.NodeID `json:"heads"` // whose log each group goes on with
	Lost  []fsm.NodeID               `json:"lost"`
	Seeds []string                   `json:"seeds"`          // gossip addresses of the survivors
	Begun bool                       `json:"begun"`          // else the order is only known, and nothing follows from it
	Done  map[fsm.GroupID]string     `json:"done,omitempty"` // where the group's old directory is
}

// beginEra carries out an order to begin a new era. It continues where an earlier attempt was interrupted.
func (n *Node) beginEra() error {
	var order recoveryOrder
	err := n.dir.ReadJSON(fileRecovery, &order)
	if errors.Is(err, os.ErrNotExist) || err == nil && !order.Begun {
		return nil
	}
	if err != nil {
		return err
	}
	if order.Era <= n.cfg.Era {
		return nil // endRecovery has yet to remove the lost members
	}
	boot, err := bootID()
	if err != nil {
		return err
	}
	if order.Done == nil {
		order.Done = map[fsm.GroupID]string{}
	}
	for i := range n.cfg.IndexGroups + 1 {
		id, class := groupAt(i)
		if _, done := order.Done[id]; done {
			continue
		}
		cfg := n.groupConfig(id, class, boot)
		if order.Heads[id] == n.cfg.Node {
			cfg.Listener = idleListener{}
			order.Done[id], err = raftnode.Refound(cfg)
		} else {
			order.Done[id], err = raftnode.SetAside(cfg.Dir)
		}
		if err != nil {
			return fmt.Errorf("begin a new era: %w", err)
		}
		n.log.Warn("the group begins a new era", "group", id, "goes_on_with", order.Heads[id], "old_log", order.Done[id])
		if err := n.dir.WriteJSON(fileRecovery, order); err != nil {
			return err
		}
	}
	n.cfg.Era, n.cfg.Seeds = order.Era, order.Seeds
	return n.dir.RewriteConfig(func(c *nodedir.Config) { c.Era, c.Seeds = order.Era, order.Seeds })
}

// idleListener stands for the connections of a group that does not run.
type idleListener struct{ net.Listener }

// endRecovery removes the lost members once the control group has a leader again, and then forgets the order.
func (n *Node) endRecovery(ctx context.Context) error {
	var order recoveryOrder
	err := n.dir.ReadJSON(fileRecovery, &order)
	if errors.Is(err, os.ErrNotExist) || err == nil && !order.Begun {
		return nil
	}
	for err == nil && order.Heads[fsm.ControlGroup] == n.cfg.Node {
		attempt, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
		failed := n.registry.Recover(attempt, order.Era, order.Lost)
		cancel()
		if failed == nil {
			n.log.Warn("the cluster has recovered without a quorum", "era", order.Era, "lost", order.Lost)
			break
		}
		n.log.Warn("lost members are not removed yet", "err", failed)
		select {
		case <-time.After(retryEvery):
		case <-ctx.Done():
			return nil
		}
	}
	return errors.Join(err, n.dir.Remove(fileRecovery))
}

// elsewhen reports whether a node has not reached this node's era, as far as gossip tells.
func (n *Node) elsewhen(node fsm.NodeID) bool {
	if n.cfg.Era == 0 || node == n.cfg.Node {
		return false
	}
	m, seen := n.gossip.Member(node)
	return !seen || m.Meta.Era != n.cfg.Era
}

// followEra notices that others have begun a later era.
func (n *Node) followEra(ctx context.Context) error {
	for {
		changed := n.gossip.Changed()
		for _, m := range n.gossip.Members() {
			if m.Meta.Era <= n.cfg.Era || m.State == gossip.Dead {
				continue
			}
			err := n.enterEra(ctx, m)
			if err == nil || ctx.Err() != nil {
				return nil // the node ends
			}
			n.log.Warn("the cluster has begun a new era, and this node cannot follow yet", "era", m.Meta.Era, "told_by", m.Node, "err", err)
		}
		select {
		case <-changed:
		case <-time.After(followEvery):
		case <-ctx.Done():
			return nil
		}
		select { // combines a burst of changes
		case <-time.After(followPause):
		case <-ctx.Done():
			return nil
		}
	}
}

// errElsewhen is the answer of a node that cannot say yet who belongs to its era.
var errElsewhen = errors.New("it does not know its members yet")

// enterEra follows into the era of another node if the cluster still lists this node. Otherwise this node ends for good, because its
// data is that of a cluster that does not exist any more.
func (n *Node) enterEra(ctx context.Context, told gossip.Member) error {
	var order recoveryOrder
	if err := n.dir.ReadJSON(fileRecovery, &order); err == nil && order.Era == told.Meta.Era {
		return n.startEra(order)
	}
	// The roster also tells this node from a replacement with its name. Older versions answer only the question below.
	if _, err := n.checkRosters(ctx, []string{told.Meta.Addr}); err != nil || n.standing.evicted.Load() {
		return err
	}
	var have eraMembers
	err := httpjson.Get(ctx, n.port.Client(), "https://"+string(told.Node)+"/era", &have)
	if httpjson.HasStatus(err, http.StatusForbidden) {
		have, err = eraMembers{Era: told.Meta.Era, Members: []fsm.NodeID{told.Node}}, nil
	}
	if err != nil {
		return err
	}
	if have.Era != told.Meta.Era {
		return errElsewhen
	}
	if slices.Contains(have.Members, n.cfg.Node) {
		return n.startEra(recoveryOrder{Era: told.Meta.Era, Seeds: []string{told.Addr}})
	}
	n.evict(told.Meta.Era)
	return nil
}

// startEra has the node begin again in the order's era.
func (n *Node) startEra(order recoveryOrder) error {
	order.Begun = true
	if err := n.dir.WriteJSON(fileRecovery, order); err != nil {
		return err
	}
	n.endToBeginAgain()
	return nil
}

// eraMembers is the answer of GET /era: who belongs to the era that this node's state knows.
type eraMembers struct {
	Era     int64        `json:"era"`
	Members []fsm.NodeID `json:"members"`
}

func (n *Node) serveEra(w http.ResponseWriter, _ *http.Request) {
	var out eraMembers
	err := n.control.Recall(func(v *fsm.View) error {
		c, _ := fsm.TheCluster(v)
		out.Era = c.Era
		out.Members = cluster.MemberIDs(v)
		return nil
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	httpjson.Write(w, n.log, out)
}
