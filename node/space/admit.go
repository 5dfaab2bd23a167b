package space

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"hive/fsm"
)

// outlook is what the pressures of all live nodes mean for tenants.
type outlook struct {
	short     map[fsm.NodeID]level // the nodes under pressure
	closed    bool                 // nothing may grow
	allowance int64                // what each account may add through this node in a day; 0 for no limit
}

// maxEntryNodes is among how many nodes an account's allowance is divided at most.
const maxEntryNodes = 8

// survey derives the outlook. A minority of nodes that is merely low does not limit records, because objects avoid those
// nodes and must still be indexed.
func (g *Guard) survey() {
	all := map[fsm.NodeID]level{}
	for _, m := range g.cfg.Peers() {
		all[m.Node] = level{Pressure(m.Meta.Pressure), m.Meta.Reserve}
	}
	all[g.cfg.Node] = g.own.Load().level
	nodes, count, reserve := len(all), map[Pressure]int{}, int64(math.MaxInt64)
	maps.DeleteFunc(all, func(_ fsm.NodeID, l level) bool { return l.pressure == None })
	for _, l := range all {
		count[l.pressure]++
		reserve = min(reserve, l.reserve)
	}
	o := &outlook{short: all, closed: 2*(count[Critical]+count[Exhausted]) >= nodes}
	if count[Critical] > 0 || 2*len(all) >= nodes {
		o.allowance = max(reserve/16/int64(min(nodes, maxEntryNodes)), 1)
	}
	if before := g.cluster.Swap(o); before.allowance != o.allowance {
		g.accounts.reset()
	}
}

// Limited reports whether the growth of records is limited.
func (g *Guard) Limited() bool { return g.cluster.Load().allowance > 0 }

// admit reports whether an account may add records.
func (g *Guard) admit(account fsm.AccountID, bytes int) bool {
	o := g.cluster.Load()
	return !o.closed && (o.allowance == 0 || g.accounts.take(account, o.allowance, bytes))
}

// Backlog implements messages.Config.Room.
func (g *Guard) Backlog(nodes []fsm.NodeID) (bytes int64, limited bool) {
	o := g.cluster.Load()
	if o.closed {
		return 0, true
	}
	for id, l := range o.short {
		if (len(nodes) == 0 || slices.Contains(nodes, id)) && (!limited || l.reserve/8 < bytes) {
			bytes, limited = l.reserve/8, true
		}
	}
	return bytes, limited
}

// allowances has what each account has left. It refills over a day, because records that replace others count too.
type allowances struct {
	mu   sync.Mutex // guards left
	left map[fsm.AccountID]*rate.Limiter
}

func (a *allowances) reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.left = nil
}

func (a *allowances) take(account fsm.AccountID, daily int64, bytes int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.left == nil {
		a.left = map[fsm.AccountID]*rate.Limiter{}
	}
	if a.left[account] == nil {
		a.left[account] = rate.NewLimiter(rate.Limit(daily)/(24*60*60), int(daily))
	}
	return a.left[account].AllowN(time.Now(), bytes)
}
