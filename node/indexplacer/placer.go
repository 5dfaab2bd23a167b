// Package indexplacer decides which nodes keep and lead each index group, and when a group splits or retires. It only writes the
// directory: package indexhost moves the replicas, and package index the keys. See node/indexhost/DESIGN.md.
package indexplacer

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/node/cluster"
	"hive/node/indexhost"
	"hive/node/placement"
)

// Control is the control group.
type Control interface {
	index.State
	IsLeader() bool
	LeaderChanged() <-chan struct{}
}

// Config has the dependencies of a Placer.
type Config struct {
	Era     int64 // this node's recovery generation
	Control Control
	Router  *index.Router
	Gossip  placement.Gossip
	Survey  func(context.Context, fsm.IndexGroup) indexhost.Report
	Tuning  func(*fsm.View) cluster.Tuning
	Serving func() bool // false while spans may need repair after a recovery or restore
	Log     *slog.Logger
}

// Placer plans on the control group's leader, and takes operators' requests on every node.
type Placer struct {
	cfg     Config
	unsplit atomic.Pointer[group] // lacks room for its split

	// Only Run uses these. A new leader starts without them, so it replaces a dead node late rather than early.
	downSince map[fsm.NodeID]time.Time
	sizes     map[fsm.GroupID]size
	quiet     map[fsm.GroupID]*quiet
	wait      time.Duration
}

// New returns a new Placer.
func New(cfg Config) *Placer { return &Placer{cfg: cfg} }

const (
	busyInterval = time.Second
	idleInterval = 5 * time.Second
	// replaceAfter covers a reboot. It is shorter than the wait for shards, because a replica is cheap to copy.
	replaceAfter = 10 * time.Minute
	scanTimeout  = time.Minute
	maxParallel  = 32 // requests to groups
)

// Run places, splits and retires groups while this node leads the control group.
func (p *Placer) Run(ctx context.Context) error {
	return reconcile.Loop{
		Name: "index-placement", Log: p.cfg.Log, Leader: p.cfg.Control.IsLeader, Wake: p.cfg.Control.LeaderChanged,
		Changed: func() <-chan struct{} {
			return p.cfg.Control.Changed(fsm.IndexGroups, fsm.Members, fsm.ClusterTable)
		},
		Debounce: 200 * time.Millisecond, Retry: idleInterval, Next: func() time.Duration { return p.wait },
		Reset: func() {
			p.downSince, p.sizes, p.quiet, p.wait = nil, map[fsm.GroupID]size{}, map[fsm.GroupID]*quiet{}, time.Hour
			p.unsplit.Store(nil)
		},
		Reconcile: func(ctx context.Context) (merging error) {
			if p.cfg.Serving() {
				merging = p.finishMerges(ctx) // its failure must not keep lost replicas from being replaced
			}
			if err := p.pass(ctx); !errors.Is(err, fsm.ErrConflict) {
				return errors.Join(merging, err)
			}
			return merging
		},
	}.Run(ctx)
}

func (p *Placer) pass(ctx context.Context) error {
	s, err := p.read()
	if err != nil || s.era < p.cfg.Era || !s.placed && s.splitKeys == 0 {
		p.wait = time.Hour // only a change of the state brings work
		return err
	}
	p.markLost(s, time.Now())
	p.survey(ctx, s.groups)
	p.wait = idleInterval
	if slices.ContainsFunc(s.groups, func(g group) bool { return g.moving() || s.placed && len(g.Nodes) == 0 }) {
		p.wait = busyInterval
	}
	if s.placed {
		if changes := plan(s.layout); len(changes) > 0 {
			return p.record(ctx, changes...)
		}
	}
	if s.rotating || !p.cfg.Serving() {
		return nil
	}
	if s.splitAbove() > 0 {
		err = p.measure(ctx, s.layout)
	}
	p.unsplit.Store(s.lacksRoom())
	if s.merges {
		retired, failed := p.retireOne(ctx, s, p.unsplit.Load() != nil, time.Now())
		if err = errors.Join(err, failed); retired {
			return err
		}
	}
	return errors.Join(err, p.splitLargest(ctx, s.layout))
}

// state is what the control group and gossip contribute to a pass.
type state struct {
	layout
	era       int64
	placed    bool
	upgraded  bool
	rotating  bool // no split can begin
	merges    bool // all members know them
	tuning    cluster.Tuning
	published map[fsm.GroupID]uint64 // the cursors of events; nil if no member publishes any
}

