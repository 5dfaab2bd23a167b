// Package timesync compares the clocks of the nodes to maintain the cluster time, and reports skew. It never sets the
// system clock.
package timesync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/clock"
	"hive/internal/supervise"
	"hive/internal/tick"
	"hive/internal/words"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/internal/httpjson"
	"hive/node/nodedir"
)

const (
	fileClock = "clock.json"

	compareClocksEvery = 10 * time.Second
	saveClockEvery     = 10 * time.Minute
	minRetry           = 100 * time.Millisecond
	maxRetry           = 2 * time.Second
	firstSyncTimeout   = 5 * time.Second
	// maxTimeSources bounds the nodes that one node asks, so that the calls do not grow with the square of the cluster.
	maxTimeSources = 6

	// warnSkew is the skew from which status names a node.
	warnSkew = time.Minute
	// MaxSkew is the skew from which a node is not ready. AWS's SDKs would adopt the wrong time from its responses.
	MaxSkew = 5 * time.Minute
)

// Control is the control group.
type Control interface {
	View(func(*fsm.View) error) error
	IsLeader() bool
	LeaderChanged() <-chan struct{}
}

// Config has the dependencies of Syncer.
type Config struct {
	Node    fsm.NodeID
	Dir     nodedir.Dir
	Clock   *clock.Clock
	Control Control
	Alive   func(fsm.NodeID) bool
	Client  *http.Client  // for the cluster port
	CA      func() []byte // its validity period is checked against the cluster time
	Log     *slog.Logger
}

// Syncer adjusts this node's cluster time.
type Syncer struct{ cfg Config }

// New returns a new Syncer.
func New(cfg Config) *Syncer { return &Syncer{cfg: cfg} }

// Register adds the routes of the cluster port.
func (s *Syncer) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET /clock", s.serveClock)
}

// savedClock is the content of fileClock.
type savedClock struct {
	Passed time.Time `json:"passed"`
}

// OpenClock starts the cluster time where the previous run left it.
func OpenClock(dir nodedir.Dir, system func() time.Time, log *slog.Logger) *clock.Clock {
	var saved savedClock

	if err := dir.ReadJSON(fileClock, &saved); err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Warn("the saved cluster time is unreadable and will be replaced", "err", err)
	}

	if system == nil {
		system = time.Now
	}

	return clock.New(system, saved.Passed)
}

