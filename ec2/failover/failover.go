// Package failover restarts the instances of lost nodes elsewhere, and completes the stops, terminations and
// detachments that were requested there. It never contacts the lost node: it waits until its leases have expired.
// vm/DESIGN.md has the safety argument.
package failover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"hive/ec2/base"
	"hive/ec2/scheduler"
	"hive/fsm"
	"hive/internal/supervise"
)

// PriorityTag is the tag that orders restarts: higher numbers first. A missing or non-numeric value means 0.
const PriorityTag = "hive:priority"

// bootGrace is how long a member may be dead if this process has never seen it alive. After a power failure, hosts do
// not boot at the same time.
const bootGrace = 2 * time.Minute

// Config has the dependencies of a Controller.
type Config struct {
	Cluster   scheduler.Cluster
	Witnesses Witnesses
	Leader    func() bool
	Monotonic func() time.Time // measures leases, and never jumps
	// NodeLostAfter is how long a node of an older release, which has no lease, must be dead.
	NodeLostAfter time.Duration
}

// Controller runs on every node, so that a new leader knows how long members have been down. Only the leader acts.
type Controller struct {
	*base.Core
	cfg Config

	dead      map[fsm.NodeID]time.Time  // since when gossip has reported a member as dead
	seenAlive map[fsm.NodeID]bool       // seen alive since this process started
	absent    map[fsm.NodeID]absent     // recorded as absent, or removed from the cluster
	unleased  map[fsm.NodeID]time.Time  // see trackUnleased
	stuck     map[fsm.InstanceID]string // the last logged reason why an instance cannot restart
}

// New returns a Controller that has observed nothing yet.
func New(core *base.Core, cfg Config) *Controller {
	return &Controller{
		Core: core, cfg: cfg, dead: map[fsm.NodeID]time.Time{}, seenAlive: map[fsm.NodeID]bool{},
		absent: map[fsm.NodeID]absent{}, stuck: map[fsm.InstanceID]string{},
	}
}

// absent is a node that is recorded as absent, and since when this node has known that.
type absent struct {
	fsm.HostLease
	since    time.Time
	refusing map[fsm.NodeID]time.Time // since when each witness is known to have applied the revocation
}

// left returns how long the node may still act for its instances.
func (a absent) left(now time.Time) time.Duration { return a.Lasts() - now.Sub(a.since) }

// Reconcile tracks which nodes are down. The leader records their absence, and takes over their work once they are
// fenced. It returns the time until the next deadline, or 0 if there is none.
func (c *Controller) Reconcile(ctx context.Context) (next time.Duration, err error) {
	err = c.Control.View(func(v *fsm.View) error { c.cfg.Cluster.TrackDown(v, c.dead, c.cfg.Monotonic()); return nil })
	if err != nil {
		return 0, err
	}
	for _, n := range c.cfg.Cluster.Nodes() {
		if n.Alive {
			c.seenAlive[n.ID] = true
		}
	}
	leads := c.cfg.Leader()
	c.trackUnleased(leads)
	if leads {
		err = c.ProposeAll(ctx, func(v *fsm.View) (out []fsm.Command) {
			out, next = c.absences(v)
			return append(out, c.revocations(v)...)
		})
	}
	var expired []absent
	err = errors.Join(err, c.Control.View(func(v *fsm.View) error {
		expired = append(c.trackAbsences(v, c.cfg.Monotonic()), c.longDead(v)...)
		return nil
	}))
	for _, a := range c.absent {
		if left := a.left(c.cfg.Monotonic()); left > 0 && (next == 0 || left < next) {
			next = left
		}
		if leads {
			pending, failed := c.confirmRevocation(ctx, a)
			if err = errors.Join(err, failed); pending && (next == 0 || witnessInterval < next) {
				next = witnessInterval
			}
		}
	}
	if !leads || len(expired) == 0 {
		return next, err
	}
	for _, a := range expired {
		if _, counted := c.absent[a.Node]; counted {
			hand := func(v *fsm.View) []fsm.Command { return handovers(v, a, c.dead) }
			err = errors.Join(err, c.ProposeAll(ctx, hand), c.restartAll(ctx, a))
		}
	}
	return next, errors.Join(err, c.ProposeAll(ctx, func(v *fsm.View) []fsm.Command { return c.completions(v, expired) }))
}

