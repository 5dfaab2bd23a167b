package cluster

import (
	"cmp"
	"fmt"
	"slices"

	"hive/fsm"
)

// MaxVoters is the maximum number of voters in a Raft group, except for voters that an operator has fixed.
const MaxVoters = 5

// Server is a server in a Raft group's configuration.
type Server struct {
	Node  fsm.NodeID
	Voter bool
}

// Suffrage returns the server's voting right in Raft's terms.
func (s Server) Suffrage() string {
	if s.Voter {
		return "Voter"
	}
	return "Nonvoter"
}

// Seat is a member with the properties that decide whether it should vote.
type Seat struct {
	Node     fsm.NodeID
	Zone     string
	Suffrage string // the operator's choice; see fsm.SuffrageAuto
	Alive    bool
	Votes    bool // is a voter now
	Elsewhen bool // has not reached the cluster's era yet: see fsm.Recover
}

// WantedVoters chooses the voters of a group. It takes, in this order: members that the operator fixed as voters;
// current voters that are alive; other members that are alive, those from zones with the fewest voters first; and,
// while there is room, current voters that are dead. So only a live member replaces a dead voter.
func WantedVoters(seats []Seat) map[fsm.NodeID]bool {
	wanted := map[fsm.NodeID]bool{}
	zones := map[string]int{}
	take := func(s Seat) {
		wanted[s.Node] = true
		zones[s.Zone]++
	}
	for _, s := range seats {
		if s.Suffrage == fsm.SuffrageVoter {
			take(s)
		}
	}
	for len(wanted) < MaxVoters {
		rest := slices.DeleteFunc(slices.Clone(seats), func(s Seat) bool {
			return wanted[s.Node] || s.Suffrage != fsm.SuffrageAuto || (!s.Alive && !s.Votes)
		})
		if len(rest) == 0 {
			break
		}
		take(slices.MinFunc(rest, func(a, b Seat) int {
			return cmp.Or(rank(a)-rank(b), zones[a.Zone]-zones[b.Zone], cmp.Compare(a.Node, b.Node))
		}))
	}
	return wanted
}

func rank(s Seat) int {
	switch {
	case s.Alive && s.Votes:
		return 0
	case s.Alive:
		return 1
	default:
		return 2
	}
}

// Step is one change of a group's configuration.
type Step struct {
	Action string // AddNonvoter, AddVoter, DemoteVoter, RemoveServer
	Node   fsm.NodeID
}

// Actions of a Step, with Raft's names.
const (
	AddNonvoter  = "AddNonvoter"
	AddVoter     = "AddVoter"
	DemoteVoter  = "DemoteVoter"
	RemoveServer = "RemoveServer"
)

// NextStep returns the next single change that brings a group's configuration closer to its members. The order
// preserves quorum: new members start as non-voters, voters are added before others are demoted, and nobody is
// demoted or removed if that would lose quorum. caughtUp tells whether a non-voter has the log.
func NextStep(servers []Server, seats []Seat, caughtUp func(fsm.NodeID) bool) (Step, bool) {
	have := map[fsm.NodeID]Server{}
	for _, s := range servers {
		have[s.Node] = s
	}
	seats = slices.Clone(seats)
	member := map[fsm.NodeID]Seat{}
	for i := range seats {
		seats[i].Votes = have[seats[i].Node].Voter
		member[seats[i].Node] = seats[i]
	}
	wanted := WantedVoters(seats)
	for _, s := range seats {
		if _, in := have[s.Node]; !in && s.Suffrage != fsm.SuffrageNone && !s.Elsewhen {
			return Step{AddNonvoter, s.Node}, true
		}
	}
	for _, s := range seats {
		if wanted[s.Node] && !s.Votes && s.Alive && caughtUp(s.Node) {
			return Step{AddVoter, s.Node}, true
		}
	}
	for _, s := range servers {
		seat, isMember := member[s.Node]
		gone := !isMember || seat.Suffrage == fsm.SuffrageNone
		switch {
		case s.Voter && (gone || !wanted[s.Node]):
			if keepsQuorum(servers, s.Node, member) {
				return Step{DemoteVoter, s.Node}, true
			}
		case gone:
			return Step{RemoveServer, s.Node}, true
		}
	}
	return Step{}, false
}

// keepsQuorum tells whether the voters still have a live majority after one of them is removed.
func keepsQuorum(servers []Server, without fsm.NodeID, members map[fsm.NodeID]Seat) bool {
	voters, alive := 0, 0
	for _, s := range servers {
		if !s.Voter || s.Node == without {
			continue
		}
		voters++
		if members[s.Node].Alive {
			alive++
		}
	}
	return voters > 0 && alive >= voters/2+1
}

// Forecast describes the effect of a change on one group's quorum. refused is the reason if the change must be
// refused.
func Forecast(group fsm.GroupID, servers []Server, alive func(fsm.NodeID) bool, node fsm.NodeID, votes bool) (line, refused string) {
	after := slices.Clone(servers)
	i := slices.IndexFunc(after, func(s Server) bool { return s.Node == node })
	if i < 0 {
		after = append(after, Server{Node: node})
		i = len(after) - 1
	}
	after[i].Voter = votes
	v0, a0 := count(servers, alive)
	v1, a1 := count(after, alive)
	line = fmt.Sprintf("%s: %d voters (%d alive, quorum %d) -> %d voters (%d alive, quorum %d); then %s",
		group, v0, a0, v0/2+1, v1, a1, v1/2+1, tolerance(v1, a1))
	switch {
	case v1 == 0:
		refused = fmt.Sprintf("%s is the last voter of %s: promote another node first", node, group)
	case a1 < v1/2+1:
		refused = fmt.Sprintf("%s would lose its quorum: %d of %d voters would be alive and %d are needed; bring a node back first", group, a1, v1, v1/2+1)
	}
	return line, refused
}

func count(servers []Server, alive func(fsm.NodeID) bool) (voters, live int) {
	for _, s := range servers {
		if s.Voter {
			voters++
			if alive(s.Node) {
				live++
			}
		}
	}
	return voters, live
}

func tolerance(voters, alive int) string {
	spare := alive - (voters/2 + 1)
	switch {
	case spare < 0:
		return "quorum is lost"
	case spare == 0:
		return "no node failure is tolerated"
	case spare == 1:
		return "one node failure is tolerated"
	default:
		return fmt.Sprintf("%d node failures are tolerated", spare)
	}
}
