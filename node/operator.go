package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/admin/socket"
	"hive/node/cluster"
	"hive/node/operator"
	"hive/shard"
)

func (n *Node) newOperators() *operator.Service {
	var groups []operator.Group
	for _, g := range n.groups {
		groups = append(groups, g)
	}
	return operator.New(operator.Config{
		APIPort: cluster.APIPort, Instruments: instruments{n},
		Cluster: n.cfg.ClusterID, CA: n.trusted, Region: n.cfg.Region, JoinCommand: func(token string) string { return n.cfg.JoinCommand(token) },
		Control: patient{n.control, n}, Groups: groups, Registry: n.registry, Sealer: n.box,
		Nodes: peers{n}, Self: self{n}, Blobs: blobs{n}, Trail: n.trail, Providers: n.who.users, Keys: n.keys, Tenants: n.tenants, Events: n.events.credentials, Dial: n.connect, Move: n.moveInstance,
		LacksBaseline: n.lacksBaseline,
		Trace:         n.trace, TestTarget: n.notify.test, Replication: replication{n}, VolumeLogs: n.logCare,
		Backups: backups{n}, Recovery: recovery{n}, KeyRing: keyRing{n},
		Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
	})
}

// serveAdmin serves operators on the node's unix socket.
func (n *Node) serveAdmin(ctx context.Context) error {
	return socket.Serve(ctx, n.dir.Path(admin.Socket), socket.Handler(socket.Config{
		Operator: n.operator, Log: n.log,
		Others: map[string]http.Handler{
			"GET /v1/events":                 &n.events,
			"POST /v1/console":               http.HandlerFunc(n.serveConsoleLink),
			"/aws/{service}/":                &n.awsAsRoot,
			"GET /v1/backup/lost":            http.HandlerFunc(n.serveLostBlobs),
			"POST /v1/backup/blobs":          http.HandlerFunc(n.takeBlob),
			"GET /v1/backup/files":           http.HandlerFunc(n.serveBackupFiles),
			"GET /v1/backup/files/{name...}": http.HandlerFunc(n.serveBackupFiles),
			"POST /v1/backup/log":            http.HandlerFunc(n.takeSaveLog),
			"GET /v1/unreadable":             http.HandlerFunc(n.serveUnreadable),
			"GET /v1/clock":                  http.HandlerFunc(n.serveLead),
			"GET /v1/metrics":                http.HandlerFunc(n.sendMetrics),
			"GET /v1/disks":                  http.HandlerFunc(n.serveDisks),
			"POST /v1/disks":                 http.HandlerFunc(n.serveDisks),
		},
	}))
}

// patient is the control group for operators, whose requests wait for a leader.
type patient struct {
	*group
	n *Node
}

// Propose waits for a leader, and returns once the change applies on every node.
func (p patient) Propose(ctx context.Context, cmd fsm.Command) error { return p.n.propose(ctx, cmd) }

// ReadIndex fails if there is no leader for a while.
func (p patient) ReadIndex(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	return p.group.ReadIndex(ctx)
}

// self implements operator.Self.
type self struct{ n *Node }

// About needs neither a group nor the disk.
func (s self) About() admin.Status {
	n := s.n
	out := admin.Status{
		ClusterID: n.cfg.ClusterID, Region: n.cfg.Region, Node: n.cfg.Node, Version: cluster.Version, Epoch: n.epoch.Load(), Serving: n.serving.list(),
	}
	if also := n.alsoAt.Load(); also != nil {
		out.AlsoAt = *also
	}
	return out
}

// Guests returns nil if the node runs no instances.
func (s self) Guests(v *fsm.View) *admin.Guests { return s.n.guestStatus(v) }

// Waits lists the pending work of the instances' agent.
func (s self) Waits() []string { return s.n.guests.waits() }

// Stop ends the daemon.
func (s self) Stop() { s.n.stop() }

// blobs implements operator.Blobs. The shard store may not run yet.
type blobs struct{ n *Node }

// Trouble returns the reason if the disk accepts no writes.
func (b blobs) Trouble() error {
	if store := b.n.blobs.store.Load(); store != nil {
		return store.Trouble()
	}
	return nil
}

// Places counts the places in the partition table.
func (b blobs) Places() *admin.Places {
	store := b.n.blobs.store.Load()
	if store == nil {
		return nil
	}
	table, err := store.Table()
	if err != nil {
		return nil // the table does not exist yet
	}
	out := &admin.Places{Each: table.NodesNeeded()}
	out.All, out.Vacant, out.Filling = table.Places()
	out.NeededForReads, out.NeededForWrites = table.Indispensable()
	out.Lost = table.LostWithout(func(fsm.NodeID) bool { return false })
	if err := b.n.control.View(func(v *fsm.View) error { out.Growth = growthOf(table, v); return nil }); err != nil {
		return nil // the state is closed
	}
	return out
}

// growthOf returns the profile that a cluster could have by now, or "".
func growthOf(table *shard.Table, v *fsm.View) string {
	if to, ok := table.Growth(len(objectNodes(v))); ok {
		return to.String()
	}
	return ""
}