func (p *Placer) read() (s state, err error) {
	err = p.cfg.Control.View(func(v *fsm.View) error {
		s.placed, s.upgraded, s.tuning = indexhost.Placed(v), fsm.LevelReached(v, index.SplitLevel), p.cfg.Tuning(v)
		rotation, _ := fsm.KeyRotations.Get(v, fsm.KeyStorage)
		c, _ := fsm.TheCluster(v)
		s.era, s.rotating, s.merges = c.Era, rotation.Running(), fsm.LevelReached(v, index.MergeLevel)
		s.replicas, s.splitKeys = cmp.Or(s.tuning.IndexReplicas, defaultReplicas(v)), s.tuning.IndexSplitKeys
		for _, m := range fsm.Members.Scan(v, "") {
			if s.published == nil && slices.Contains(m.Caps, cluster.CapNATS) {
				s.published = fsm.EventCursors(v)
			}
			s.nodes = append(s.nodes, node{
				id: m.ID, zone: m.Zone, storage: slices.Contains(m.Caps, cluster.CapS3),
				alive: p.cfg.Gossip.Alive(m.ID), full: placement.LowOnSpace(p.cfg.Gossip, m.ID),
				votes: !m.Drained && m.Suffrage != fsm.SuffrageNonvoter && m.Suffrage != fsm.SuffrageNone,
			})
		}
		for _, g := range fsm.IndexDirectory(v) {
			s.groups = append(s.groups, group{IndexGroup: g})
		}
		return nil
	})
	return s, err
}

// defaultReplicas lets the index survive as many failures as the objects do, but one or two.
func defaultReplicas(v *fsm.View) int {
	if profile, formed := fsm.PartitioningOf(v); formed && profile.M < 2 {
		return 3
	}
	return 5
}

func (p *Placer) markLost(s state, now time.Time) {
	limit, enabled := s.tuning.Patience()
	since := map[fsm.NodeID]time.Time{}
	for i, n := range s.nodes {
		if !n.alive {
			since[n.id] = cmp.Or(p.downSince[n.id], now)
			s.nodes[i].lost = enabled && now.Sub(since[n.id]) >= min(limit, replaceAfter)
		}
	}
	p.downSince = since
}

// survey adds the leaders' reports to groups.
func (p *Placer) survey(ctx context.Context, groups []group) {
	inParallel(len(groups), func(i int) {
		if g, r := &groups[i], p.cfg.Survey(ctx, groups[i].IndexGroup); r.Leads() {
			g.leads, g.voters, g.applied = r.Leader, r.Voters(), r.Applied
		}
	})
}

func inParallel(n int, do func(i int)) {
	var all supervise.WaitGroup
	for first := range min(n, maxParallel) {
		all.Go(func() {
			for i := first; i < n; i += maxParallel {
				do(i)
			}
		})
	}
	all.Wait()
}

// record saves entries, or returns fsm.ErrConflict if one has changed since it was read.
func (p *Placer) record(ctx context.Context, changes ...fsm.IndexGroup) error {
	err := cluster.Update(ctx, p.cfg.Control, func(d *fsm.Draft) error {
		for _, g := range changes {
			if now, _ := fsm.IndexGroups.Read(d, g.ID()); now.Rev != g.Rev {
				return fsm.ErrConflict
			}
			fsm.IndexGroups.Save(d, g.ID(), g)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, g := range changes {
		p.cfg.Log.Info("placed an index group", "group", g.ID(), "nodes", g.Nodes, "leader", g.Leader)
	}
	return nil
}

// measure adds the numbers of keys to l's groups. It leaves counts to later passes rather than delay repairs.
func (p *Placer) measure(ctx context.Context, l layout) (failures error) {
	above, busy, began := l.splitAbove(), l.splitting(), time.Now()
	for i, g := range l.groups {
		if !g.changeable() || busy[g.ID()] {
			continue
		}
		known, ok := p.sizes[g.ID()]
		if (!ok || known.outdated(g, above)) && time.Since(began) < idleInterval {
			keys, err := ask(ctx, p.cfg.Router, g.ID(), countQuery, struct{}{})
			if err != nil {
				failures = errors.Join(failures, err)
				continue
			}
			known = size{keys: keys, span: g.Span, applied: g.applied}
			p.sizes[g.ID()] = known
		}
		if !known.uncut {
			l.groups[i].keys = known.keys
		}
	}
	return failures
}

func (p *Placer) splitLargest(ctx context.Context, l layout) error {
	source, nodes, ok := planSplit(l)
	if !ok {
		return nil
	}
	at, err := ask(ctx, p.cfg.Router, source.ID(), cutQuery, cutRequest{Above: l.splitAbove(), Limit: l.limit()})
	if err != nil {
		return err
	}
	if at == "" {
		p.sizes[source.ID()] = size{keys: source.keys, span: source.Span, applied: source.applied, uncut: true}
		return nil
	}
	_, err = p.beginSplit(ctx, source.ID(), at, nodes)
	return err
}

func (p *Placer) beginSplit(
	ctx context.Context, source fsm.GroupID, at fsm.ObjectID, nodes []fsm.NodeID,
) (fsm.GroupID, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	id, err := p.cfg.Router.BeginSplit(ctx, source, at, nodes)
	if err == nil {
		p.cfg.Log.Info("splitting an index group", "group", source, "new_group", id, "nodes", nodes)
	}
	return id, err
}
