package failover

import (
	"context"
	"slices"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
)

// The guests of an absent node can outlast its lease, by grants of their witnesses. The leader revokes these before it
// takes anything from a guest. vm/DESIGN.md has the safety argument.

// Witnesses tells about the leases of single guests.
type Witnesses interface {
	// Heard reports whether a node has recently asked this one for leases, which shows that its host is alive.
	Heard(node fsm.NodeID) bool
	// Applied returns the Rev of a node's fsm.HostLease in the state of a witness.
	Applied(ctx context.Context, witness, node fsm.NodeID) (uint64, error)
	// Grace returns how long a living host keeps its guests while its node is absent.
	Grace() time.Duration
}

const (
	// keeperTime is how long the lease keeper of an absent node has to make itself heard.
	keeperTime = 5 * time.Second
	// witnessInterval is the interval and the time limit for requests to witnesses.
	witnessInterval = time.Second
)

// released reports whether an instance is certainly fenced, given that the lease of its node has ended.
func (a absent) released(v *fsm.View, id fsm.InstanceID, now time.Time) bool {
	witnesses := a.Terms.WitnessesOf(id)
	granting := slices.DeleteFunc(slices.Clone(witnesses), func(w fsm.NodeID) bool {
		since, ok := a.refusing[w]
		return ok && now.Sub(since) >= a.GrantLasts()
	})
	// By removing a node, the operator declares that it runs nothing any more.
	return len(granting) <= len(witnesses)/2 || a.Unfenced(id) && !fsm.Members.Has(v, a.Node)
}

// trackUnleased records since when live nodes have been without a lease although this node leads.
func (c *Controller) trackUnleased(leads bool) {
	since := map[fsm.NodeID]time.Time{}
	for _, n := range c.cfg.Cluster.Nodes() {
		if leads && n.Alive && n.Unleased {
			if since[n.ID] = c.unleased[n.ID]; since[n.ID].IsZero() {
				since[n.ID] = c.cfg.Monotonic()
			}
		}
	}
	c.unleased = since
}

// revocations ends the grants for nodes whose hosts are lost or whose grace period is over, and removes the leases of
// former members once nothing depends on them.
func (c *Controller) revocations(v *fsm.View) (out []fsm.Command) {
	for node, a := range c.absent {
		d := fsm.NewDraft(v)
		x, _ := fsm.HostLeases.Read(d, node)
		age := c.cfg.Monotonic().Sub(a.since)
		switch {
		case x.Rev != a.Rev || x.Terms == nil:
			continue
		case !fsm.Members.Has(v, node) && !servesGuests(v, node):
			fsm.HostLeases.Remove(d, node)
		case !a.revocable() || age < keeperTime:
			continue
		case c.cfg.Witnesses.Heard(node) && (age < c.cfg.Witnesses.Grace() || !c.awaitsTakeover(v, x)):
			continue
		default:
			// The wait starts again with the new record, so that has only the rest of a stopped daemon's time.
			x.Revoked, x.For = true, max(0, x.For-(age-age/9).Milliseconds())
			fsm.HostLeases.Save(d, node, x)
		}
		out = append(out, d.Command())
	}
	return out
}

func (a absent) revocable() bool { return !a.Revoked && a.Terms != nil && len(a.Terms.Witnesses) > 0 }

// awaitsTakeover reports whether fencing the guests of a node would let one start elsewhere, or complete a request.
func (c *Controller) awaitsTakeover(v *fsm.View, x fsm.HostLease) bool {
	fenceable := func(id fsm.InstanceID) bool { return !x.Unfenced(id) }
	return len(c.completionsOn(v, string(x.Node), fenceable)) > 0 ||
		slices.ContainsFunc(instancesOn(v, x.Node), func(i fsm.Instance) bool {
			return i.Runs() && !i.StaysDown && fenceable(i.ID) && len(c.cfg.Cluster.Reschedule(v, i)) > 0
		})
}

// confirmRevocation notes which witnesses have applied a revocation. It reports whether the state of the node's guest
// leases is about to change.
func (c *Controller) confirmRevocation(ctx context.Context, a absent) (pending bool, err error) {
	if !a.Revoked {
		return a.revocable(), nil
	}
	var ask []fsm.NodeID
	err = c.Control.View(func(v *fsm.View) error {
		for _, i := range instancesOn(v, a.Node) {
			for _, w := range a.Terms.WitnessesOf(i.ID) {
				switch since, known := a.refusing[w]; {
				case w == a.Node || !i.Runs():
				case known:
					pending = pending || c.cfg.Monotonic().Sub(since) < a.GrantLasts()
				case !fsm.Members.Has(v, w):
					a.refusing[w], pending = c.cfg.Monotonic(), true
				case c.cfg.Cluster.Node(w).Alive && !slices.Contains(ask, w):
					ask, pending = append(ask, w), true
				}
			}
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(ctx, witnessInterval)
	defer cancel()
	applied := make([]bool, len(ask))
	var work supervise.WaitGroup
	for i, w := range ask {
		work.Go(func() {
			rev, err := c.cfg.Witnesses.Applied(ctx, w, a.Node)
			applied[i] = err == nil && rev >= a.Rev // a witness that does not answer is asked again
		})
	}
	work.Wait()
	for i, w := range ask {
		if applied[i] {
			a.refusing[w] = c.cfg.Monotonic()
		}
	}
	return pending, err
}
