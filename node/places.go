package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"hive/fsm"
	"hive/node/cluster"
	"hive/shard"
)

// keepPlaces changes the partition table when nodes have left the cluster, and when operators want the places elsewhere. The control group's
// leader chooses the nodes. Each node with a new place makes the shards that belong there, and one that has lost a place deletes its own.
func (n *Node) keepPlaces(store *shard.Store) func(context.Context) error {
	left, absent := &leftPlaces{n: n}, &absentees{}
	return together(
		func(ctx context.Context) error { return n.tendPlaces(ctx, store, left.tend) },
		func(ctx context.Context) error { return n.tellRoom(ctx, store) },
		func(ctx context.Context) error {
			return n.tendPlaces(ctx, store, func(ctx context.Context, _ *shard.Store, table *shard.Table) error {
				return n.offerPlaces(ctx, table, absent)
			})
		},
		func(ctx context.Context) error { return n.tendPlaces(ctx, store, n.fillPlaces) },
		func(ctx context.Context) error { return n.tendPlaces(ctx, store, n.watchDebts) },
		func(ctx context.Context) error { return n.watchFill(ctx, store) },
	)
}

// tendPlaces calls tend whenever the partition table or the leader may have changed, until ctx ends.
func (n *Node) tendPlaces(ctx context.Context, store *shard.Store, tend func(context.Context, *shard.Store, *shard.Table) error) error {
	return n.follow(ctx, "not all places for objects are as they should be", fsm.PlacementTables, func(ctx context.Context) error {
		table, err := store.Table()
		if err != nil {
			return err
		}
		return tend(ctx, store, table)
	})
}

