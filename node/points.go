package node

import (
	"hive/fsm"
	"hive/service/cloudwatch/points"
)

// pointsDir has the file with the data points of metrics, in the node's directory.
const pointsDir = "metrics"

func (n *Node) newPoints() *points.Store {
	return points.New(points.Config{
		Node: n.cfg.Node, Dir: n.dir.Path(pointsDir), Client: n.port.Client(), Members: n.allMembers, Alive: n.alive,
		Clock: n.clock.Now, ExpiryClock: n.clock.Expiry, Log: n.log,
	})
}

// allMembers returns the cluster's nodes.
func (n *Node) allMembers() (out []fsm.NodeID) {
	err := n.control.Recall(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			out = append(out, id)
		}
		return nil
	})
	if err != nil {
		return nil // the state is closed
	}
	return out
}
