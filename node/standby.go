package node

import (
	"errors"

	"hive/fsm"
)

var errStandby = errors.New("this cluster was restored from a backup and is in standby: " +
	"see `hive backup promote --help`")

// checkPromoted returns errStandby while the cluster must not contact what it shares with its original.
func (n *Node) checkPromoted() error {
	return n.control.View(func(v *fsm.View) error {
		if fsm.InStandby(v) {
			return errStandby
		}
		return nil
	})
}

// openTargetSecret opens the address or a credential of an external target. A cluster in standby gets none, so it
// treats the target as unreachable and keeps what is due.
func (n *Node) openTargetSecret(sealed []byte, context string) ([]byte, error) {
	if err := n.checkPromoted(); err != nil {
		return nil, err
	}
	return n.box.Open(sealed, context)
}
