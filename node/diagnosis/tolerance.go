package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// SinglePoint is a function of the cluster that stops when any one of some nodes fails.
type SinglePoint struct {
	Stops string       `json:"stops"`
	Nodes []fsm.NodeID `json:"nodes"`
	do    string
}

func (p SinglePoint) String() string {
	names := make([]string, len(p.Nodes))
	for i, node := range p.Nodes {
		names[i] = string(node)
	}
	return fmt.Sprintf("A failure of %s stops %s.", strings.Join(names, " or "), p.Stops)
}

// SinglePoints returns the single points of failure in the cluster's layout, as if all members were up. It returns nil
// while the layout is not known, and an empty list if the cluster survives the failure of any one node.
func SinglePoints(s admin.Status) []SinglePoint {
	if !s.Formed || s.Places == nil {
		return nil
	}
	// fewerThan returns the matching members if there are too few of them.
	fewerThan := func(enough int, match func(admin.Member) bool) (nodes []fsm.NodeID) {
		for _, m := range s.Members {
			if match(m) {
				nodes = append(nodes, m.Node)
			}
		}
		if len(nodes) >= enough {
			return nil
		}
		return nodes
	}
	with := func(caps ...string) func(admin.Member) bool {
		return func(m admin.Member) bool {
			return !slices.ContainsFunc(caps, func(c string) bool { return !slices.Contains(m.Caps, c) })
		}
	}
	const storage = "Enable the s3 capability on three nodes (`hive config`), then run `hive placement grow`."
	return slices.DeleteFunc([]SinglePoint{
		{"all changes (Raft quorum)", fewerThan(3, func(m admin.Member) bool { return m.Suffrage == "Voter" }),
			"Three voters are required. A new node is promoted once it has caught up: see `hive raft list-peers`."},
		{"S3 and volume reads", s.Places.NeededForReads, storage},
		{"S3 writes and volume checkpoints", s.Places.NeededForWrites, storage},
		{"volume writes", fewerThan(3, with(cluster.CapEBS)), "Enable the ebs capability on three nodes (`hive config`)."},
		{"all instances", fewerThan(2, with(cluster.CapEC2, cluster.CapVPC)),
			"Enable the ec2 and vpc capabilities on another node (`hive config`)."},
		{"the AWS API on port 9999",
			fewerThan(2, with(cluster.CapAPI)), "Enable the api capability on another node (`hive config`)."},
	}, func(p SinglePoint) bool { return len(p.Nodes) == 0 })
}

// tolerance reports single points of failure where the cluster has enough nodes to do without them. Places that are
// vacant or being filled have their own problems and remedies.
func (d *diagnosis) tolerance() {
	if len(d.Members) < 3 || d.Places == nil || d.Places.Vacant+d.Places.Filling > 0 {
		return
	}
	for _, p := range SinglePoints(d.Status) {
		d.add(id("single-point", p.Stops), p.String(), "", d.orLed(p.do))
	}
}