// absences counts nodes that serve guests as absent if they are dead or cannot renew their lease.
// next is how long it is until the next one.
func (c *Controller) absences(v *fsm.View) (out []fsm.Command, next time.Duration) {
	away := maps.Clone(c.dead)
	for node, since := range c.unleased {
		if c.cfg.Monotonic().Sub(since) >= fsm.LeaseTime {
			away[node], c.unleased[node] = since, c.cfg.Monotonic() // gossip may lag behind its return
		}
	}
	for node, since := range away {
		lease, leased := fsm.HostLeases.Get(v, node)
		if !leased || lease.Absent || !servesGuests(v, node) {
			continue
		}
		if left := bootGrace - c.cfg.Monotonic().Sub(since); !c.seenAlive[node] && left > 0 {
			if next == 0 || left < next {
				next = left
			}
			continue
		}
		d := fsm.NewDraft(v)
		lease.Absent, lease.For = true, 0
		fsm.HostLeases.Save(d, node, lease)
		out = append(out, d.Command())
	}
	return out, next
}

// servesGuests reports whether instances run on a node, or reach a volume through it.
func servesGuests(v *fsm.View, node fsm.NodeID) bool {
	return slices.ContainsFunc(instancesOn(v, node), func(i fsm.Instance) bool { return i.Runs() }) ||
		len(sharedBy(v, node)) > 0
}

// sharedBy returns the multi-attach volumes that a node owns and that guests use.
func sharedBy(v *fsm.View, node fsm.NodeID) (out []fsm.Volume) {
	for _, x := range fsm.Volumes.By(v, fsm.ByNode, string(node)) {
		if x.Multi && x.Owner == node && fsm.VolumeInService(v, x) {
			out = append(out, x)
		}
	}
	return out
}

// handovers give the multi-attach volumes of a node whose lease has ended to nodes whose guests wait for them.
func handovers(v *fsm.View, from absent, dead map[fsm.NodeID]time.Time) (out []fsm.Command) {
	if x, _ := fsm.HostLeases.Get(v, from.Node); x.Rev != from.Rev {
		return nil // it is back
	}
	for _, x := range sharedBy(v, from.Node) {
		for _, node := range fsm.GuestNodes(v, x) {
			if _, gone := dead[node]; !gone {
				out = append(out, fsm.HandVolume(v, x, node))
				break
			}
		}
	}
	return out
}

// trackAbsences records when this node learned of each absence, and returns the nodes whose leases have expired.
func (c *Controller) trackAbsences(v *fsm.View, now time.Time) (expired []absent) {
	there := map[fsm.NodeID]fsm.HostLease{}
	for node, x := range fsm.HostLeases.Scan(v, "") {
		if x.Absent {
			there[node] = x
		}
	}
	for node := range fsm.Instances.Values(v, fsm.ByNode) {
		// the others have refused it since it was removed
		if id := fsm.NodeID(node); !fsm.Members.Has(v, id) && !there[id].Absent {
			there[id] = fsm.HostLease{Node: id}
		}
	}
	for node := range fsm.Volumes.Values(v, fsm.ByNode) {
		if id := fsm.NodeID(node); !fsm.Members.Has(v, id) && !there[id].Absent && len(sharedBy(v, id)) > 0 {
			there[id] = fsm.HostLease{Node: id}
		}
	}
	for node, a := range c.absent {
		if x, ok := there[node]; !ok || x.Rev != a.Rev {
			delete(c.absent, node)
		}
	}
	for node, x := range there {
		a, known := c.absent[node]
		if !known {
			a = absent{x, now, map[fsm.NodeID]time.Time{}}
			c.absent[node] = a
		}
		if a.left(now) <= 0 {
			expired = append(expired, a)
		}
	}
	return expired
}

// longDead returns the long-dead members of an older release, which have no lease. They are never fenced, so their
// instances are not restarted; only pending requests are completed.
func (c *Controller) longDead(v *fsm.View) (out []absent) {
	for node, since := range c.dead {
		if c.cfg.Monotonic().Sub(since) >= c.cfg.NodeLostAfter && !fsm.HostLeases.Has(v, node) {
			out = append(out, absent{HostLease: fsm.HostLease{Node: node}, since: since})
		}
	}
	return out
}

func instancesOn(v *fsm.View, node fsm.NodeID) (out []fsm.Instance) {
	for _, i := range fsm.Instances.By(v, fsm.ByNode, string(node)) {
		out = append(out, i)
	}
	return out
}

