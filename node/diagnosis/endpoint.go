package diagnosis

import "fmt"

func (d *diagnosis) endpoint() {
	if e := d.Endpoint; e.Address != "" && e.Holder == "" && d.Formed && len(d.Nodes) > 0 && !d.InStandby() {
		d.add("no-floating-address", fmt.Sprintf("No reachable node holds the floating address %s.", e.Address),
			"Clients can reach the API and the console only at the nodes' own addresses.",
			"A failover takes up to 5 seconds. It needs a quorum, and a ready node with the api capability in that network.")
	}
}
