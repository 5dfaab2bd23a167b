package recovery

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"hive/fsm"
	"hive/index"
	"hive/node/admin"
	"hive/raftnode"
	"hive/shard"
)

// Plan describes how the cluster can continue without the quorum of some groups.
func (c *Coordinator) Plan(ctx context.Context) (out admin.Recovery, err error) {
	found, err := c.settledSurvey(ctx)
	if err != nil {
		return out, err
	}
	out = found.plan()
	err = c.losses(&out, found.Groups)
	return out, err
}

func (s survey) plan() admin.Recovery {
	out := admin.Recovery{Lost: append([]fsm.NodeID{}, s.lost...)}
	for _, node := range s.survivors {
		out.Survivors = append(out.Survivors, node.Node)
	}
	out.Groups = append(out.Groups, s.group(fsm.ControlGroup))
	for _, g := range s.Groups {
		out.Groups = append(out.Groups, s.indexGroup(g))
	}
	out.NothingWrong = !slices.ContainsFunc(out.Groups, func(g admin.RecoveryGroup) bool { return g.Leader == "" })
	intact := !slices.ContainsFunc(out.Groups, func(g admin.RecoveryGroup) bool { return !g.Intact })
	switch {
	case out.NothingWrong:
		out.Refused = "every Raft group has a leader: no recovery is needed. " +
			"Remove a permanently lost node with `hive node remove NODE --force`"
	case len(s.lost) == 0 && (intact || !s.Selective):
		out.Refused = "all members are alive: they will elect a leader automatically"
	case intact:
		out.Refused = "every Raft group has a quorum: it will elect a leader automatically"
	case slices.ContainsFunc(out.Groups, ledWithoutQuorum):
		out.Refused = "a Raft group still has a leader although most of its voters are unreachable: " +
			"try again in a few seconds"
	}
	return out
}

// ledWithoutQuorum reports a leader that is about to step down. Left as it is, its group would never elect another.
func ledWithoutQuorum(g admin.RecoveryGroup) bool {
	return g.Intact && g.Leader != "" && g.Alive <= g.Voters/2
}

// group chooses the survivor whose log is the longest, as Raft's voters do.
func (s survey) group(id fsm.GroupID) admin.RecoveryGroup {
	out := admin.RecoveryGroup{Group: id}
	var end raftnode.Position
	var voters []fsm.NodeID
	for _, node := range s.survivors {
		if end.Before(node.Ends[id]) {
			out.Head, end = node.Node, node.Ends[id]
		}
		if have := node.Voters[id]; len(have) > 0 && (voters == nil || out.Head == node.Node) {
			voters = have
		}
		if node.Leads[id] == node.Node {
			out.Leader = node.Node
		}
	}
	out.Term, out.Index, out.Voters, out.Alive = end.Term, end.Index, len(voters), s.withLog(id, voters)
	// A group with a quorum acknowledges writes until the restart, which no log chosen now is sure to have.
	out.Intact = s.Selective && (out.Leader != "" || out.Alive > out.Voters/2)
	return out
}

// withLog counts the survivors among nodes that have entries of a group.
func (s survey) withLog(id fsm.GroupID, nodes []fsm.NodeID) int {
	return s.count(func(n logEnds) bool { return n.Ends[id].Index > 0 && slices.Contains(nodes, n.Node) })
}

func (s survey) count(matches func(logEnds) bool) (count int) {
	for _, node := range s.survivors {
		if matches(node) {
			count++
		}
	}
	return count
}

func (s survey) indexGroup(g fsm.IndexGroup) admin.RecoveryGroup {
	out := s.group(g.ID())
	if g.Founder != "" && s.count(func(n logEnds) bool { return slices.Contains(g.Nodes, n.Node) }) > len(g.Nodes)/2 {
		out.Intact = true // its nodes are about to found it
	}
	if out.Intact || out.Head != "" {
		return out
	}
	out.Empty, out.Head = true, s.group(fsm.ControlGroup).Head // that node is sure to follow the directory
	if g.Founder == "" {
		shown := func(id fsm.ObjectID) string { return strings.Replace(string(id), "\x00", "/", 1) }
		out.LostKeys = &admin.KeyRange{Keyspace: g.Keyspace, Start: shown(g.Start), End: shown(g.End)}
	}
	return out
}

// order returns the order for a plan, without its era.
func (s survey) order(plan admin.Recovery) recoveryOrder {
	order := recoveryOrder{Heads: map[fsm.GroupID]fsm.NodeID{}, Lost: plan.Lost, Selective: s.Selective}
	for _, node := range s.survivors {
		order.Seeds = append(order.Seeds, node.Gossip)
	}
	for _, g := range plan.Groups {
		if !g.Intact {
			order.Heads[g.Group] = g.Head
		}
		if g.Empty {
			order.Empty = append(order.Empty, g.Group)
		}
	}
	for i, g := range s.Groups {
		row, listed := plan.Groups[i+1], slices.Concat(g.Nodes, g.Leaving)
		if row.Intact && row.Head != "" && len(g.Nodes) > 0 && s.withLog(g.ID(), listed) == 0 {
			order.Holders = append(order.Holders, fsm.GroupHead{Group: g.ID(), Node: row.Head})
		}
	}
	return order
}

// losses adds what the survivors lack.
func (c *Coordinator) losses(out *admin.Recovery, groups []fsm.IndexGroup) error {
	gone := func(id fsm.NodeID) bool { return slices.Contains(out.Lost, id) }
	return c.cfg.Control.Recall(func(v *fsm.View) error {
		addLostData(v, out.Groups[1:], groups)
		table, err := shard.LoadTable(v)
		if err == nil {
			out.Partitions, out.LostPartitions = len(table.Rows), table.LostWithout(gone)
		} else if !errors.Is(err, shard.ErrNoTable) {
			return err
		}
		for _, x := range fsm.Volumes.Scan(v, "") {
			out.Volumes++
			left := len(slices.DeleteFunc(slices.Clone(x.Replicas), gone))
			switch {
			case left == 0:
				out.LostLogs = append(out.LostLogs, x.ID)
			case left <= len(x.Replicas)/2:
				out.WeakLogs = append(out.WeakLogs, x.ID)
			}
		}
		for _, i := range fsm.Instances.Scan(v, "") {
			if gone(i.Node) && i.State != fsm.InstanceTerminated {
				out.Instances++
			}
		}
		return nil
	})
}

// addLostData names what the services keep in the index groups whose keys are lost. rows correspond to groups.
func addLostData(v *fsm.View, rows []admin.RecoveryGroup, groups []fsm.IndexGroup) {
	keyspaces := 1
	for _, g := range groups {
		keyspaces = max(keyspaces, g.Keyspace+1)
	}
	for i, g := range groups {
		if rows[i].LostKeys != nil {
			rows[i].LostData = holdersIn(v, g, keyspaces)
		}
	}
}

func holdersIn(v *fsm.View, g fsm.IndexGroup, keyspaces int) (out []admin.Holder) {
	for _, a := range fsm.Accounts(v, "") {
		for h := range fsm.HoldersOf(v, a.ID) {
			if g.Contains(h.Position) && index.KeyspaceOf(h.Position, keyspaces) == g.Keyspace {
				out = append(out, admin.HolderOf(h))
			}
		}
	}
	buckets := fsm.ManagedBuckets(v)
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		if g.Overlaps(fsm.Span{Start: fsm.NewObjectID(name, ""), End: fsm.NewObjectID(name, "\xff")}) {
			out = append(out, admin.HolderOf(buckets[name]))
		}
	}
	return out
}
