package endpoint

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hive/fsm"
	"hive/internal/bubble"
)

// host is a simulated node, with an address that expires as in the kernel.
type host struct {
	*Holder
	mux                  http.ServeMux
	peers                map[string]*host
	cut, drained, broken atomic.Bool
	expires              atomic.Int64
	stop                 context.CancelFunc
}

func (h *host) Hold(life time.Duration) error {
	if h.broken.Load() {
		return os.ErrPermission
	}
	h.expires.Store(time.Now().Add(life.Truncate(time.Second)).UnixNano())
	return nil
}

func (h *host) Announce() error { return nil }
func (h *host) Release() error  { h.expires.Store(0); return nil }

func (h *host) RoundTrip(r *http.Request) (*http.Response, error) {
	peer := h.peers[r.URL.Host]
	if h.cut.Load() || peer.cut.Load() {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	time.Sleep(time.Millisecond)
	w := httptest.NewRecorder()
	peer.mux.ServeHTTP(w, r)
	return w.Result(), nil
}

// startHosts starts three voters and a non-voter.
func startHosts(t *testing.T) map[string]*host {
	hosts, log := map[string]*host{}, slog.New(slog.DiscardHandler)
	for _, name := range []string{"a", "b", "c", "d"} {
		h := &host{peers: hosts}
		h.Holder = &Holder{
			Lease: NewLease(fsm.NodeID(name), &http.Client{Transport: h}, log), Log: log,
			Candidacy: func() (Candidacy, error) {
				return Candidacy{
					Address: netip.MustParseAddr("192.0.2.10"), Eligible: !h.drained.Load(), Voters: []fsm.NodeID{"a", "b", "c"},
				}, nil
			},
			Locate: func(netip.Addr, bool) (Address, error) { return h, nil },
			Listen: func(netip.Addr) (func(context.Context) error, error) {
				return func(ctx context.Context) error { <-ctx.Done(); return nil }, nil
			},
		}
		h.Lease.Register(&h.mux)
		hosts[name] = h
	}
	for _, h := range hosts {
		var ctx context.Context
		ctx, h.stop = context.WithCancel(t.Context())
		go func() {
			if err := h.Run(ctx); err != nil {
				t.Error(err)
			}
		}()
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // lets unanswered requests time out
	return hosts
}

// holderAfter advances the simulated time, and fails if two hosts ever have the address.
func holderAfter(t *testing.T, hosts map[string]*host, d time.Duration) (holder *host) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
		synctest.Wait()
		holder = nil
		for _, h := range hosts {
			if h.expires.Load() <= time.Now().UnixNano() {
				continue
			}
			if holder != nil {
				t.Fatal("two hosts have the address")
			}
			holder = h
		}
	}
	return holder
}

func TestTheAddressMovesToExactlyOneHostAndStays(t *testing.T) {
	for name, c := range map[string]struct {
		fault  func(*host)
		within time.Duration
	}{
		"cut off": {func(h *host) { h.cut.Store(true) }, 5 * time.Second},
		"stopped": {func(h *host) { h.stop() }, 2 * time.Second},
		"drained": {func(h *host) { h.drained.Store(true) }, 2 * time.Second},
		"broken":  {func(h *host) { h.broken.Store(true) }, 2 * time.Second},
	} {
		bubble.Test(t, func(t *testing.T) {
			hosts := startHosts(t)
			first := holderAfter(t, hosts, 10*time.Second)
			if first == nil {
				t.Fatal("no host has the address")
			}
			c.fault(first)
			second := holderAfter(t, hosts, c.within)
			if second == nil || second == first {
				t.Fatalf("%s: the address has not moved within %v", name, c.within)
			}
			first.cut.Store(false)
			first.drained.Store(false)
			if holderAfter(t, hosts, 20*time.Second) != second {
				t.Errorf("%s: the address has moved again", name)
			}
		})
	}
}

func TestNoHostHasTheAddressWithoutAMajority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		hosts := startHosts(t)
		holderAfter(t, hosts, 10*time.Second)
		hosts["a"].cut.Store(true)
		hosts["b"].cut.Store(true)
		if holderAfter(t, hosts, 5*time.Second) != nil {
			t.Error("a minority has the address")
		}
		hosts["a"].cut.Store(false)
		if holderAfter(t, hosts, 10*time.Second) == nil {
			t.Error("the address has not returned with the majority")
		}
	})
}

func TestARestartedVoterGrantsOnlyRenewalsAtFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := NewLease("a", nil, nil)
		if l.vote(request{Node: "b"}) == 0 || l.vote(request{Node: "c", Renew: true}) != 0 {
			t.Error("the voter ignores what it may have granted before")
		}
	})
}