// offerPlaces gives vacant places to live members that keep objects, and moves others as operators want.
func (n *Node) offerPlaces(ctx context.Context, table *shard.Table, absent *absentees) error {
	var members []shard.Node
	var wish fsm.Placing
	err := n.control.View(func(v *fsm.View) error {
		members, wish = objectNodes(v), fsm.PlacingOf(v)
		return nil
	})
	if err != nil {
		return err
	}
	away := absent.look(members, n.alive, time.Now(), n.tuning.Load()) // every node counts, for any can become the leader
	if !n.control.IsLeader() {
		return nil
	}
	if changed, err := n.recordSizes(ctx, members, wish); changed || err != nil {
		return err
	}
	free := func(id fsm.NodeID) bool { return n.takesPlaces(id) && !slices.Contains(wish.Drained, id) }
	plan := shard.PlanFill(table, members, free)
	if plan == nil { // a place on a node that is to keep no objects is better than none
		plan = shard.PlanFill(table, members, n.takesPlaces)
	}
	if plan == nil && !wish.Paused {
		plan = shard.PlanReplace(table, members, away, free)
		if changed, err := n.noteReplaced(ctx, table, plan, wish); changed || err != nil {
			return err
		}
	}
	if plan == nil {
		return n.movePlaces(ctx, table, members, wish)
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	if err := n.control.Propose(ctx, plan); err != nil {
		return err
	}
	n.log.Info("a node has left or does not come back: its places for objects go to others, where there are some that have none", "partitions", len(plan.Fills))
	return nil
}

// movePlaces begins the next moves between living nodes. It removes from the operators' wishes what is fulfilled: that the places are spread,
// and nodes that have left, because another one may get the name.
func (n *Node) movePlaces(ctx context.Context, table *shard.Table, members []shard.Node, wish fsm.Placing) error {
	left := func(id fsm.NodeID) bool {
		return !slices.ContainsFunc(members, func(m shard.Node) bool { return m.ID == id })
	}
	if slices.ContainsFunc(slices.Concat(wish.Drained, wish.Replaced), left) {
		return n.changePlacing(ctx, func(p *fsm.Placing) {
			p.Drained, p.Replaced = slices.DeleteFunc(p.Drained, left), slices.DeleteFunc(p.Replaced, left)
		})
	}
	want := shard.Spreading{Even: wish.Spread, Drained: wish.Drained, Free: n.takesPlaces}
	back := slices.DeleteFunc(slices.Clone(wish.Replaced), func(id fsm.NodeID) bool { return !n.takesPlaces(id) })
	if wish.Paused || !wish.Spread && len(wish.Drained)+len(back) == 0 {
		return nil
	}
	plan, busy := shard.PlanMoves(table, members, want)
	if !busy && !wish.Spread && len(back) > 0 { // nodes that were replaced get places again, and nothing else moves
		want.Even, want.To = true, back
		plan, busy = shard.PlanMoves(table, members, want)
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	if plan != nil {
		// Writes of every node have to use the new places before the new nodes look for what they lack.
		if err := n.control.ProposeEverywhere(ctx, plan); err != nil {
			return err
		}
		n.log.Info("places for objects move to other nodes", "partitions", len(plan.Moves))
		return nil
	}
	if busy || !wish.Spread && len(back) == 0 {
		return nil
	}
	n.log.Info("the places for objects are spread over the nodes")
	return n.changePlacing(ctx, func(p *fsm.Placing) {
		p.Spread = false
		p.Replaced = slices.DeleteFunc(p.Replaced, func(id fsm.NodeID) bool { return slices.Contains(back, id) })
	})
}

func (n *Node) changePlacing(ctx context.Context, change func(*fsm.Placing)) error {
	return cluster.Update(ctx, n.control, func(d *fsm.Draft) error {
		fsm.ChangePlacing(d, change)
		return nil
	})
}

// objectNodes returns the members that keep objects, with their weights.
func objectNodes(v *fsm.View) (out []shard.Node) {
	for _, m := range fsm.Members.Scan(v, "") {
		if slices.Contains(m.Caps, cluster.CapS3) {
			out = append(out, shard.Node{ID: m.ID, Zone: m.Zone})
		}
	}
	shard.Weigh(out, fsm.PlacingOf(v).Sizes)
	return out
}

// commitTime is how long a blob that was written to the nodes of an older table may take to get its record.
const commitTime = 2 * time.Second

// fillPlaces rebuilds the shards of this node's new places, and then records that they are complete.
func (n *Node) fillPlaces(ctx context.Context, store *shard.Store, table *shard.Table) error {
	given := table.GivenTo(n.cfg.Node)
	if len(given) == 0 {
		return nil
	}
	n.log.Info("this node has got places of others: it copies their shards, or makes them from the rest", "partitions", len(given))
	select {
	case <-time.After(commitTime):
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := store.Repair(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	if err := n.control.Propose(ctx, &fsm.SettlePartitions{Settled: given, Node: n.cfg.Node}); err != nil {
		return fmt.Errorf("settle %d partitions: %w", len(given), err)
	}
	n.log.Info("the shards of all places are here", "partitions", len(given))
	return nil
}

// leftPlaces notices when this node loses places.
type leftPlaces struct {
	n    *Node
	held map[[2]int]bool // partition and place
}

// tend deletes the shards of places that others have now. A restart forgets them: then the collection of orphans finds them.
func (l *leftPlaces) tend(ctx context.Context, store *shard.Store, table *shard.Table) error {
	held := map[[2]int]bool{}
	for part, row := range table.Rows {
		for place, node := range row.Nodes {
			if node == l.n.cfg.Node || len(row.Old) > place && row.Old[place] == l.n.cfg.Node {
				held[[2]int{part, place}] = true
			}
		}
	}
	lost := 0
	for x := range l.held {
		if !held[x] {
			lost++
		}
	}
	if lost > 0 {
		left, err := store.Leave(ctx)
		if err != nil {
			return err
		}
		l.n.log.Info("shards deleted whose places others have now", "places", lost, "shards", left)
	}
	l.held = held
	return nil
}

// watchDebts counts the owed shards regularly, so that the status can tell since when their number has not fallen.
func (n *Node) watchDebts(context.Context, *shard.Store, *shard.Table) error {
	_, err := n.operator.Repair()
	return err
}

// keepsShards tells whether a node is alive and a member. A removed node may still run and take part in gossip.
func (n *Node) keepsShards(node fsm.NodeID) bool { return n.alive(node) && n.admit(node) }
