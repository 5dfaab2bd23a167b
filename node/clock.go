package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/clock"
	"hive/internal/metrics"
	"hive/internal/supervise"
	"hive/internal/tick"
	"hive/internal/words"
	"hive/node/admin"
	"hive/node/internal/httpjson"
)

const (
	fileClock = "clock.json"

	compareClocksEvery = 10 * time.Second
	saveClockEvery     = 10 * time.Minute
	// maxTimeSources bounds the nodes that one node asks, so that the calls do not grow with the square of the cluster.
	maxTimeSources = 6

	// warnSkew is the skew from which status names a node.
	warnSkew = time.Minute
	// maxSkew is the skew from which a node is not ready. AWS's SDKs would adopt the wrong time from its responses.
	maxSkew = 5 * time.Minute
)

// savedClock is the content of fileClock.
type savedClock struct {
	Passed time.Time `json:"passed"`
}

// openClock starts the cluster time where the previous run left it.
func (n *Node) openClock() error {
	var saved savedClock
	if err := n.dir.ReadJSON(fileClock, &saved); err != nil && !errors.Is(err, os.ErrNotExist) {
		n.log.Warn("the saved cluster time is unreadable and will be replaced", "err", err)
	}
	system := n.opts.SystemClock
	if system == nil {
		system = time.Now
	}
	n.clock = clock.New(system, saved.Passed)
	return nil
}

// keepClock compares this node's clock with those of the others until ctx ends.
func (n *Node) keepClock(ctx context.Context) error {
	var saved time.Time
	var troubles int
	for retry := pollEvery; ; retry = min(2*retry, retryEvery) {
		led := n.control.LeaderChanged()
		var next <-chan time.Time
		if n.compareClocks(ctx) {
			next = tick.After(compareClocksEvery)
			if passed := n.clock.Read().Passed; passed.Sub(saved).Abs() > saveClockEvery {
				saved = passed
				if err := n.dir.WriteJSON(fileClock, savedClock{passed.UTC()}); err != nil {
					n.log.Warn("the cluster time cannot be saved", "err", err)
				}
			}
		} else {
			next = time.After(retry)
		}
		if now := n.clockTroubles(); len(now) != troubles {
			troubles = len(now)
			for _, t := range now {
				n.log.Warn("check the system clocks (NTP)", "kind", t.Kind, "cause", t.Cause)
			}
		}
		select {
		case <-next:
		case <-led:
		case <-ctx.Done():
			return nil
		}
	}
}

// compareClocks adjusts the cluster time, and reports whether it could.
func (n *Node) compareClocks(ctx context.Context) bool {
	others, member := n.otherMembers()
	sources := slices.DeleteFunc(slices.Clone(others), func(id fsm.NodeID) bool { return !n.alive(id) })
	if len(sources) == 0 {
		sources = others // gossip may not have found them yet
	}
	readings := n.readClocks(ctx, sources[:min(len(sources), maxTimeSources)])
	// The only voter of two nodes keeps the cluster running without the other one.
	alone := member && (len(others) == 0 || len(others) == 1 && !n.alive(others[0]) && n.control.IsLeader())
	if len(readings) == 0 && !alone {
		return false
	}
	n.clock.Adjust(readings)
	return true
}

// otherMembers returns the members except this node, and whether this node is known to be one.
func (n *Node) otherMembers() (others []fsm.NodeID, member bool) {
	err := n.control.View(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if id == n.cfg.Node {
				member = true
			} else {
				others = append(others, id)
			}
		}
		return nil
	})
	return others, member && err == nil
}

