package ec2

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
	// witnessEvery is the interval and the time limit for requests to witnesses.
	witnessEvery = time.Second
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

// noteUnleased keeps since when live nodes have been without a lease although this node leads.
func (s *Service) noteUnleased(lost *lostNodes, leads bool) {
	since := map[fsm.NodeID]time.Time{}
	for _, n := range s.cfg.Nodes() {
		if leads && n.Alive && n.Unleased {
			if since[n.ID] = lost.unleased[n.ID]; since[n.ID].IsZero() {
				since[n.ID] = s.cfg.Monotonic()
			}
		}
	}
	lost.unleased = since
}

// revocations ends the grants for nodes whose hosts are lost or whose grace period is over, and removes the leases of
// former members once nothing depends on them.
func (s *Service) revocations(v *fsm.View, lost *lostNodes) (out []fsm.Command) {
	for node, a := range lost.absent {
		d := fsm.NewDraft(v)
		x, _ := fsm.HostLeases.Read(d, node)
		age := s.cfg.Monotonic().Sub(a.since)
		switch {
		case x.Rev != a.Rev || x.Terms == nil:
			continue
		case !fsm.Members.Has(v, node) && !servesGuests(v, node):
			fsm.HostLeases.Remove(d, node)
		case !a.revocable() || age < keeperTime:
			continue
		case s.cfg.Witnesses.Heard(node) && (age < s.cfg.Witnesses.Grace() || !s.awaitsTakeover(v, x)):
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
func (s *Service) awaitsTakeover(v *fsm.View, x fsm.HostLease) bool {
	fenceable := func(id fsm.InstanceID) bool { return !x.Unfenced(id) }
	return len(s.endingsOn(v, string(x.Node), fenceable)) > 0 ||
		slices.ContainsFunc(instancesOn(v, x.Node), func(i fsm.Instance) bool {
			return i.Runs() && !i.StaysDown && fenceable(i.ID) && len(s.placeAgain(v, i)) > 0
		})
}

// confirmRevocation notes which witnesses have applied a revocation. It reports whether the state of the node's guest
// leases is about to change.
func (s *Service) confirmRevocation(ctx context.Context, a absent) (pending bool, err error) {
	if !a.Revoked {
		return a.revocable(), nil
	}
	var ask []fsm.NodeID
	err = s.Control.View(func(v *fsm.View) error {
		for _, i := range instancesOn(v, a.Node) {
			for _, w := range a.Terms.WitnessesOf(i.ID) {
				switch since, known := a.refusing[w]; {
				case w == a.Node || !i.Runs():
				case known:
					pending = pending || s.cfg.Monotonic().Sub(since) < a.GrantLasts()
				case !fsm.Members.Has(v, w):
					a.refusing[w], pending = s.cfg.Monotonic(), true
				case s.node(w).Alive && !slices.Contains(ask, w):
					ask, pending = append(ask, w), true
				}
			}
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(ctx, witnessEvery)
	defer cancel()
	applied := make([]bool, len(ask))
	var work supervise.WaitGroup
	for i, w := range ask {
		work.Go(func() {
			rev, err := s.cfg.Witnesses.Applied(ctx, w, a.Node)
			applied[i] = err == nil && rev >= a.Rev // a witness that does not answer is asked again
		})
	}
	work.Wait()
	for i, w := range ask {
		if applied[i] {
			a.refusing[w] = s.cfg.Monotonic()
		}
	}
	return pending, err
}
