package placement

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"hive/ebs"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/internal/follow"
)

// LogsConfig has the dependencies of Logs.
type LogsConfig struct {
	Control Control
	Alive   func(fsm.NodeID) bool
	Health  func(context.Context, fsm.NodeID) admin.NodeHealth
	Tuning  func() *cluster.Tuning
	Log     *slog.Logger
}

// Logs places the log replicas of volumes. Every node tracks how long members have been down, so that a new leader
// does not restart the count.
type Logs struct {
	cfg LogsConfig

	mu      sync.Mutex                // guards the fields below
	away    map[fsm.NodeID]time.Time  // since when members are dead
	full    map[fsm.NodeID]bool       // as of the last question, which only the leader asks
	members map[fsm.NodeID]fsm.Member // nil: not known yet
}

// NewLogs returns a new Logs.
func NewLogs(cfg LogsConfig) *Logs { return &Logs{cfg: cfg} }

// Accepts reports whether a node gets new instances, and new copies of volumes' logs: it is not being drained, and has
// not left the cluster. takes reads no state, because its callers may be reading it.
func (l *Logs) Accepts(node fsm.NodeID, alive bool) (instances, logs bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m, member := l.members[node]
	if l.members != nil && !member && !alive { // a living one may have joined a moment ago
		return false, false
	}
	return m.TakesInstances(), !m.Drained
}

const (
	// logMoves is how many volumes' logs move at a time.
	logMoves = 4
	// healthTimeout limits the wait for the free space of the nodes.
	healthTimeout = 2 * time.Second
	// logPause debounces changes of volumes while logs move.
	logPause = 500 * time.Millisecond
)

// Run moves log replicas off lost or drained nodes and replaces missing ones. The control group's leader plans, and the
// volumes' owners do the work.
func (l *Logs) Run(ctx context.Context) error {
	return follow.Loop("volume-log-placement", l.cfg.Control, l.cfg.Log, func(ctx context.Context) error {
		for ctx.Err() == nil {
			changed := l.cfg.Control.Changed(fsm.Volumes, fsm.Members)
			status, err := l.planLogs(ctx)
			if errors.Is(err, fsm.ErrNewer) {
				return nil // some members are of an older version: it begins when they are upgraded
			}
			if err != nil || status.Moving == 0 {
				return err
			}
			select {
			case <-changed:
			case <-tick.After(checkEvery):
			case <-ctx.Done():
			}
			select {
			case <-time.After(logPause):
			case <-ctx.Done():
			}
		}
		return nil
	}, fsm.Members).Run(ctx)
}

// planLogs proposes the next moves if this node leads the control group.
func (l *Logs) planLogs(ctx context.Context) (status ebs.LogCare, err error) {
	var plans []*fsm.PlanLogMove
	compute := func(v *fsm.View) error {
		plans, status = ebs.PlanMoves(v, l.hosts(v), logMoves)
		return nil
	}
	if err := l.cfg.Control.View(compute); err != nil || !l.cfg.Control.IsLeader() {
		l.setFull(nil) // nothing would refresh it
		return ebs.LogCare{}, err
	}
	if len(plans) == 0 && status.Homeless == 0 { // a node that was full or silent may have space by now
		return status, nil
	}
	if err := l.queryFreeSpace(ctx); err != nil {
		return status, err
	}
	if err := l.cfg.Control.View(compute); err != nil {
		return status, err
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	for _, plan := range plans {
		if err := l.cfg.Control.Propose(ctx, plan); err != nil && !errors.Is(err, fsm.ErrConflict) &&
			!errors.Is(err, fsm.ErrNotFound) {
			return status, err
		}
		if plan.Move != nil {
			l.cfg.Log.Info("adding a volume log replica on another node",
				"volume", plan.ID, "to", plan.Move.To, "from", plan.Move.From)
		}
	}
	return status, nil
}

// hosts returns the members that may keep volumes' logs.
func (l *Logs) hosts(v *fsm.View) (out []ebs.Host) {
	after := l.cfg.Tuning().ReplaceAfter
	if after == 0 {
		after = cluster.DefaultReplaceAfter
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	away := map[fsm.NodeID]time.Time{}
	l.members = map[fsm.NodeID]fsm.Member{}
	for _, m := range fsm.Members.Scan(v, "") {
		l.members[m.ID] = m
		if !slices.Contains(m.Caps, cluster.CapEBS) {
			continue
		}
		h := ebs.Host{ID: m.ID, Zone: m.Zone, Alive: l.cfg.Alive(m.ID), Drained: m.Drained, Full: l.full[m.ID]}
		if !h.Alive {
			since := l.away[m.ID]
			if since.IsZero() {
				since = time.Now()
			}
			away[m.ID] = since
			h.Lost = time.Since(since) >= after
		}
		out = append(out, h)
	}
	l.away = away
	return out
}

// queryFreeSpace records which live members lack space for another log.
func (l *Logs) queryFreeSpace(ctx context.Context) error {
	var hosts []ebs.Host
	if err := l.cfg.Control.View(func(v *fsm.View) error { hosts = l.hosts(v); return nil }); err != nil {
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
			health := l.cfg.Health(ctx, h.ID)
			mu.Lock()
			defer mu.Unlock()
			full[h.ID] = !hasFreeSpace(health)
		})
	}
	all.Wait()
	l.setFull(full)
	return nil
}

func (l *Logs) setFull(full map[fsm.NodeID]bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.full = full
}

// hasFreeSpace reports whether a node can take another log: its disk is known, and not full, failing or hung.
func hasFreeSpace(h admin.NodeHealth) bool {
	bad := func(t admin.Trouble) bool {
		return t.Volume == "" && slices.Contains([]string{admin.TroubleDiskHangs, admin.TroubleDiskFull,
			admin.TroubleDisk}, t.Kind)
	}
	return h.Error == "" && h.Disk != nil && h.Disk.Free-h.Disk.Reserve > h.Disk.Reserve/4 &&
		!slices.ContainsFunc(h.Troubles, bad)
}

// Status counts the logs with missing or misplaced replicas.
func (l *Logs) Status(v *fsm.View) *admin.VolumeLogs {
	_, status := ebs.PlanMoves(v, l.hosts(v), 0)
	if status == (ebs.LogCare{}) {
		return nil
	}
	return &admin.VolumeLogs{
		Lacking: status.Lacking, Leaving: status.Leaving, Moving: status.Moving, Waiting: status.Waiting,
		Homeless: status.Homeless,
	}
}
