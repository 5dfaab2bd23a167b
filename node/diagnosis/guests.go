package diagnosis

import (
	"fmt"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

const fencedCosts = "A fenced instance has no network access, and its disk I/O is paused."

// absentGuests names the instances of absent nodes.
func (d *diagnosis) absentGuests() {
	for _, a := range d.Absent {
		if len(a.Fenced) > 0 {
			d.add(id("fenced-instances", a.Node),
				fmt.Sprintf("Instances on %s are fenced or down: %s.", a.Node, words.Listed(a.Fenced)), fencedCosts,
				"They restart on a node with free capacity if a majority of their volumes' replicas is reachable: "+
					"see `hive instance why`. Or bring the node back.")
		}
		if len(a.Waiting) > 0 {
			d.add(id("waiting-instances", a.Node),
				fmt.Sprintf("Instances are waiting for the daemon of %s: %s.", a.Node, words.Listed(a.Waiting)),
				"They cannot be modified, and their disk I/O is paused while the daemon is down.",
				"Start the daemon, or check its disk and port 8443. After instances.restart-after they restart elsewhere.")
		}
		if len(a.Unfenced) > 0 {
			d.add(id("unfenced-instances", a.Node),
				fmt.Sprintf("Instances without auto-recovery may still run on %s: %s.", a.Node, words.Listed(a.Unfenced)),
				"They are never fenced, so they cannot be stopped or started elsewhere while the node is unreachable.",
				"Bring the node back."+d.whenLed(fmt.Sprintf(" Or power its host off and run `hive node remove %s`.", a.Node)))
		}
	}
}

// unleased describes a node that cannot renew its lease.
func (d *diagnosis) unleased(node fsm.NodeID, t admin.Trouble) {
	what := fmt.Sprintf("%s has been unable to renew its lease%s (%s).", node, d.since(t), t.Cause)
	costs := "Its instances keep running but cannot be modified."
	if len(t.Instances) > 0 {
		what, costs = fmt.Sprintf("%s Fenced instances: %s.", what, words.Listed(t.Instances)), fencedCosts
	}
	d.add(troubleID(node, t), what, costs, "Restore the quorum, or check the node's disk and port 8443 in both directions.")
}
