package alert

import (
	"context"
	"net/http"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/diagnosis"
	"hive/node/internal/httpjson"
)

// Path is where Manager serves the cluster port.
const Path = "/alerts"

// exchange is the reporter's request, and the response.
type exchange struct {
	From     fsm.NodeID          `json:"from"`
	Ledger   ledger              `json:"alerts"`
	Problems []diagnosis.Problem `json:"problems,omitempty"` // that only the responding node knows
}

func (m *Manager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in exchange
	if !httpjson.Read(w, r, &in) {
		return
	}
	if in.From < m.cfg.Node {
		m.mu.Lock()
		m.called = time.Now()
		m.mu.Unlock()
	}
	merged := m.merge(in.Ledger)
	s, err := m.cfg.LocalStatus(r.Context())
	if err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusServiceUnavailable, err)
		return
	}
	httpjson.Write(w, m.cfg.Log, exchange{m.cfg.Node, merged, m.localProblems(s)})
}

func (m *Manager) localProblems(s admin.Status) (out []diagnosis.Problem) {
	for _, p := range diagnosis.Of(s, m.cfg.Clock()) {
		if p.Local() {
			p.What = string(m.cfg.Node) + ": " + p.What
			out = append(out, p)
		}
	}
	return out
}

// exchange merges the ledger with those of all members, and collects their local problems.
func (m *Manager) exchange(ctx context.Context, o *observation) {
	ctx, cancel := context.WithTimeout(ctx, interval/2)
	defer cancel()
	request := exchange{From: m.cfg.Node, Ledger: m.merge(nil)}
	var mu sync.Mutex // guards o
	var calls supervise.WaitGroup
	for _, member := range m.members {
		if member.Node == m.cfg.Node || member.Health == "dead" {
			continue
		}
		calls.Go(func() {
			var response exchange
			err := httpjson.Post(ctx, m.cfg.Peers, "https://"+string(member.Node)+Path, request, &response)
			mu.Lock()
			defer mu.Unlock()
			if err != nil { // the status reports why
				o.silent = append(o.silent, member.Node)
				return
			}
			m.merge(response.Ledger)
			o.add(response.Problems)
		})
	}
	calls.Wait()
}
