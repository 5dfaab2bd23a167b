package diagnosis

import (
	"fmt"
	"time"

	"hive/node/admin"
)

const setClock = "`timedatectl set-ntp true`"

func aboutClocks(t admin.Trouble) bool {
	return t.Kind == admin.TroubleClockSkew || t.Kind == admin.TroubleClockJump || t.Kind == admin.TroubleCADates
}

// clocks names each skewed node. What all nodes report alike is listed once.
func (d *diagnosis) clocks() {
	listed := map[string]bool{}
	for _, n := range d.Nodes {
		for _, t := range n.Troubles {
			switch {
			case t.Kind == admin.TroubleClockSkew:
				d.add(id(t.Kind, n.Node), fmt.Sprintf("The clock of %s is %s.", n.Node, t.Cause),
					"At a skew of 5 minutes or more, the node is not ready and rejects AWS requests. Nothing expires early.",
					fmt.Sprintf("Set the clock of %s: %s. The node recovers automatically.", n.Node, setClock))
			case listed[t.Kind]:
			case t.Kind == admin.TroubleClockJump:
				d.add(t.Kind,
					fmt.Sprintf("The cluster time jumped forward by %s: the clocks are wrong, or all nodes were off.", t.Cause),
					fmt.Sprintf("Expiry, scheduled snapshots and scheduled backups are paused for another %s.",
						time.Duration(t.Count)*time.Second),
					"If `date` is correct, no action is needed. Otherwise set the clocks before then: "+setClock+".")
			case t.Kind == admin.TroubleCADates:
				d.add(t.Kind,
					fmt.Sprintf("The cluster's CA certificate is %s.", t.Cause), "Clients reject HTTPS, and no node can join.",
					"If `date` is correct, run `hive key rotate ca` and give clients the new ca.pem. "+
						"Otherwise set the clocks: "+setClock+".")
			}
			listed[t.Kind] = true
		}
	}
}
