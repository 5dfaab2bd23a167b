package node

import (
	"context"
	"errors"
	"time"

	"hive/fsm"
	"hive/internal/tick"
	"hive/node/cluster"
)

// leadersEvery is the interval between checks of the groups' leaders.
const leadersEvery = time.Second

// recordLeaders records in the control group which groups this node leads, so that each change of leadership becomes
// an event.
func (n *Node) recordLeaders(ctx context.Context) error {
	for {
		select {
		case <-tick.After(leadersEvery):
		case <-ctx.Done():
			return nil
		}
		for _, g := range n.groups {
			now, leads := g.Leads()
			if !leads {
				continue
			}
			known, term := fsm.NodeID(""), uint64(0)
			err := n.control.View(func(v *fsm.View) error { known, term = fsm.LeaderKnown(v, g.id); return nil })
			if err != nil { // the state may be under reconstruction
				n.log.Debug("who leads is not recorded", "group", g.id, "err", err)
				continue
			}
			if known == n.cfg.Node || term >= now {
				continue
			}
			short, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
			err = n.control.Propose(short, &fsm.RecordLeader{Group: g.id, Node: n.cfg.Node, Term: now})
			cancel()
			if err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict) {
				n.log.Warn("who leads is not recorded", "group", g.id, "err", err)
			}
		}
	}
}
