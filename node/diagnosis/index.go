package diagnosis

import (
	"fmt"
	"slices"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

// unavailableIndex reports a placed index group without a leader.
func (d *diagnosis) unavailableIndex(g admin.Group) {
	down := slices.DeleteFunc(slices.Clone(g.Voters), func(node fsm.NodeID) bool {
		return slices.ContainsFunc(d.Members, func(m admin.Member) bool { return m.Node == node && m.Health == "alive" })
	})
	do := "An election should complete within seconds. If not, check port 8443 between " + words.Listed(g.Voters) + "."
	if alive, quorum := len(g.Voters)-len(down), len(g.Voters)/2+1; alive < quorum {
		do = fmt.Sprintf("%d of its %s are alive and %d are needed: start %s. If they are permanently lost, "+
			"run `hive recover`.", alive, words.Plural(len(g.Voters), "voter"), quorum, words.Listed(down))
	}
	d.add(id("no-leader", g.Group), fmt.Sprintf("No leader in %s.", g.Group),
		"Requests for its key range fail on all nodes: see `hive index list`.", do)
}
