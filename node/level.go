package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/fsm"
	"hive/node/cluster"
	"hive/raftnode"
)

// readable refuses log entries that a member of an older version could not read.
func (n *Node) readable(entry []byte) error {
	if n.reached(fsm.Level) {
		return nil
	}
	level, err := n.clusterLevel()
	if errors.Is(err, raftnode.ErrReplaying) { // it is shown as soon as there is a leader
		select {
		case <-n.control.Ready():
			level, err = n.clusterLevel()
		case <-time.After(cluster.ProposeTimeout):
			err = fmt.Errorf("%w: %w", raftnode.ErrNoLeader, err)
		}
	}
	if err != nil {
		return err
	}
	return fsm.CheckLevel(level, entry)
}

// reached reports whether every member can read what versions of a level write. Once true, it stays true.
func (n *Node) reached(level int) bool {
	if int(n.knownLevel.Load()) >= level {
		return true
	}
	have, err := n.clusterLevel()
	return err == nil && have >= level
}

// upgraded reports whether no member runs 0.1.0.
func (n *Node) upgraded() bool { return n.reached(2) }

// knownUpgraded is upgraded for callers that must not read the state. It may lag behind.
func (n *Node) knownUpgraded() bool { return n.knownLevel.Load() >= 2 }

// clusterLevel returns the cluster's level. A cluster that is being founded has this version's. Only a level that is recorded is
// remembered, because the state of a node that joins is empty too.
func (n *Node) clusterLevel() (int, error) {
	level := fsm.Level
	err := n.control.Recall(func(v *fsm.View) error {
		if c, ok := fsm.TheCluster(v); ok {
			level = max(c.Level, 1)
			for known := n.knownLevel.Load(); known < int64(level); known = n.knownLevel.Load() {
				n.knownLevel.CompareAndSwap(known, int64(level))
			}
		}
		return nil
	})
	return level, err
}

// awayFor is how long a dead member of an older version, or of one that is not known, delays the cluster's level. When it comes
// back later, it must be upgraded.
const awayFor = 10 * time.Minute

// keepLevel raises the cluster's level once all members can read more. Only the control group's leader does so.
func (n *Node) keepLevel(ctx context.Context) error {
	away := map[fsm.NodeID]time.Time{} // since when this node, as the leader, has found a member to be dead
	return n.follow(ctx, "the cluster's level cannot be raised", []fsm.AnyTable{fsm.Members}, func(ctx context.Context) error {
		if n.reached(fsm.Level) || !n.control.IsLeader() {
			clear(away)
			return nil
		}
		now, have := fsm.Level, 0
		err := n.control.View(func(v *fsm.View) error {
			c, _ := fsm.TheCluster(v)
			have = max(c.Level, 1)
			for id := range fsm.Members.Scan(v, "") {
				now = min(now, n.levelOf(id, away))
			}
			return nil
		})
		if err != nil || now <= have {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
		defer cancel()
		if have == 1 && now >= 3 {
			if err := n.registry.KeepFirstDefaults(ctx); err != nil && !errors.Is(err, fsm.ErrExists) {
				return err
			}
		}
		if err := n.control.Propose(ctx, &fsm.RaiseLevel{Level: now}); err != nil && !errors.Is(err, fsm.ErrExists) {
			return err
		}
		n.log.Info("all nodes can read what this version writes: its new features can be used", "level", now)
		return nil
	})
}

// levelOf returns the level of a member's version. A member that has been away for long delays nobody.
func (n *Node) levelOf(id fsm.NodeID, away map[fsm.NodeID]time.Time) int {
	m, seen := n.gossip.Member(id)
	if n.alive(id) {
		delete(away, id)
		return max(m.Meta.Level, 1)
	}
	if seen && m.Meta.Level >= fsm.Level {
		return m.Meta.Level
	}
	if away[id].IsZero() {
		away[id] = time.Now()
	}
	if time.Since(away[id]) < awayFor {
		return 1
	}
	return fsm.Level
}
