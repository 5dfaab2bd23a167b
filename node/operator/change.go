package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// changeNames maps the changes of membership to their names in the audit trail.
var changeNames = map[string]string{
	admin.Promote: "PromoteNode", admin.Demote: "DemoteNode", admin.RemovePeer: "RemoveRaftPeer",
	admin.TransferLeadership: "TransferLeadership", admin.RemoveNode: "RemoveNode",
}

// Forecast returns the effect of a change of membership on quorum.
func (o *Operator) Forecast(ctx context.Context, ch admin.Change) (admin.Effect, error) {
	if changeNames[ch.Action] == "" {
		return admin.Effect{}, fmt.Errorf("unknown change %q", ch.Action)
	}
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return admin.Effect{}, fmt.Errorf("the control group has no leader, so nothing can be changed: %w", err)
	}
	ch.Node = nodeOf(string(ch.Node))
	if ch.Action == admin.TransferLeadership {
		return o.forecastTransfer(ch)
	}
	known := false
	err := o.cfg.Control.View(func(v *fsm.View) error { known = fsm.Members.Has(v, ch.Node); return nil })
	if err != nil {
		return admin.Effect{}, err
	}
	if !known {
		return admin.Effect{}, fmt.Errorf("%s is not a member: see `hive node list`", ch.Node)
	}
	var effect admin.Effect
	for _, g := range o.cfg.Groups() {
		servers, err := serversOf(ctx, g)
		if err != nil {
			return effect, err
		}
		if len(g.Nodes()) > 0 && (ch.Action == admin.Promote || !votes(servers, ch.Node)) {
			continue // a promotion only makes a node eligible for placed groups
		}
		line, refused := cluster.Forecast(g.ID(), servers, o.cfg.Nodes.Alive, ch.Node, ch.Action == admin.Promote)
		effect.Lines = append(effect.Lines, line)
		if refused != "" && effect.Refused == "" {
			effect.Refused = refused
		}
	}
	if ch.Action == admin.Promote && !o.cfg.Nodes.Alive(ch.Node) {
		effect.Refused = fmt.Sprintf("%s is unreachable, and promoting it would endanger quorum: start it first", ch.Node)
	}
	if ch.Action == admin.RemoveNode {
		if err = o.forecastRemoval(&effect, ch.Node, ch.Force); err == nil {
			err = o.forecastVolumes(&effect, ch.Node, ch.Force)
		}
	}
	return effect, err
}

// nodeOf returns the id of a node that an operator named by name or id.
func nodeOf(text string) fsm.NodeID {
	if text == "" || strings.HasPrefix(text, "n-") {
		return fsm.NodeID(text)
	}
	return fsm.NodeID("n-" + text)
}

func (o *Operator) forecastTransfer(ch admin.Change) (admin.Effect, error) {
	var effect admin.Effect
	groups, err := o.chosen(ch)
	if err != nil {
		return effect, err
	}
	for _, g := range groups {
		leader, _ := g.Leader()
		if leader != "" && leader == ch.Node {
			effect.Lines = append(effect.Lines, fmt.Sprintf("%s: %s is already the leader", g.ID(), leader))
			continue
		}
		to := "the most up-to-date follower"
		if ch.Node != "" {
			to = string(ch.Node)
			if !o.cfg.Nodes.Alive(ch.Node) {
				effect.Refused = fmt.Sprintf("%s is unreachable", ch.Node)
			}
		}
		effect.Lines = append(effect.Lines,
			fmt.Sprintf("%s: leadership moves from %s to %s; the voters are unchanged", g.ID(), leader, to))
	}
	return effect, nil
}

