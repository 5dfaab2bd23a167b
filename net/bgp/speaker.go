// Package bgp announces the public addresses of a node's instances to routers (RFC 4271). It never learns a route. Routers keep the announced
// routes while the daemon restarts (RFC 4724), because the node goes on to forward packets.
//
// The wire format is that of GoBGP. Its server would accept, select and store routes, and add a sixth to the size of the program.
package bgp

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"hive/internal/supervise"
)

// Peer is a router to which the node announces addresses: IPv4 ones if it has an IPv4 address, and else IPv6 ones.
type Peer struct {
	Address  netip.Addr
	Port     uint16 // 0: 179
	ASN      uint32
	Own      uint32 // the ASN of this node in the session
	Password string // for TCP MD5 (RFC 2385); "": none
}

// Session tells how the connection with a peer is.
type Session struct {
	Peer
	Up      bool
	Since   time.Time
	Routes  int    // announced ones
	Problem string // why it is not up
}

// Config has the dependencies of a Speaker.
type Config struct {
	Peers   func() ([]Peer, error)
	Changed func() <-chan struct{}                        // closed when Peers may have changed
	ID      netip.Addr                                    // IPv4, different on each node
	Dial    func(context.Context, Peer) (net.Conn, error) // nil: Dial
	Clock   func() time.Time
	Log     *slog.Logger
}

// Speaker announces routes to peers.
type Speaker struct {
	cfg   Config
	ready chan struct{} // closed by the first Announce

	mu       sync.Mutex              // guards the fields below
	routes   map[netip.Prefix]uint32 // with their metric
	changed  chan struct{}           // closed and replaced when routes change
	sessions map[Peer]*Session
}

// New returns a speaker that has nothing to announce yet.
func New(cfg Config) *Speaker {
	if cfg.Dial == nil {
		cfg.Dial = Dial
	}
	return &Speaker{cfg: cfg, ready: make(chan struct{}), changed: make(chan struct{}), sessions: map[Peer]*Session{}}
}

// Announce sets the addresses that this node has. Until the first call there are no sessions: a router that keeps routes over a restart drops
// those that are missing when the new session begins.
func (s *Speaker) Announce(list []netip.Prefix) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := map[netip.Prefix]uint32{}
	for _, p := range list {
		metric, had := s.routes[p]
		if !had {
			metric = math.MaxUint32 - uint32(s.cfg.Clock().Unix()) // the latest is the best, also before the route of a lost node has expired
		}
		now[p] = metric
	}
	if s.routes == nil {
		close(s.ready)
	} else if len(now) == len(s.routes) && !slices.ContainsFunc(list, func(p netip.Prefix) bool { _, had := s.routes[p]; return !had }) {
		return
	}
	s.routes = now
	close(s.changed)
	s.changed = make(chan struct{})
}

// present returns the routes of a version of IP, and a channel that is closed when they change.
func (s *Speaker) present(six bool) (map[netip.Prefix]uint32, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[netip.Prefix]uint32{}
	for p, metric := range s.routes {
		if p.Addr().Is6() == six {
			out[p] = metric
		}
	}
	return out, s.changed
}

// Sessions returns the sessions, ordered by the peer's address.
func (s *Speaker) Sessions() []Session {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []Session
	for _, x := range s.sessions {
		out = append(out, *x)
	}
	slices.SortFunc(out, func(a, b Session) int { return a.Address.Compare(b.Address) })
	return out
}

// errRemoved ends the session with a peer that the operator has removed.
var errRemoved = errors.New("the peer was removed")

// Run keeps a session with each peer until ctx ends. The routers then keep the routes for a while.
func (s *Speaker) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-s.ready:
	}
	running, ctx := supervise.Scope(ctx)
	defer running.Stop()
	stops := map[Peer]context.CancelCauseFunc{}
	for ctx.Err() == nil {
		changed := s.cfg.Changed()
		peers, err := s.cfg.Peers()
		if err != nil {
			s.cfg.Log.Error("the BGP peers cannot be read", "err", err)
		}
		for p, stop := range stops {
			if err == nil && !slices.Contains(peers, p) {
				stop(errRemoved)
				delete(stops, p)
			}
		}
		for _, p := range peers {
			if stops[p] != nil {
				continue
			}
			own, stop := context.WithCancelCause(ctx)
			stops[p] = stop
			running.Go(func() { s.keep(own, p) })
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
	return nil
}

// Limits of the wait before the next attempt.
const (
	minWait = time.Second
	maxWait = 30 * time.Second
)

// keep opens the session with a peer again and again until ctx ends.
func (s *Speaker) keep(ctx context.Context, p Peer) {
	state := &Session{Peer: p, Since: s.cfg.Clock(), Problem: "connecting"}
	s.mu.Lock()
	s.sessions[p] = state
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.sessions, p)
		s.mu.Unlock()
	}()
	restarted := true // the node may have had a session before this process
	for wait := minWait; ; wait = min(2*wait, maxWait) {
		c := conversation{speaker: s, peer: p, restarted: restarted, state: state}
		err := supervise.Guard(ctx, "bgp", func() error { return c.run(ctx) })
		if ctx.Err() != nil {
			return
		}
		if s.down(state, err) {
			wait, restarted = minWait, false
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

func (s *Speaker) up(x *Session) {
	s.mu.Lock()
	x.Up, x.Since, x.Problem = true, s.cfg.Clock(), ""
	s.mu.Unlock()
	s.cfg.Log.Info("BGP session is up", "peer", x.Address, "asn", x.ASN)
}

// down records why a session is not up, and tells whether it was.
func (s *Speaker) down(x *Session, why error) (was bool) {
	s.mu.Lock()
	was = x.Up
	told := x.Problem == why.Error()
	if x.Up, x.Routes, x.Problem = false, 0, why.Error(); was {
		x.Since = s.cfg.Clock()
	}
	s.mu.Unlock()
	if !told {
		s.cfg.Log.Warn("BGP session is down", "peer", x.Address, "asn", x.ASN, "err", why)
	}
	return was
}

func (s *Speaker) announced(x *Session, routes int) {
	s.mu.Lock()
	x.Routes = routes
	s.mu.Unlock()
}
