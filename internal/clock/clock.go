// Package clock keeps the cluster time: the time on which the nodes' system clocks agree. It never sets a system clock
// and asks no node itself.
//
// Between two comparisons the cluster time advances with the monotonic clock, so a step of the system clock has no
// effect until other nodes confirm it. If all clocks jump forward together, or the only one does, nobody can outvote
// them. The cluster time then follows, but expiry waits for Hold, so that an operator can correct the clocks first.
package clock

import (
	"slices"
	"sync/atomic"
	"time"
)

const (
	// Tolerance is how far the system clock may be from the cluster time and still be used as it is.
	Tolerance = 2 * time.Second
	// MaxJump is the largest forward jump that expiry follows at once. It is less than a day, which is the shortest
	// retention period and the age at which a shard without a record is deleted.
	MaxJump = 20 * time.Hour
	// Hold is how long expiry waits after a larger jump.
	Hold = time.Hour

	// jitter is the error of a comparison over the network. A smaller correction would only move the time back and forth.
	jitter = Tolerance / 4
)

// Clock is one node's view of the cluster time. Its methods are safe for concurrent use, except that only one
// goroutine may call Adjust.
type Clock struct {
	system func() time.Time
	state  atomic.Pointer[state]
	synced chan struct{}
}

// state has the times at one moment of the monotonic clock.
type state struct {
	at     time.Time // monotonic
	now    time.Time // zero before the first comparison
	expiry time.Time // zero if no time is known at all
	jumped time.Time // monotonic; zero unless expiry is held
}

// New returns a clock over a system clock. saved is the last Expiry of the node's previous run, or zero.
func New(system func() time.Time, saved time.Time) *Clock {
	c := &Clock{system: system, synced: make(chan struct{})}
	c.state.Store(&state{at: time.Now(), expiry: saved.Round(0)})
	return c
}

// advanced returns what one of the state's times is by now.
func (s *state) advanced(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(time.Since(s.at))
}

// Now returns the cluster time. Before the first comparison it is the system time, but not before the saved time.
//
// The result lacks a monotonic reading while the system clock is wrong, so do not use it for leases or deadlines.
func (c *Clock) Now() time.Time { return c.now(c.state.Load()) }

func (c *Clock) now(s *state) time.Time {
	system := c.system()
	if s.now.IsZero() {
		return later(system, s.advanced(s.expiry))
	}
	if agreed := s.advanced(s.now); agreed.Sub(system).Abs() > Tolerance {
		return agreed
	}
	return system
}

// Expiry returns the time that decides whether something has expired. It is Now while the clock is Steady, and
// otherwise the latest time that is known to have passed.
func (c *Clock) Expiry() time.Time {
	switch s := c.state.Load(); {
	case s.steady():
		return c.now(s)
	case s.expiry.IsZero():
		return time.Unix(1, 0) // not 0, which records use for "no time"
	case s.now.IsZero():
		return earlier(c.system(), s.advanced(s.expiry))
	default:
		return s.advanced(s.expiry)
	}
}

// Steady reports whether the clocks have been compared and expiry is not held.
func (c *Clock) Steady() bool { return c.state.Load().steady() }

func (s *state) steady() bool { return !s.now.IsZero() && s.jumped.IsZero() }

// Synced is closed after the first comparison.
func (c *Clock) Synced() <-chan struct{} { return c.synced }

// Skew returns how far the system clock is ahead of the cluster time. It is 0 before the first comparison.
func (c *Clock) Skew() time.Duration {
	s := c.state.Load()
	if s.now.IsZero() {
		return 0
	}
	return c.system().Sub(s.advanced(s.now))
}

// Held returns the size of the jump that holds expiry and the remaining time. jump is 0 if there is none.
func (c *Clock) Held() (jump, left time.Duration) {
	s := c.state.Load()
	if s.jumped.IsZero() {
		return 0, 0
	}
	return s.now.Sub(s.expiry), max(0, Hold-time.Since(s.jumped))
}

// Reading is what a node reports about its clocks.
type Reading struct {
	System  time.Time `json:"system"`
	Cluster time.Time `json:"cluster"`
	// Passed is the latest time that the node knows to have passed, whatever its system clock says. It may be zero.
	Passed time.Time `json:"passed,omitzero"`
	// Taken is the moment of the reading on the receiver's monotonic clock.
	Taken time.Time `json:"-"`
}

// Read returns this node's reading.
func (c *Clock) Read() Reading {
	s := c.state.Load()
	return Reading{System: c.system().Round(0), Cluster: c.now(s).Round(0), Passed: s.advanced(s.expiry), Taken: time.Now()}
}

// Adjust sets the cluster time from the system clocks of this node and of others. With no others, this node's clock
// decides, so a node that is merely cut off must not call it.
func (c *Clock) Adjust(others []Reading) {
	old, own := c.state.Load(), c.Read()
	clocks, passed := []time.Time{own.System}, own.Passed
	for _, r := range others {
		age := own.Taken.Sub(r.Taken)
		clocks = append(clocks, r.System.Add(age))
		if !r.Passed.IsZero() {
			passed = later(passed, r.Passed.Add(age))
		}
	}
	next, jumped := &state{at: own.Taken, now: agree(clocks, passed)}, old.jumped
	if kept := old.now.Add(own.Taken.Sub(old.at)); kept.Sub(next.now).Abs() < jitter {
		next.now = kept
	} else if kept.Sub(next.now).Abs() > MaxJump {
		jumped = time.Time{} // another jump is held for its own full time
	}
	next.expiry = next.now
	if !passed.IsZero() && next.now.Sub(passed) > MaxJump {
		switch {
		case jumped.IsZero():
			next.expiry, next.jumped = passed, own.Taken
		case own.Taken.Sub(jumped) < Hold:
			next.expiry, next.jumped = passed, jumped
		}
	}
	c.state.Store(next)
	if old.now.IsZero() {
		close(c.synced)
	}
}

// agree returns the median of the clocks. Of the two in the middle of an even number it takes the one that is nearer
// to the expected time, which is the earlier one if none is expected.
func agree(clocks []time.Time, expected time.Time) time.Time {
	slices.SortFunc(clocks, time.Time.Compare)
	low, high := clocks[(len(clocks)-1)/2], clocks[len(clocks)/2]
	if !expected.IsZero() && high.Sub(expected).Abs() < low.Sub(expected).Abs() {
		return high
	}
	return low
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