// Run compares this node's clock with those of the others until ctx ends.
func (s *Syncer) Run(ctx context.Context) error {
	var saved time.Time
	var troubles int
	for retry := minRetry; ; retry = min(2*retry, maxRetry) {
		led := s.cfg.Control.LeaderChanged()
		var next <-chan time.Time
		if s.compareClocks(ctx) {
			next = tick.After(compareClocksEvery)
			if passed := s.cfg.Clock.Read().Passed; passed.Sub(saved).Abs() > saveClockEvery {
				saved = passed
				if err := s.cfg.Dir.WriteJSON(fileClock, savedClock{passed.UTC()}); err != nil {
					s.cfg.Log.Warn("the cluster time cannot be saved", "err", err)
				}
			}
		} else {
			next = time.After(retry)
		}
		if now := s.Troubles(); len(now) != troubles {
			troubles = len(now)
			for _, t := range now {
				s.cfg.Log.Warn("check the system clocks (NTP)", "kind", t.Kind, "cause", t.Cause)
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
func (s *Syncer) compareClocks(ctx context.Context) bool {
	others, member := s.otherMembers()
	sources := slices.DeleteFunc(slices.Clone(others), func(id fsm.NodeID) bool { return !s.cfg.Alive(id) })
	if len(sources) == 0 {
		sources = others // gossip may not have found them yet
	}
	readings := s.readClocks(ctx, sources[:min(len(sources), maxTimeSources)])
	// The only voter of two nodes keeps the cluster running without the other one.
	alone := member && (len(others) == 0 || len(others) == 1 && !s.cfg.Alive(others[0]) && s.cfg.Control.IsLeader())
	if len(readings) == 0 && !alone {
		return false
	}
	s.cfg.Clock.Adjust(readings)
	return true
}

// otherMembers returns the members except this node, and whether this node is known to be one.
func (s *Syncer) otherMembers() (others []fsm.NodeID, member bool) {
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for id := range fsm.Members.Scan(v, "") {
			if id == s.cfg.Node {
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
func (s *Syncer) readClocks(ctx context.Context, nodes []fsm.NodeID) (out []clock.Reading) {
	ctx, cancel := context.WithTimeout(ctx, clock.Tolerance)
	defer cancel()
	var mu sync.Mutex // guards out
	var work supervise.WaitGroup
	for _, id := range nodes {
		work.Go(func() {
			r, err := s.readClock(ctx, id)
			if err != nil {
				s.cfg.Log.Debug("cannot query a node's time", "node", id, "err", err)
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

func (s *Syncer) readClock(ctx context.Context, id fsm.NodeID) (r clock.Reading, err error) {
	var raw json.RawMessage
	asked := time.Now()
	if err := httpjson.Get(ctx, s.cfg.Client, "https://"+string(id)+"/clock?reading", &raw); err != nil {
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

func (s *Syncer) serveClock(w http.ResponseWriter, r *http.Request) {
	if reading := s.cfg.Clock.Read(); r.URL.Query().Has("reading") {
		httpjson.Write(w, s.cfg.Log, reading)
	} else {
		httpjson.Write(w, s.cfg.Log, reading.System.UnixMilli())
	}
}

// Spread returns how far the live members' views of the cluster time differ at most, including the round trip.
func (s *Syncer) Spread(ctx context.Context) time.Duration {
	others, _ := s.otherMembers()
	own := s.cfg.Clock.Read()
	var behind, ahead time.Duration
	for _, r := range s.readClocks(ctx, slices.DeleteFunc(others, func(id fsm.NodeID) bool { return !s.cfg.Alive(id) })) {
		way := r.Taken.Sub(own.Taken)
		offset := r.Cluster.Sub(own.Cluster) - way
		behind, ahead = min(behind, offset-way), max(ahead, offset+way)
	}
	return ahead - behind
}

// ExpiryTime is clock.Expiry for callers that can wait for the first comparison.
func (s *Syncer) ExpiryTime(ctx context.Context) time.Time {
	wait := time.NewTimer(firstSyncTimeout)
	defer wait.Stop()
	select {
	case <-s.cfg.Clock.Synced():
	case <-wait.C:
	case <-ctx.Done():
	}
	return s.cfg.Clock.Expiry()
}

// CheckSkew returns an error if the system clock is too far off for serving clients.
func (s *Syncer) CheckSkew() error {
	if skew := s.cfg.Clock.Skew(); skew.Abs() > MaxSkew {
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

// Troubles reports clock skew, clock jumps and a CA outside its validity period.
func (s *Syncer) Troubles() (out []admin.Trouble) {
	if skew := s.cfg.Clock.Skew(); skew.Abs() > warnSkew {
		out = append(out, admin.Trouble{Kind: admin.TroubleClockSkew, Cause: describeSkew(skew)})
	}
	if jump, left := s.cfg.Clock.Held(); jump != 0 {
		out = append(out, admin.Trouble{
			Kind: admin.TroubleClockJump, Cause: words.Duration(jump), Count: int64(left.Seconds()),
		})
	}
	if err := s.checkAuthorityDates(); err != nil {
		out = append(out, admin.Trouble{Kind: admin.TroubleCADates, Cause: err.Error()})
	}
	return out
}

// ServeSkew serves the offset of the system clock from the cluster time.
func (s *Syncer) ServeSkew(w http.ResponseWriter, _ *http.Request) {
	httpjson.Write(w, s.cfg.Log, admin.Clock{Ahead: s.cfg.Clock.Skew().Milliseconds()})
}

// checkAuthorityDates returns an error if clients reject the CA's certificate because of its dates.
func (s *Syncer) checkAuthorityDates() error {
	ca, err := cluster.ParseCert(s.cfg.CA())
	switch now := s.cfg.Clock.Now(); {
	case err != nil:
		return fmt.Errorf("unreadable: %w", err)
	case s.cfg.Clock.Steady() && (now.Before(ca.NotBefore) || now.After(ca.NotAfter)):
		return fmt.Errorf("valid only from %s to %s", ca.NotBefore.Format(time.RFC3339), ca.NotAfter.Format(time.RFC3339))
	}
	return nil
}
