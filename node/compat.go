package node

import (
	"hive/fsm"
	"hive/node/cluster"
)

// tuningAt returns the settings that belong to a view. n.tuning can lag behind the state, and in that moment an
// upgraded cluster would act on new defaults that its operator has not chosen.
func (n *Node) tuningAt(v *fsm.View) cluster.Tuning {
	c, _ := fsm.TheCluster(v)
	if !fsm.LevelReached(v, 2) {
		return n.tuning.Load().WithFirstDefaults()
	}
	if c.Settings.Epoch > n.epoch.Load() {
		if b, err := cluster.VerifyBundle(c.Settings.Bundle, c.SigningKey); err == nil { // otherwise the Keeper stops the node
			return b.Tuning
		}
	}
	return *n.tuning.Load()
}

// tuningNow is tuningAt for callers outside of a view.
func (n *Node) tuningNow() (t cluster.Tuning) {
	if err := n.control.Recall(func(v *fsm.View) error { t = n.tuningAt(v); return nil }); err != nil {
		return *n.tuning.Load() // the state is being rebuilt, so nothing newer is known
	}
	return t
}
