package alert

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"hive/node/diagnosis"
)

const (
	retention = 7 * 24 * time.Hour // of resolved alerts, and so of their retries
	maxAlerts = 400                // with maxText, a ledger fits into one request
	maxText   = 500
)

// entry is the latest occurrence of a problem.
type entry struct {
	diagnosis.Problem
	Sequence uint64    `json:"sequence"` // counts starts and ends
	Started  time.Time `json:"started"`
	Ended    time.Time `json:"ended,omitzero"`
	// Sent has the last Sequence that each destination has received.
	Sent map[string]uint64 `json:"sent"`
}

func (e entry) firing() bool { return e.Ended.IsZero() }

// ledger has the entries by the IDs of their problems.
type ledger map[string]entry

func (l ledger) merge(other ledger) ledger {
	for id, theirs := range other {
		ours, sent := l[id], map[string]uint64{}
		maps.Copy(sent, ours.Sent)
		for to, sequence := range theirs.Sent {
			sent[to] = max(sent[to], sequence)
		}
		if theirs.Sequence > ours.Sequence {
			ours = theirs
		}
		ours.Sent = sent
		l[id] = ours
	}
	return l
}

func (l ledger) start(p diagnosis.Problem, at time.Time) {
	p.What, p.Do = fmt.Sprintf("%.*s", maxText, p.What), fmt.Sprintf("%.*s", maxText, p.Do)
	l.merge(ledger{p.ID: {Problem: p, Sequence: l[p.ID].Sequence + 1, Started: at}})
}

func (l ledger) end(id string, at time.Time) {
	e := l[id]
	e.Sequence, e.Ended = e.Sequence+1, at
	l[id] = e
}

// prune drops the oldest resolved entries, and leaves room for new ones.
func (l ledger) prune(now time.Time) {
	for _, e := range slices.SortedFunc(maps.Values(l), func(a, b entry) int { return a.Ended.Compare(b.Ended) }) {
		if !e.firing() && (len(l) > maxAlerts/2 || now.Sub(e.Ended) > retention) {
			delete(l, e.ID)
		}
	}
}

// due returns what a destination has not received, oldest first. A new destination is owed only the open problems.
func (l ledger) due(to string) (out []entry) {
	for _, id := range slices.Sorted(maps.Keys(l)) {
		e := l[id]
		sent, known := e.Sent[to]
		if sent >= e.Sequence || !known && !e.firing() {
			continue
		}
		e.Sent[to], e.Sent = sent, nil
		if !e.firing() && sent < e.Sequence-1 {
			out = append(out, entry{Problem: e.Problem, Sequence: e.Sequence - 1, Started: e.Started})
		}
		out = append(out, e)
	}
	slices.SortStableFunc(out, func(a, b entry) int { return a.Started.Compare(b.Started) })
	return out
}

func (l ledger) delivered(to string, all []entry) {
	for _, e := range all {
		e.Sent = map[string]uint64{to: e.Sequence}
		l.merge(ledger{e.ID: e})
	}
}
