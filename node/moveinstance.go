package node

import (
	"context"

	"hive/fsm"
	"hive/vm"
)

// moveInstance has a running instance go on on another node. pause is how long its guest stood still, in ms.
func (n *Node) moveInstance(ctx context.Context, i fsm.Instance, to fsm.NodeCapacity, tell func(percent int)) (pause int64, err error) {
	progress := func(m vm.Moving) {
		if m.Total > 0 {
			tell(int(100 - 100*m.Left/m.Total))
		}
	}
	var done vm.Moving
	if i.Node != n.cfg.Node {
		done, err = vm.AskToMove(ctx, n.port.Client(), "https://"+string(i.Node), i.ID, to, progress)
		return done.Pause, err
	}
	agent := n.guests.agent.Load()
	if agent == nil {
		return 0, errNoGuests
	}
	done, err = agent.Move(ctx, i.ID, to, progress)
	return done.Pause, err
}
