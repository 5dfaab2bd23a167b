package operator

import (
	"hive/fsm"
	"hive/node/admin"
)

// absentGuests lists the instances that are still on absent nodes.
func absentGuests(v *fsm.View) (out []admin.AbsentGuests) {
	for node, x := range fsm.HostLeases.Scan(v, "") {
		if !x.Absent {
			continue
		}
		row := admin.AbsentGuests{Node: node}
		for id, i := range fsm.Instances.By(v, fsm.ByNode, string(node)) {
			switch {
			case !i.Runs():
			case x.Unfenced(id) && fsm.Members.Has(v, node):
				row.Unfenced = append(row.Unfenced, id)
			case !x.Revoked && (x.For > 0 || x.Terms.WitnessesOf(id) != nil):
				row.Waiting = append(row.Waiting, id)
			default:
				row.Fenced = append(row.Fenced, id)
			}
		}
		if len(row.Unfenced)+len(row.Waiting)+len(row.Fenced) > 0 {
			out = append(out, row)
		}
	}
	return out
}