// readClocks returns the readings of the nodes that answer quickly enough for a comparison.
func (n *Node) readClocks(ctx context.Context, nodes []fsm.NodeID) (out []clock.Reading) {
	ctx, cancel := context.WithTimeout(ctx, clock.Tolerance)
	defer cancel()
	var mu sync.Mutex // guards out
	var work supervise.WaitGroup
	for _, id := range nodes {
		work.Go(func() {
			r, err := n.readClock(ctx, id)
			if err != nil {
				n.log.Debug("a node does not report its time", "node", id, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			out = append(out, r)
		})
	}
	work.Wait()
	return out
}

func (n *Node) readClock(ctx context.Context, id fsm.NodeID) (r clock.Reading, err error) {
	var raw json.RawMessage
	asked := time.Now()
	if err := httpjson.Get(ctx, n.port.Client(), "https://"+string(id)+"/clock?reading", &raw); err != nil {
		return r, err
	}
	r.Taken = asked.Add(time.Since(asked) / 2)
	var millis int64
	if json.Unmarshal(raw, &millis) == nil { // 0.2.0 ignores the query
		r.System, r.Cluster = time.UnixMilli(millis), time.UnixMilli(millis)
		return r, nil
	}
	err = json.Unmarshal(raw, &r)
	return r, err
}

func (n *Node) serveClock(w http.ResponseWriter, r *http.Request) {
	if reading := n.clock.Read(); r.URL.Query().Has("reading") {
		httpjson.Write(w, n.log, reading)
	} else {
		httpjson.Write(w, n.log, reading.System.UnixMilli())
	}
}

// clocksApart returns how far the live members' views of the cluster time differ at most, including the round trip.
func (n *Node) clocksApart(ctx context.Context) time.Duration {
	others, _ := n.otherMembers()
	own := n.clock.Read()
	var behind, ahead time.Duration
	for _, r := range n.readClocks(ctx, slices.DeleteFunc(others, func(id fsm.NodeID) bool { return !n.alive(id) })) {
		way := r.Taken.Sub(own.Taken)
		offset := r.Cluster.Sub(own.Cluster) - way
		behind, ahead = min(behind, offset-way), max(ahead, offset+way)
	}
	return ahead - behind
}

// expiryTime is clock.Expiry for callers that can wait for the first comparison.
func (n *Node) expiryTime(ctx context.Context) time.Time {
	wait := time.NewTimer(cutOffAfter)
	defer wait.Stop()
	select {
	case <-n.clock.Synced():
	case <-wait.C:
	case <-ctx.Done():
	}
	return n.clock.Expiry()
}

// runsSchedules reports whether this node is the one to do the work that is due by the calendar.
func (n *Node) runsSchedules() bool { return n.control.IsLeader() && n.clock.Steady() }

// checkSkew returns an error if the system clock is too far off for serving clients.
func (n *Node) checkSkew() error {
	if skew := n.clock.Skew(); skew.Abs() > maxSkew {
		return fmt.Errorf("this node's clock is %s: use another node, and set the clock (NTP)", describeSkew(skew))
	}
	return nil
}

func describeSkew(skew time.Duration) string {
	if skew < 0 {
		return words.Duration(-skew) + " behind the cluster time"
	}
	return words.Duration(skew) + " ahead of the cluster time"
}

func (n *Node) clockTroubles() (out []admin.Trouble) {
	if skew := n.clock.Skew(); skew.Abs() > warnSkew {
		out = append(out, admin.Trouble{Kind: admin.TroubleClockSkew, Cause: describeSkew(skew)})
	}
	if jump, left := n.clock.Held(); jump != 0 {
		out = append(out, admin.Trouble{Kind: admin.TroubleClockJump, Cause: words.Duration(jump), Count: int64(left.Seconds())})
	}
	if err := n.checkAuthorityDates(); err != nil {
		out = append(out, admin.Trouble{Kind: admin.TroubleCADates, Cause: err.Error()})
	}
	return out
}

func (n *Node) tellClock(p *metrics.Page) {
	jump, _ := n.clock.Held()
	p.Set("hive_clock_skew_seconds", n.clock.Skew().Seconds())
	p.Flag("hive_clock_expiry_held", jump != 0)
}

// serveLead tells an operator how far the system clock is ahead of the cluster time.
func (n *Node) serveLead(w http.ResponseWriter, _ *http.Request) {
	httpjson.Write(w, n.log, admin.Clock{Ahead: n.clock.Skew().Milliseconds()})
}