// Growth plans with the nodes that are alive.
func (b blobs) Growth(v *fsm.View) (fsm.Command, error) {
	table, err := shard.LoadTable(v)
	if err != nil {
		return nil, err
	}
	members := objectNodes(v)
	to, ok := table.Growth(len(members))
	if !ok {
		return nil, nil
	}
	plan, err := shard.PlanGrowth(table, members, to, b.n.alive)
	if err != nil {
		return nil, fmt.Errorf("all nodes have to be alive: %w", err)
	}
	return plan, nil
}

// Cold plans with the nodes that are to keep objects. All of them have to be alive.
func (b blobs) Cold(v *fsm.View) (fsm.Command, error) {
	table, err := shard.LoadTable(v)
	if err != nil {
		return nil, err
	}
	members := keepingNodes(v)
	to, ok := table.ColdProfile(members)
	_, grows := table.Growth(len(members))
	switch {
	case table.Cold != nil:
		return nil, errors.New("the cluster has cold places already")
	case grows:
		return nil, errors.New("give all objects their shards first: `hive placement grow`")
	case !ok:
		return nil, errors.New("cold places need 8 nodes that keep objects, or 9 in three zones, with the zones of about equal size: join others first")
	}
	for _, m := range members {
		if !b.n.alive(m.ID) {
			return nil, fmt.Errorf("all nodes have to be alive, and %s is not", m.ID)
		}
	}
	return shard.PlanCold(table, members, to)
}

// keepingNodes is objectNodes without those that are to keep no objects.
func keepingNodes(v *fsm.View) []shard.Node {
	drained := fsm.PlacingOf(v).Drained
	return slices.DeleteFunc(objectNodes(v), func(n shard.Node) bool { return slices.Contains(drained, n.ID) })
}

// Damage returns the store's counters and does not read the disk.
func (b blobs) Damage() (rotten, unsafe int) {
	store := b.n.blobs.store.Load()
	if store == nil {
		return 0, 0
	}
	h := store.Health()
	return len(store.Damage()) + h.Rotten, int(h.Repair.Failed)
}

// HeldBy reads the partition table from the state, so the store need not run.
func (b blobs) HeldBy(node fsm.NodeID) (out operator.Holdings, err error) {
	err = b.n.control.View(func(v *fsm.View) error {
		table, err := shard.LoadTable(v)
		if errors.Is(err, shard.ErrNoTable) {
			return nil
		}
		if err == nil {
			out.Partitions, out.Needed = table.HeldBy(node)
			out.Of = table.All()
			for _, row := range table.Rows {
				if slices.Contains(row.Old, node) && !slices.Contains(row.Nodes, node) {
					out.Giving++
				}
			}
		}
		return err
	})
	return out, err
}

// Placement reads the partition table from the state. The bytes are those of this node's places, and so an estimate for the others.
func (b blobs) Placement(v *fsm.View, wish fsm.Placing) (out admin.Placement, err error) {
	table, err := shard.LoadTable(v)
	if err != nil {
		return out, err
	}
	members := objectNodes(v)
	moves, after := shard.Forecast(table, members, shard.Spreading{Even: wish.Spread, Drained: wish.Drained, Free: b.n.takesPlaces})
	load, replaced := table.Load(), fsm.PlacingOf(v).Replaced
	out.Growth = growthOf(table, v)
	if table.Cold != nil {
		out.Cold = shard.Profile(*table.Cold).String()
	} else if to, ok := table.ColdProfile(keepingNodes(v)); ok {
		out.ColdGrowth = to.String()
	}
	out.Profile, out.Moves, out.Nodes = shard.Profile{K: table.K, M: table.M}.String(), moves, []admin.PlacementNode{}
	for _, row := range table.Rows {
		if len(row.Old) > 0 {
			out.Moving++
		}
	}
	for _, m := range members {
		x := admin.PlacementNode{Node: m.ID, Zone: m.Zone, Places: load[m.ID], After: after[m.ID], Without: slices.Contains(wish.Drained, m.ID)}
		if seen, ok := b.n.gossip.Member(m.ID); ok && seen.Meta.Holds > 0 {
			x.Holds, x.Free = seen.Meta.Holds, seen.Meta.Disk
		}
		x.Replaced = slices.Contains(replaced, m.ID)
		out.Nodes = append(out.Nodes, x)
	}
	if store, own := b.n.blobs.store.Load(), load[b.n.cfg.Node]; store != nil && own > 0 {
		out.Bytes = store.Used() / int64(own) * int64(moves)
	}
	return out, nil
}

// Scrub verifies the node's shards.
func (b blobs) Scrub(ctx context.Context) (admin.Scrub, error) {
	store, err := b.n.blobs.store.Wait(ctx)
	if err != nil {
		return admin.Scrub{}, err
	}
	r, err := store.Scrub(ctx)
	return admin.Scrub{Records: r.Records, Bytes: r.Bytes, Rotten: r.Rotten, Missing: r.Missing, Mended: r.Mended, Failed: r.Failed, Orphans: r.Orphans}, err
}

// tenants returns the services that hold accounts' resources.
func (n *Node) tenants() (operator.Compute, operator.Objects, error) {
	compute, objects := n.compute.Load(), n.objects.Load()
	if compute == nil || objects == nil {
		return nil, nil, errors.New("the services of this node do not run yet: try again in a moment")
	}
	return compute, objects, nil
}
