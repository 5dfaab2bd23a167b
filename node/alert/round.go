package alert

import (
	"cmp"
	"context"
	"slices"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/diagnosis"
)

// observation is what the reporter has learned in a round.
type observation struct {
	admin.Status
	problems map[string]diagnosis.Problem
	silent   []fsm.NodeID // members whose own problems are unknown
}

func (o *observation) add(all []diagnosis.Problem) {
	for _, p := range all {
		o.problems[p.ID] = p
	}
}

func (o *observation) hasLeader() bool {
	return slices.ContainsFunc(o.Members, func(m admin.Member) bool { return m.Leader })
}

func (m *Manager) round(ctx context.Context) error {
	local, err := m.cfg.LocalStatus(ctx)
	if err != nil {
		return err
	}
	// A node that cannot read its state leaves the work to the others, if there are any.
	blind := len(local.Members) == 0
	if !blind {
		m.members = local.Members
	}
	if blind && len(m.members) != 1 || !blind && !local.Formed || !m.isReporter() {
		m.changing = nil
		m.keepFailures(nil)
		return nil
	}
	o, err := m.observe(ctx)
	if err != nil {
		return err
	}
	first := m.changing == nil
	m.record(o)
	if first || !m.isReporter() { // another one may still be sending
		return nil
	}
	if m.deliver(ctx, o.Status) {
		m.exchange(ctx, o)
	}
	if time.Since(m.reported) < time.Minute || !o.hasLeader() {
		return nil
	}
	m.reported = time.Now()
	m.heartbeat(ctx)
	return m.putMetrics(ctx, o)
}

func (m *Manager) isReporter() bool {
	rank := 0
	for _, other := range m.members {
		if other.Node < m.cfg.Node && other.Health == "alive" {
			rank++
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return rank == 0 || time.Since(m.called) > sendTimeout+time.Duration(2+2*rank)*interval
}

func (m *Manager) observe(ctx context.Context) (*observation, error) {
	s, err := m.cfg.Status(ctx)
	if err != nil {
		return nil, err
	}
	o := &observation{Status: s, problems: map[string]diagnosis.Problem{}}
	o.add(diagnosis.Of(s, m.cfg.Clock()))
	o.add(m.localProblems(s))
	for _, member := range s.Members {
		if !slices.ContainsFunc(s.Nodes, func(n admin.NodeHealth) bool { return n.Node == member.Node && n.Error == "" }) {
			o.silent = append(o.silent, member.Node)
		}
	}
	m.exchange(ctx, o)
	return o, nil
}

// record starts and ends the alerts whose problems have changed for long enough.
func (m *Manager) record(o *observation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, before := m.cfg.Clock().UTC().Truncate(time.Second), m.changing
	m.changing = map[string]time.Time{}
	if now.Before(m.settings.Load().silentUntil) {
		return
	}
	lasts := func(id string) bool {
		m.changing[id] = cmp.Or(before[id], time.Now())
		return time.Since(m.changing[id]) >= hold
	}
	for id, p := range o.problems {
		if e, known := m.ledger[id]; known && e.firing() || !known && len(m.ledger) >= maxAlerts {
			continue
		}
		if lasts(id) || p.Kind() == admin.TroubleDiskLost { // which never passes by itself
			m.ledger.start(p, now)
			delete(m.changing, id)
		}
	}
	for id, e := range m.ledger {
		_, present := o.problems[id]
		if e.firing() && !present && o.hasLeader() && !slices.ContainsFunc(o.silent, e.IsAbout) && lasts(id) {
			m.ledger.end(id, now)
			delete(m.changing, id)
		}
	}
}

func (m *Manager) putMetrics(ctx context.Context, o *observation) error {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	kinds := map[string]int{}
	for _, p := range o.problems {
		kinds[p.Kind()]++
	}
	return m.cfg.PutMetrics(ctx, map[string]int{
		"Problems": len(o.problems), "NodesDown": kinds[diagnosis.NodeDown], "FailedDisks": kinds[admin.TroubleDiskLost],
	})
}
