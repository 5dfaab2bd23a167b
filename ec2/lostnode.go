package ec2

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
)

// PriorityTag is the key of the tag whose number says in which order the instances of a lost node start on others: higher ones first. An
// instance without the tag, or with anything but a number in it, has 0.
const PriorityTag = "hive:priority"

// bootPatience is how long a member may be dead that this process has never seen alive. After a power failure hosts do not boot at the same time.
const bootPatience = 2 * time.Minute

// lostNodes is what this node knows of members that may be lost. Every node keeps it, so that a new leader need not begin to count anew.
type lostNodes struct {
	dead   map[fsm.NodeID]time.Time  // since when gossip has not had them alive
	met    map[fsm.NodeID]bool       // they were alive at some time since this process began
	absent map[fsm.NodeID]absent     // those whose absence is recorded, and those that are members no more
	stuck  map[fsm.InstanceID]string // why instances could not start on another node, as the log has it

	unleased map[fsm.NodeID]time.Time // see noteUnleased
}

// absent is a node that is counted as absent, and since when this node has known of that.
type absent struct {
	fsm.HostLease
	since    time.Time
	refusing map[fsm.NodeID]time.Time // since when each witness is known to have applied the revocation
}

// left returns how long the node may still act for its instances.
func (a absent) left(now time.Time) time.Duration { return a.Lasts() - now.Sub(a.since) }

func newLostNodes() *lostNodes {
	return &lostNodes{
		dead: map[fsm.NodeID]time.Time{}, met: map[fsm.NodeID]bool{}, absent: map[fsm.NodeID]absent{},
		stuck: map[fsm.InstanceID]string{},
	}
}

// followNodes has the instances of lost nodes start on others, until ctx ends.
func (s *Service) followNodes(ctx context.Context) {
	lost := newLostNodes()
	for ctx.Err() == nil {
		changed := s.cfg.Control.Changed(fsm.Instances, fsm.Volumes, fsm.Interfaces, fsm.Members, fsm.HostLeases)
		heard := s.cfg.NodesChanged()
		next, err := s.careForLost(ctx, lost)
		if err != nil && ctx.Err() == nil {
			s.Log.ErrorContext(ctx, "what lost nodes had to do is not settled; it is tried again", "err", err)
			changed = nil // with the next tick
		}
		var due <-chan time.Time
		if next > 0 {
			due = time.After(next)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-heard:
		case <-due:
		case <-tick.After(every):
		}
	}
}

// careForLost notes which nodes are lost. On the leader, it records their absences, and settles what they had to do once they certainly do it
// no more. It returns how long it is until the next one certainly does not; 0: there is none.
func (s *Service) careForLost(ctx context.Context, lost *lostNodes) (next time.Duration, err error) {
	s.noteLost(lost.dead)
	for _, n := range s.cfg.Nodes() {
		if n.Alive {
			lost.met[n.ID] = true
		}
	}
	leads := s.cfg.Leader()
	s.noteUnleased(lost, leads)
	if leads {
		err = s.settle(ctx, func(v *fsm.View) (out []fsm.Command) {
			out, next = s.absences(v, lost)
			return append(out, s.revocations(v, lost)...)
		})
	}
	var over []absent
	err = errors.Join(err, s.Control.View(func(v *fsm.View) error {
		over = append(lost.count(v, s.cfg.Monotonic()), s.longDead(v, lost)...)
		return nil
	}))
	for _, a := range lost.absent {
		if left := a.left(s.cfg.Monotonic()); left > 0 && (next == 0 || left < next) {
			next = left
		}
		if leads {
			pending, failed := s.confirmRevocation(ctx, a)
			if err = errors.Join(err, failed); pending && (next == 0 || witnessEvery < next) {
				next = witnessEvery
			}
		}
	}
	if !leads || len(over) == 0 {
		return next, err
	}
	for _, a := range over {
		if _, counted := lost.absent[a.Node]; counted {
			hand := func(v *fsm.View) []fsm.Command { return handovers(v, a, lost.dead) }
			err = errors.Join(err, s.settle(ctx, hand), s.rescue(ctx, a, lost.stuck))
		}
	}
	return next, errors.Join(err, s.settle(ctx, func(v *fsm.View) []fsm.Command { return s.endings(v, over) }))
}

