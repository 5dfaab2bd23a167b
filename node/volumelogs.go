package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"hive/ebs"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
	"hive/node/admin"
	"hive/node/cluster"
)

// logHosts is what this node knows of the others as hosts of volumes' logs. Every node keeps it, so that a new leader need not
// begin to count anew.
type logHosts struct {
	mu      sync.Mutex                // guards the fields below
	away    map[fsm.NodeID]time.Time  // since when members are dead
	full    map[fsm.NodeID]bool       // as of the last question, which only the leader asks
	members map[fsm.NodeID]fsm.Member // nil: not known yet
}

// takes reports whether a node gets new instances, and new copies of volumes' logs: it is not being drained, and has not left the cluster. takes
// reads no state, because its callers may be reading it.
func (h *logHosts) takes(node fsm.NodeID, alive bool) (instances, logs bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	m, member := h.members[node]
	if h.members != nil && !member && !alive { // a living one may have joined a moment ago
		return false, false
	}
	return m.TakesInstances(), !m.Drained
}

const (
	// logMoves is how many volumes' logs move at a time.
	logMoves = 4
	// logPause combines the changes of the volumes that are looked at while logs move.
	logPause = 500 * time.Millisecond
)

// keepLogs has the logs of volumes move away from nodes that are lost or drained, and has missing copies made. The control
// group's leader plans, and the owners of the volumes do the work.
func (n *Node) keepLogs(ctx context.Context) error {
	return n.follow(ctx, "not all volumes' logs are where they should be", []fsm.AnyTable{fsm.Members}, func(ctx context.Context) error {
		for ctx.Err() == nil {
			changed := n.control.Changed(fsm.Volumes, fsm.Members)
			care, err := n.planLogs(ctx)
			if errors.Is(err, fsm.ErrNewer) {
				return nil // some members are of an older version: it begins when they are upgraded
			}
			if err != nil || care.Moving == 0 {
				return err
			}
			select {
			case <-changed:
			case <-tick.After(followEvery):
			case <-ctx.Done():
			}
			select {
			case <-time.After(logPause):
			case <-ctx.Done():
			}
		}
		return nil
	})
}

// planLogs proposes the next moves if this node leads the control group.
func (n *Node) planLogs(ctx context.Context) (care ebs.LogCare, err error) {
	var plans []*fsm.PlanLogMove
	look := func(v *fsm.View) error {
		plans, care = ebs.PlanMoves(v, n.logHosts(v), logMoves)
		return nil
	}
	if err := n.control.View(look); err != nil || !n.control.IsLeader() {
		n.logs.setFull(nil) // nothing would refresh it
		return ebs.LogCare{}, err
	}
	if len(plans) == 0 && care.Homeless == 0 { // a node that was full or silent may have space by now
		return care, nil
	}
	if err := n.askRoom(ctx); err != nil {
		return care, err
	}
	if err := n.control.View(look); err != nil {
		return care, err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	for _, plan := range plans {
		if err := n.control.Propose(ctx, plan); err != nil && !errors.Is(err, fsm.ErrConflict) && !errors.Is(err, fsm.ErrNotFound) {
			return care, err
		}
		if plan.Move != nil {
			n.log.Info("a volume's log gets a copy on another node", "volume", plan.ID, "to", plan.Move.To, "from", plan.Move.From)
		}
	}
	return care, nil
}

// logHosts returns the members that may keep volumes' logs.
func (n *Node) logHosts(v *fsm.View) (out []ebs.Host) {
	after := n.tuning.Load().ReplaceAfter
	if after == 0 {
		after = cluster.DefaultReplaceAfter
	}
	n.logs.mu.Lock()
	defer n.logs.mu.Unlock()
	away := map[fsm.NodeID]time.Time{}
	n.logs.members = map[fsm.NodeID]fsm.Member{}
	for _, m := range fsm.Members.Scan(v, "") {
		n.logs.members[m.ID] = m
		if !slices.Contains(m.Caps, cluster.CapEBS) {
			continue
		}
		h := ebs.Host{ID: m.ID, Zone: m.Zone, Alive: n.alive(m.ID), Drained: m.Drained, Full: n.logs.full[m.ID]}
		if !h.Alive {
			since := n.logs.away[m.ID]
			if since.IsZero() {
				since = time.Now()
			}
			away[m.ID] = since
			h.Lost = time.Since(since) >= after
		}
		out = append(out, h)
	}
	n.logs.away = away
	return out
}

// askRoom asks the living members whether their disks have room for logs.
func (n *Node) askRoom(ctx context.Context) error {
	var hosts []ebs.Host
	if err := n.control.View(func(v *fsm.View) error { hosts = n.logHosts(v); return nil }); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	full := map[fsm.NodeID]bool{}
	var mu sync.Mutex // guards full
	var all supervise.WaitGroup
	for _, h := range hosts {
		if !h.Alive {
			continue
		}
		all.Go(func() {
			health := peers{n}.Health(ctx, h.ID)
			mu.Lock()
			defer mu.Unlock()
			full[h.ID] = !hasRoom(health)
		})
	}
	all.Wait()
	n.logs.setFull(full)
	return nil
}

func (h *logHosts) setFull(full map[fsm.NodeID]bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.full = full
}

// hasRoom reports whether a node can take another log. It must have told of its disk, and the disk must not be full, fail or hang.
func hasRoom(h admin.NodeHealth) bool {
	bad := func(t admin.Trouble) bool {
		return t.Volume == "" && slices.Contains([]string{admin.TroubleDiskHangs, admin.TroubleDiskFull, admin.TroubleDisk}, t.Kind)
	}
	return h.Error == "" && h.Disk != nil && h.Disk.Free-h.Disk.Reserve > h.Disk.Reserve/4 && !slices.ContainsFunc(h.Troubles, bad)
}

// logCare tells operators which volumes' logs are not where they should be.
func (n *Node) logCare(v *fsm.View) *admin.VolumeLogs {
	_, care := ebs.PlanMoves(v, n.logHosts(v), 0)
	if care == (ebs.LogCare{}) {
		return nil
	}
	return &admin.VolumeLogs{Lacking: care.Lacking, Leaving: care.Leaving, Moving: care.Moving, Waiting: care.Waiting, Homeless: care.Homeless}
}
