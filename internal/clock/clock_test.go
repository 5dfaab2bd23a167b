package clock

import (
	"testing"
	"time"

	"hive/internal/bubble"
)

const day = 24 * time.Hour

// host is a node whose system clock is ahead of the true time by offset.
type host struct {
	*Clock
	offset time.Duration
}

func newHost(offset time.Duration, saved time.Time) *host {
	h := &host{offset: offset}
	h.Clock = New(func() time.Time { return time.Now().Add(h.offset) }, saved)
	return h
}

func newCluster(n int) (hosts []*host) {
	for range n {
		hosts = append(hosts, newHost(0, time.Time{}))
	}
	compare(hosts...)
	return hosts
}

func compare(hosts ...*host) {
	for _, h := range hosts {
		var others []Reading
		for _, other := range hosts {
			if other != h {
				others = append(others, other.Read())
			}
		}
		h.Adjust(others)
	}
}

// want checks how far Now and Expiry are ahead of the true time.
func want(t *testing.T, now, expiry time.Duration, hosts ...*host) {
	t.Helper()
	for i, h := range hosts {
		if n, e := time.Until(h.Now()), time.Until(h.Expiry()); n != now || e != expiry {
			t.Errorf("node %d of %d: Now %v and Expiry %v ahead, want %v and %v", i+1, len(hosts), n, e, now, expiry)
		}
	}
}

func TestOneWrongClockChangesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for size := 2; size <= 5; size++ {
			for _, offset := range []time.Duration{time.Minute, -time.Minute, 100 * day, -100 * day} {
				hosts := newCluster(size)
				hosts[0].offset = offset
				want(t, 0, 0, hosts...) // not even until the next comparison
				for range 3 {
					compare(hosts...)
					want(t, 0, 0, hosts...)
					time.Sleep(Hold)
				}
				hosts[0] = newHost(offset, time.Time{})
				compare(hosts...)
				want(t, 0, 0, hosts...)
				if hosts[0].Skew() != offset || hosts[1].Skew() != 0 {
					t.Errorf("skews %v and %v, want %v and 0", hosts[0].Skew(), hosts[1].Skew(), offset)
				}
			}
		}
	})
}

func TestExpiryWaitsWhenAllClocksJump(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for size := 1; size <= 3; size++ {
			hosts := newCluster(size)
			set := func(offset, wait time.Duration) {
				for _, h := range hosts {
					h.offset = offset
				}
				compare(hosts...)
				time.Sleep(wait)
				compare(hosts...)
			}
			set(100*day, Hold-time.Minute)
			want(t, 100*day, 0, hosts...)
			if jump, left := hosts[0].Held(); jump != 100*day || left != time.Minute || hosts[0].Steady() {
				t.Errorf("a jump of %v is held for %v", jump, left)
			}
			set(200*day, Hold-time.Minute)
			want(t, 200*day, 0, hosts...)
			set(0, 0)
			want(t, 0, 0, hosts...)
			set(time.Hour, 0)
			want(t, time.Hour, time.Hour, hosts...)
			set(100*day, Hold)
			want(t, 100*day, 100*day, hosts...)
			set(0, 0)
			want(t, 0, 0, hosts...)
		}
	})
}

func TestARestartDoesNotHideAJump(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ahead := newHost(100*day, time.Now())
		want(t, 100*day, 0, ahead)
		compare(ahead)
		want(t, 100*day, 0, ahead)
		want(t, 0, -100*day, newHost(-100*day, time.Now()))
		if h := newHost(100*day, time.Time{}); h.Steady() || h.Expiry().Year() > 1970 {
			t.Errorf("a node that knows no time lets things expire until %v", h.Expiry())
		}
	})
}

func TestANodeThatWasDownForLongBelievesTheOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		hosts := append(newCluster(2), newHost(0, time.Now().Add(-30*day)))
		compare(hosts...)
		want(t, 0, 0, hosts...)
	})
}
