package node

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/admin"
	"hive/internal/supervise"
)

// commonFor is how long the difference between this node's clock and the common time is used before it is determined again.
const commonFor = time.Minute

// commonClock determines the time on which most nodes agree, for decisions that a single wrong clock must not make:
// what is removed because its time has come.
type commonClock struct {
	mu     sync.Mutex    // guards what is below
	ahead  time.Duration // how far this node's clock is ahead of the common time
	asked  time.Time     // when that was determined, with its monotonic clock; zero: never
	warned bool
}

// commonTime returns the median of the clocks of this node and of the members that answer. Of two clocks it takes the
// earlier one.
func (n *Node) commonTime(ctx context.Context) time.Time {
	c := &n.common
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.asked.IsZero() || time.Since(c.asked) > commonFor {
		c.ahead, c.asked = median(n.leads(ctx)), time.Now()
		if off := c.ahead.Abs() > time.Minute; off != c.warned {
			if c.warned = off; off {
				n.log.Warn("this node's clock differs from those of the others: set it (NTP)", "ahead", c.ahead)
			}
		}
	}
	return time.Now().Add(-c.ahead)
}

// leads returns how far this node's clock is ahead of each clock, its own included.
func (n *Node) leads(ctx context.Context) []time.Duration {
	out := []time.Duration{0}
	var others []fsm.NodeID
	err := n.control.View(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if id != n.cfg.Node && n.alive(id) {
				others = append(others, id)
			}
		}
		return nil
	})
	if err != nil {
		n.log.Warn("the members are not known, so their clocks are not compared", "err", err)
	}
	var mu sync.Mutex // guards out
	var work supervise.WaitGroup
	for _, id := range others {
		work.Go(func() {
			var millis int64
			if err := n.getJSON(ctx, "https://"+string(id)+"/clock", &millis); err != nil {
				n.log.Debug("a node does not tell its time", "node", id, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			out = append(out, time.Since(time.UnixMilli(millis)))
		})
	}
	work.Wait()
	return out
}

// clocksApart returns how far the clocks of the living members differ at most. The time of the way is in it.
func (n *Node) clocksApart(ctx context.Context) time.Duration {
	all := n.leads(ctx)
	return slices.Max(all) - slices.Min(all)
}

// median returns the middle one of the durations, and of an even number the longer one.
func median(all []time.Duration) time.Duration {
	slices.Sort(all)
	return all[len(all)/2]
}

// serveLead tells an operator how far this node's clock is ahead of the time on which most nodes agree, in milliseconds.
func (n *Node) serveLead(w http.ResponseWriter, r *http.Request) {
	common := n.commonTime(r.Context())
	n.sendJSON(w, admin.Clock{Ahead: time.Since(common).Milliseconds()})
}

func (n *Node) serveClock(w http.ResponseWriter, _ *http.Request) {
	n.sendJSON(w, time.Now().UnixMilli())
}