// restartAll restarts the instances of an absent node elsewhere, in order of priority.
func (c *Controller) restartAll(ctx context.Context, from absent) error {
	type candidate struct {
		fsm.Instance
		priority int
	}
	var all []candidate
	err := c.Control.View(func(v *fsm.View) error {
		for _, i := range instancesOn(v, from.Node) {
			wanted := i.State == fsm.InstancePending || i.State == fsm.InstanceRunning
			if wanted && !i.StaysDown && from.released(v, i.ID, c.cfg.Monotonic()) {
				all = append(all, candidate{i, priority(v, i.ID)})
			}
		}
		return nil
	})
	slices.SortFunc(all, func(a, b candidate) int {
		if a.priority != b.priority {
			return b.priority - a.priority
		}
		return int(min(max(a.Created-b.Created, -1), 1))
	})
	for _, i := range all {
		var to fsm.NodeID
		var why string
		var e error
		failover := supervise.Record("failover of instance", i.ID, i.Rev, fsm.Instances.Revision(c.Control, i.ID))
		supervise.Do(ctx, failover, func() { to, why, e = c.restart(ctx, i.Instance, from) })
		switch {
		case e != nil:
			err = errors.Join(err, fmt.Errorf("%s: %w", i.ID, e))
		case to != "":
			delete(c.stuck, i.ID)
			c.Log.InfoContext(ctx, "restarting an instance of a lost node on another node", "instance", i.ID, "from",
				from.Node, "to", to)
		case why != "" && why != c.stuck[i.ID]:
			c.stuck[i.ID] = why
			c.Log.WarnContext(ctx, "cannot restart an instance of a lost node on another node yet", "instance", i.ID, "node",
				from.Node, "why", why)
		}
	}
	return err
}

// restart starts an instance on another node, or returns why none fits. Both are empty if it needs no restart any more.
func (c *Controller) restart(ctx context.Context, i fsm.Instance, from absent) (to fsm.NodeID, why string, err error) {
	err = c.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		to, why = "", ""
		now, ok := fsm.Instances.Get(v, i.ID)
		if x, _ := fsm.HostLeases.Get(v, from.Node); !ok || now.Boot != i.Boot || now.Node != from.Node || x.Rev != from.Rev {
			return nil, nil
		}
		chosen := c.cfg.Cluster.Reschedule(v, now)
		if len(chosen) == 0 {
			why = c.cfg.Cluster.ExplainFailure(v, now)
			return nil, nil
		}
		to = chosen[0].ID
		return &fsm.RescueInstance{
			ID: now.ID, Boot: now.Boot, From: from.Node, Absence: from.Rev, Node: to, Capacity: scheduler.Capacities(chosen),
			Now: c.Now(),
		}, nil
	}, fsm.ErrLimit)
	if errors.Is(err, fsm.ErrInvalid) { // it was stopped meanwhile
		return "", "", nil
	}
	return to, why, err
}

func priority(v *fsm.View, id fsm.InstanceID) int {
	for _, t := range fsm.TagsOf(v, string(id)) {
		if t.Key == PriorityTag {
			n, _ := strconv.ParseInt(t.Value, 10, 32) // anything else stands for 0
			return int(n)
		}
	}
	return 0
}

// completions finishes the transitions that lost nodes cannot report. That is safe: a volume's next owner has a higher
// generation, and a returning node kills the guests that it no longer owns. Instances that could not restart elsewhere
// are left for their node.
func (c *Controller) completions(v *fsm.View, lost []absent) (out []fsm.Command) {
	for _, a := range lost {
		if x, _ := fsm.HostLeases.Get(v, a.Node); x.Rev != a.Rev {
			continue // it is back
		}
		fenced := func(id fsm.InstanceID) bool { return a.released(v, id, c.cfg.Monotonic()) }
		out = append(out, c.completionsOn(v, string(a.Node), fenced)...)
	}
	return out
}

func (c *Controller) completionsOn(v *fsm.View, node string, fenced func(fsm.InstanceID) bool) (out []fsm.Command) {
	failed := &fsm.Reason{
		Code: "Server.InternalError", Message: "Server.InternalError: the host was lost before the instance started",
	}
	for _, i := range fsm.Instances.By(v, fsm.ByNode, node) {
		if !i.Runs() || !fenced(i.ID) {
			continue
		}
		end := &fsm.ObserveInstance{ID: i.ID, Boot: i.Boot, Now: c.Now()}
		switch {
		case i.State == fsm.InstanceStopping:
			end.State = fsm.InstanceStopped
		case i.State == fsm.InstanceShuttingDown:
			end.State = fsm.InstanceTerminated
		case i.State == fsm.InstancePending && i.Boot == 1:
			end.State, end.Reason = fsm.InstanceTerminated, failed
		case i.State == fsm.InstancePending && !fsm.Recoveries.Has(v, i.ID): // it ran before: its volumes stay
			end.State, end.Reason = fsm.InstanceStopped, failed
		}
		if end.State != "" {
			out = append(out, end)
			continue
		}
		for _, x := range fsm.VolumesOf(v, i.ID) {
			if x.Attachment.State == fsm.Detaching {
				out = append(out, &fsm.SetVolumeDetached{ID: x.ID, Generation: x.GuestGeneration()})
			}
		}
		for _, n := range fsm.InterfacesOf(v, i.ID) {
			if n.State == fsm.Detaching {
				out = append(out, fsm.SettleAttachment(v, n.ID, n.AttachmentID(), n.State))
			}
		}
	}
	return out
}