// absences counts nodes that serve guests as absent if they are dead or cannot renew their lease.
// next is how long it is until the next one.
func (s *Service) absences(v *fsm.View, lost *lostNodes) (out []fsm.Command, next time.Duration) {
	away := maps.Clone(lost.dead)
	for node, since := range lost.unleased {
		if s.cfg.Monotonic().Sub(since) >= fsm.LeaseTime {
			away[node], lost.unleased[node] = since, s.cfg.Monotonic() // gossip may lag behind its return
		}
	}
	for node, since := range away {
		lease, promised := fsm.HostLeases.Get(v, node)
		if !promised || lease.Absent || !servesGuests(v, node) {
			continue
		}
		if left := bootPatience - s.cfg.Monotonic().Sub(since); !lost.met[node] && left > 0 {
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
	return slices.ContainsFunc(instancesOn(v, node), func(i fsm.Instance) bool { return i.Runs() }) || len(sharedBy(v, node)) > 0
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

// count keeps since when this node has known of absences, and returns the nodes that act for their instances no more.
func (l *lostNodes) count(v *fsm.View, now time.Time) (over []absent) {
	there := map[fsm.NodeID]fsm.HostLease{}
	for node, x := range fsm.HostLeases.Scan(v, "") {
		if x.Absent {
			there[node] = x
		}
	}
	for node := range fsm.Instances.Values(v, fsm.ByNode) {
		if id := fsm.NodeID(node); !fsm.Members.Has(v, id) && !there[id].Absent { // the others have refused it since it was removed
			there[id] = fsm.HostLease{Node: id}
		}
	}
	for node := range fsm.Volumes.Values(v, fsm.ByNode) {
		if id := fsm.NodeID(node); !fsm.Members.Has(v, id) && !there[id].Absent && len(sharedBy(v, id)) > 0 {
			there[id] = fsm.HostLease{Node: id}
		}
	}
	for node, a := range l.absent {
		if x, ok := there[node]; !ok || x.Rev != a.Rev {
			delete(l.absent, node)
		}
	}
	for node, x := range there {
		a, known := l.absent[node]
		if !known {
			a = absent{x, now, map[fsm.NodeID]time.Time{}}
			l.absent[node] = a
		}
		if a.left(now) <= 0 {
			over = append(over, a)
		}
	}
	return over
}

// longDead returns the members that have been dead for long and have promised nothing, because they have an older version. They may go on for as
// long as they like, so only what others had asked of them is settled.
func (s *Service) longDead(v *fsm.View, lost *lostNodes) (out []absent) {
	for node, since := range lost.dead {
		if s.cfg.Monotonic().Sub(since) >= s.cfg.NodeLostAfter && !fsm.HostLeases.Has(v, node) {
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

// rescue starts the instances of an absent node on others, in the order of their priority. stuck has why some could not start before.
func (s *Service) rescue(ctx context.Context, from absent, stuck map[fsm.InstanceID]string) error {
	type candidate struct {
		fsm.Instance
		priority int
	}
	var all []candidate
	err := s.Control.View(func(v *fsm.View) error {
		for _, i := range instancesOn(v, from.Node) {
			wanted := i.State == fsm.InstancePending || i.State == fsm.InstanceRunning
			if wanted && !i.StaysDown && from.released(v, i.ID, s.cfg.Monotonic()) {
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
		failover := supervise.Record("failover of instance", i.ID, i.Rev, fsm.Instances.Revision(s.Control, i.ID))
		supervise.Do(ctx, failover, func() { to, why, e = s.rescueOne(ctx, i.Instance, from) })
		switch {
		case e != nil:
			err = errors.Join(err, fmt.Errorf("%s: %w", i.ID, e))
		case to != "":
			delete(stuck, i.ID)
			s.Log.InfoContext(ctx, "an instance starts on another node, because its own is lost", "instance", i.ID, "from", from.Node, "to", to)
		case why != "" && why != stuck[i.ID]:
			stuck[i.ID] = why
			s.Log.WarnContext(ctx, "an instance of a lost node cannot start on another one now", "instance", i.ID, "node", from.Node, "why", why)
		}
	}
	return err
}

// rescueOne starts an instance on another node. If there is no room, it returns why. Both are empty if there is nothing to do any more.
func (s *Service) rescueOne(ctx context.Context, i fsm.Instance, from absent) (to fsm.NodeID, why string, err error) {
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		to, why = "", ""
		now, ok := fsm.Instances.Get(v, i.ID)
		if x, _ := fsm.HostLeases.Get(v, from.Node); !ok || now.Boot != i.Boot || now.Node != from.Node || x.Rev != from.Rev {
			return nil, nil
		}
		chosen := s.placeAgain(v, now)
		if len(chosen) == 0 {
			why = s.whyNowhere(v, now)
			return nil, nil
		}
		to = chosen[0].ID
		return &fsm.RescueInstance{
			ID: now.ID, Boot: now.Boot, From: from.Node, Absence: from.Rev, Node: to, Capacity: capacities(chosen), Now: s.Now(),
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

// noteLost keeps since when members are dead, or not heard of.
func (s *Service) noteLost(lost map[fsm.NodeID]time.Time) {
	alive := map[fsm.NodeID]bool{}
	for _, n := range s.cfg.Nodes() {
		alive[n.ID] = n.Alive
	}
	err := s.Control.View(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if alive[id] {
				delete(lost, id)
			} else if _, ok := lost[id]; !ok {
				lost[id] = s.cfg.Monotonic()
			}
		}
		return nil
	})
	if err != nil {
		s.Log.Error("members cannot be looked up", "err", err)
	}
}

// endings end what was asked to end, or to begin, on nodes that are lost: the node cannot say how it went. It is safe: the
// volumes' next owner has a higher generation, and a node that comes back kills what it should not have. What ran there and could not
// start elsewhere stays as it is: the node starts it again.
func (s *Service) endings(v *fsm.View, lost []absent) (out []fsm.Command) {
	for _, a := range lost {
		if x, _ := fsm.HostLeases.Get(v, a.Node); x.Rev != a.Rev {
			continue // it is back
		}
		fenced := func(id fsm.InstanceID) bool { return a.released(v, id, s.cfg.Monotonic()) }
		out = append(out, s.endingsOn(v, string(a.Node), fenced)...)
	}
	return out
}

func (s *Service) endingsOn(v *fsm.View, node string, fenced func(fsm.InstanceID) bool) (out []fsm.Command) {
	failed := &fsm.Reason{Code: "Server.InternalError", Message: "Server.InternalError: the host was lost before the instance started"}
	for _, i := range fsm.Instances.By(v, fsm.ByNode, node) {
		if !i.Runs() || !fenced(i.ID) {
			continue
		}
		end := &fsm.ObserveInstance{ID: i.ID, Boot: i.Boot, Now: s.Now()}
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