// chosen returns the groups of a transfer of leadership.
func (o *Operator) chosen(ch admin.Change) ([]Group, error) {
	groups := o.cfg.Groups()
	elsewhere := func(g Group) bool { return ch.Node != "" && len(g.Nodes()) > 0 && !slices.Contains(g.Nodes(), ch.Node) }
	if ch.Group == "" {
		return slices.DeleteFunc(groups, elsewhere), nil
	}
	i := slices.IndexFunc(groups, func(g Group) bool { return g.ID() == ch.Group })
	if i < 0 {
		return nil, fmt.Errorf("group %q not found: see `hive raft list-peers`", ch.Group)
	}
	if elsewhere(groups[i]) {
		return nil, fmt.Errorf("%s has no replica of %s: see `hive index list`", ch.Node, ch.Group)
	}
	return groups[i : i+1], nil
}

func votes(servers []cluster.Server, node fsm.NodeID) bool {
	return slices.Contains(servers, cluster.Server{Node: node, Voter: true})
}

// forecastRemoval refuses to remove a node whose shards are needed, unless forced. It always refuses to remove a live
// node without whose shards objects would be lost.
func (o *Operator) forecastRemoval(effect *admin.Effect, node fsm.NodeID, force bool) error {
	held, err := o.cfg.Blobs.HeldBy(node)
	if err != nil || held.Partitions == 0 {
		return err
	}
	effect.Lines = append(effect.Lines, fmt.Sprintf("blobs: %s has a shard slot in %d of %d partitions; "+
		"their blobs are degraded until another node takes over the slots", node, held.Partitions, held.Of))
	refusal := ""
	switch {
	case held.Needed > 0 && o.cfg.Nodes.Alive(node):
		refusal = fmt.Sprintf("removing %s would lose the objects of %d partitions: join another node, "+
			"and wait until `hive status` shows no vacant shard slots", node, held.Needed)
	case !force:
		refusal = fmt.Sprintf("%s stores shards of %d partitions: bring it back, or use --force to discard its shards",
			node, held.Partitions)
	case held.Needed > 0:
		effect.Lines = append(effect.Lines,
			fmt.Sprintf("blobs: %d partitions have too few shards left: their objects are lost unless %s comes back",
				held.Needed, node))
	}
	if effect.Refused == "" {
		effect.Refused = refusal
	}
	return nil
}

// pollEvery is the interval at which a change checks its progress.
const pollEvery = 100 * time.Millisecond

// changeTimeout is the time limit for carrying out a change.
const changeTimeout = 2 * time.Minute

// Change carries out a change of membership unless its forecast refuses it. It calls say for each step.
func (o *Operator) Change(ctx context.Context, ch admin.Change, say func(admin.Progress)) error {
	effect, err := o.Forecast(ctx, ch)
	if err != nil {
		return err
	}
	if effect.Refused != "" {
		return errors.New(effect.Refused)
	}
	ch.Node = nodeOf(string(ch.Node))
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	parameters := map[string]any{"nodeId": ch.Node, "group": ch.Group, "force": ch.Force}
	err = o.operate(ctx, "", changeNames[ch.Action], parameters, func(ctx context.Context) error {
		return o.carryOut(ctx, ch, func(step string) { say(admin.Progress{Step: step}) })
	})
	if err != nil {
		return err
	}
	say(admin.Progress{Step: "done", Percent: 100, Done: true})
	return nil
}

func (o *Operator) carryOut(ctx context.Context, ch admin.Change, say func(string)) error {
	switch ch.Action {
	case admin.Promote:
		return o.setSuffrage(ctx, ch.Node, fsm.SuffrageVoter, "Voter", say)
	case admin.Demote:
		return o.setSuffrage(ctx, ch.Node, fsm.SuffrageNonvoter, "Nonvoter", say)
	case admin.RemovePeer:
		return o.setSuffrage(ctx, ch.Node, fsm.SuffrageNone, "", say)
	case admin.TransferLeadership:
		return o.transfer(ctx, ch, say)
	default: // RemoveNode: Forecast has rejected unknown actions
		if err := o.setSuffrage(ctx, ch.Node, fsm.SuffrageNone, "", say); err != nil {
			return err
		}
		if err := o.cfg.Registry.Remove(ctx, ch.Node); err != nil {
			return err
		}
		say(string(ch.Node) + " is no longer a member")
		return nil
	}
}

// setSuffrage records the desired suffrage and waits until every group's leader has applied it.
func (o *Operator) setSuffrage(ctx context.Context, node fsm.NodeID, suffrage, want string, say func(string)) error {
	replicas := map[fsm.GroupID]bool{}
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for _, g := range fsm.IndexDirectory(v) {
			replicas[g.ID()] = len(g.Nodes) == 0 || slices.Contains(g.Nodes, node) || slices.Contains(g.Leaving, node)
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = o.cfg.Registry.Update(ctx, node, func(m *fsm.Member) bool {
		changed := m.Suffrage != suffrage
		m.Suffrage = suffrage
		return changed
	})
	if err != nil {
		return err
	}
	say("recorded in a new settings epoch")
	for _, g := range o.cfg.Groups() {
		want := want
		if len(g.Nodes()) > 0 {
			if suffrage == fsm.SuffrageVoter || !replicas[g.ID()] {
				continue
			}
			want = "" // a placed group keeps no non-voters
		}
		if err := waitSuffrage(ctx, g, node, want); err != nil {
			return err
		}
		if want == "" {
			say(fmt.Sprintf("%s: %s was removed from the group", g.ID(), node))
		} else {
			say(fmt.Sprintf("%s: %s is a %s", g.ID(), node, strings.ToLower(want)))
		}
	}
	return nil
}

func waitSuffrage(ctx context.Context, g Group, node fsm.NodeID, want string) error {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		servers, err := serversOf(ctx, g)
		if err != nil {
			return err
		}
		have := ""
		if i := slices.IndexFunc(servers, func(s cluster.Server) bool { return s.Node == node }); i >= 0 {
			have = servers[i].Suffrage()
		}
		if have == want {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			if want == "" {
				return fmt.Errorf("%s: %s still has a replica; the cluster keeps moving it: repeat the command later",
					g.ID(), node)
			}
			return fmt.Errorf("%s: %s is not a %s yet; the cluster keeps retrying: see `hive raft list-peers`",
				g.ID(), node, strings.ToLower(want))
		}
	}
}

func (o *Operator) transfer(ctx context.Context, ch admin.Change, say func(string)) error {
	groups, err := o.chosen(ch)
	if err != nil {
		return err
	}
	for _, g := range groups {
		if leader, _ := g.Leader(); ch.Node != "" && leader == ch.Node {
			say(fmt.Sprintf("%s: %s is already the leader", g.ID(), leader))
			continue
		}
		leader, err := moveLeader(ctx, g, ch.Node)
		if err == nil && len(g.Nodes()) > 0 { // or it would hand the leadership back
			err = o.cfg.Placer.Prefer(ctx, g.ID(), leader)
		}
		if err != nil {
			return err
		}
		say(fmt.Sprintf("%s: %s is the leader", g.ID(), leader))
	}
	return nil
}

// electionTimeout is how long a node has to win the election that a transfer of leadership starts.
const electionTimeout = 3 * time.Second

// moveLeader transfers a group's leadership, and returns the new leader. Raft reports success once the old leader has
// stepped down. On a busy host another node can then win the election, so the transfer is repeated.
func moveLeader(ctx context.Context, g Group, to fsm.NodeID) (fsm.NodeID, error) {
	for {
		if err := g.TransferLeadership(ctx, to); err != nil {
			return "", fmt.Errorf("%s: %w", g.ID(), err)
		}
		election, cancel := context.WithTimeout(ctx, electionTimeout)
		leader, err := waitLeader(election, g, to)
		cancel()
		if err == nil || ctx.Err() != nil {
			return leader, err
		}
	}
}

// waitLeader waits until this node knows a leader. If want is set, it waits for that leader.
func waitLeader(ctx context.Context, g Group, want fsm.NodeID) (fsm.NodeID, error) {
	for {
		if leader, ok := g.Leader(); ok && (want == "" || leader == want) {
			return leader, nil
		}
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return "", fmt.Errorf("%s: no new leader yet: see `hive raft list-peers`", g.ID())
		}
	}
}
