package bgp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"hive/internal/bubble"
)

// end is a node's end of a connection.
type end struct {
	net.Conn
	local string
}

func (e end) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(e.local)) }

// router is a peer that tells what it hears.
type router struct {
	t     *testing.T
	asn   uint32
	conns chan net.Conn
}

func (r *router) dial(_ context.Context, p Peer) (net.Conn, error) {
	here, there := net.Pipe()
	r.conns <- there
	if p.Address.Is6() {
		return end{here, "[2001:db8::11]:50000"}, nil
	}
	return end{here, "192.0.2.11:50000"}, nil
}

func (r *router) read(c net.Conn) *bgp.BGPMessage {
	r.t.Helper()
	head := make([]byte, bgp.BGP_HEADER_LENGTH)
	if _, err := io.ReadFull(c, head); err != nil {
		if !errors.Is(err, io.EOF) {
			r.t.Fatal(err)
		}
		return nil
	}
	var h bgp.BGPHeader
	if err := h.DecodeFromBytes(head); err != nil {
		r.t.Fatal(err)
	}
	body := make([]byte, int(h.Len)-len(head))
	if _, err := io.ReadFull(c, body); err != nil {
		r.t.Fatal(err)
	}
	m, err := bgp.ParseBGPBody(&h, body)
	if err != nil {
		r.t.Fatal(err)
	}
	return m
}

func (r *router) send(c net.Conn, m *bgp.BGPMessage) {
	r.t.Helper()
	raw, err := m.Serialize()
	if err != nil {
		r.t.Fatal(err)
	}
	if _, err := c.Write(raw); err != nil {
		r.t.Fatal(err)
	}
}

// accept takes a connection and opens the session.
func (r *router) accept(families ...bgp.Family) (c net.Conn, restart *bgp.CapGracefulRestart) {
	r.t.Helper()
	c = <-r.conns
	open, ok := r.read(c).Body.(*bgp.BGPOpen)
	if !ok {
		r.t.Fatal("the first message does not open the session")
	}
	for _, o := range open.OptParams {
		for _, x := range o.(*bgp.OptionParameterCapability).Capability {
			if x, ok := x.(*bgp.CapGracefulRestart); ok {
				restart = x
			}
		}
	}
	list := []bgp.ParameterCapabilityInterface{bgp.NewCapFourOctetASNumber(r.asn)}
	for _, f := range families {
		list = append(list, bgp.NewCapMultiProtocol(f))
	}
	answer, err := bgp.NewBGPOpenMessage(bgp.AS_TRANS, 90, netip.MustParseAddr("192.0.2.1"), []bgp.OptionParameterInterface{bgp.NewOptionParameterCapability(list)})
	if err != nil {
		r.t.Fatal(err)
	}
	r.send(c, answer)
	return c, restart
}

// confirm answers the node's first sign of life.
func (r *router) confirm(c net.Conn, m *bgp.BGPMessage) {
	r.t.Helper()
	r.read(c)
	r.send(c, m)
}

// hears returns the next message but signs of life, in words.
func (r *router) hears(c net.Conn) string {
	r.t.Helper()
	for {
		m := r.read(c)
		if m == nil {
			return "end"
		}
		switch x := m.Body.(type) {
		case *bgp.BGPKeepAlive:
			continue
		case *bgp.BGPNotification:
			return "notification " + bgp.NewNotificationErrorCode(x.ErrorCode, x.ErrorSubcode).String()
		case *bgp.BGPUpdate:
			return words(x)
		}
		return fmt.Sprintf("%T", m.Body)
	}
}

func words(x *bgp.BGPUpdate) string {
	var out []string
	add := func(sign string, list []bgp.PathNLRI) {
		for _, n := range list {
			out = append(out, sign+n.NLRI.String())
		}
	}
	add("-", x.WithdrawnRoutes)
	add("+", x.NLRI)
	hop, path := "", ""
	for _, a := range x.PathAttributes {
		switch a := a.(type) {
		case *bgp.PathAttributeMpReachNLRI:
			add("+", a.Value)
			hop = " via " + a.Nexthop.String()
		case *bgp.PathAttributeMpUnreachNLRI:
			add("-", a.Value)
		case *bgp.PathAttributeNextHop:
			hop = " via " + a.Value.String()
		case *bgp.PathAttributeAsPath:
			for _, part := range a.Value {
				path += fmt.Sprintf(" path %d", part.GetAS())
			}
		}
	}
	if len(out) == 0 {
		return "complete"
	}
	slices.Sort(out)
	return strings.Join(out, " ") + hop + path
}

func prefixes(list ...string) (out []netip.Prefix) {
	for _, p := range list {
		out = append(out, netip.MustParsePrefix(p))
	}
	return out
}

// speak starts a speaker with these peers. stop ends it.
func speak(t *testing.T, r *router, peers ...Peer) (s *Speaker, set func(...Peer), stop func()) {
	t.Helper()
	var now atomic.Pointer[[]Peer]
	now.Store(&peers)
	changed := make(chan struct{}, 1)
	s = New(Config{
		Peers: func() ([]Peer, error) { return *now.Load(), nil }, Changed: func() <-chan struct{} { return changed },
		ID: netip.MustParseAddr("192.0.2.11"), Dial: r.dial, Clock: time.Now, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	return s, func(peers ...Peer) { now.Store(&peers); changed <- struct{}{} }, func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func (r *router) wants(c net.Conn, list ...string) {
	r.t.Helper()
	for _, want := range list {
		if got := r.hears(c); got != want {
			r.t.Errorf("the router hears %q, want %q", got, want)
		}
	}
}

func TestAPeerHearsOfTheRoutesOfItsVersion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := &router{t, 4200000001, make(chan net.Conn, 1)}
		four := Peer{Address: netip.MustParseAddr("192.0.2.1"), ASN: r.asn, Own: 64512}
		s, set, stop := speak(t, r, four)
		synctest.Wait()
		if len(r.conns) > 0 {
			t.Error("the session begins before the routes are known")
		}
		s.Announce(prefixes("203.0.113.5/32", "2001:db8:a::5/128"))
		c, restart := r.accept()
		if restart == nil || restart.Flags&8 == 0 || restart.Time != 120 || restart.Tuples[0].Flags&0x80 == 0 {
			t.Errorf("the router need not keep the routes over a restart: %+v", restart)
		}
		r.confirm(c, bgp.NewBGPKeepAliveMessage())
		r.wants(c, "+203.0.113.5/32 via 192.0.2.11 path [64512]", "complete")
		r.send(c, bgp.NewBGPUpdateMessage(nil, nil, nil)) // is ignored
		s.Announce(prefixes("203.0.113.6/32"))
		r.wants(c, "-203.0.113.5/32", "+203.0.113.6/32 via 192.0.2.11 path [64512]")
		r.send(c, bgp.NewBGPRouteRefreshMessage(bgp.AFI_IP, 0, bgp.SAFI_UNICAST))
		r.wants(c, "+203.0.113.6/32 via 192.0.2.11 path [64512]")
		if all := s.Sessions(); len(all) != 1 || !all[0].Up || all[0].Routes != 1 {
			t.Errorf("%+v", all)
		}
		set()
		r.wants(c, "notification code 6(cease) subcode 3(peer deconfigured)")
		c.Close()

		six := Peer{Address: netip.MustParseAddr("2001:db8::1"), ASN: r.asn, Own: r.asn}
		s.Announce(prefixes("203.0.113.6/32", "2001:db8:a::5/128", "2001:db8:a:1::/80"))
		set(six)
		c, _ = r.accept(bgp.RF_IPv6_UC)
		r.confirm(c, bgp.NewBGPKeepAliveMessage())
		r.wants(c, "+2001:db8:a:1::/80 +2001:db8:a::5/128 via 2001:db8::11", "complete")
		s.Announce(nil)
		r.wants(c, "-2001:db8:a:1::/80 -2001:db8:a::5/128")
		go stop()
		r.wants(c, "end") // without a notification, so that the router keeps the routes
		synctest.Wait()
	})
}

func TestASessionThatDoesNotComeUpSaysWhy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := &router{t, 65001, make(chan net.Conn, 1)}
		p := Peer{Address: netip.MustParseAddr("192.0.2.1"), ASN: 65002, Own: 64512}
		s, _, stop := speak(t, r, p)
		s.Announce(nil)
		problem := func(want string) {
			t.Helper()
			synctest.Wait()
			if all := s.Sessions(); len(all) != 1 || all[0].Up || !strings.Contains(all[0].Problem, want) {
				t.Errorf("want %q: %+v", want, all)
			}
		}
		c, _ := r.accept()
		r.wants(c, "notification code 2(open) subcode 2(bad peer as)")
		c.Close()
		problem("the peer has ASN 65001, expected 65002")
		r.asn = 65002
		c, _ = r.accept()
		r.confirm(c, bgp.NewBGPNotificationMessage(bgp.BGP_ERROR_CEASE, bgp.BGP_ERROR_SUB_PEER_DECONFIGURED, nil))
		r.wants(c, "end")
		problem("the peer closed the session")
		c, _ = r.accept()
		r.confirm(c, bgp.NewBGPKeepAliveMessage())
		r.wants(c, "complete", "notification code 4(hold timer expired) subcode 0(undefined)")
		c.Close()
		problem("no message from the peer for 30s")
		stop()
	})
}

func TestARouteRefreshLosesNoWithdrawal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const announced = "+203.0.113.5/32 via 192.0.2.11 path [64512]"
		r := &router{t, 65001, make(chan net.Conn, 1)}
		s, _, stop := speak(t, r, Peer{Address: netip.MustParseAddr("192.0.2.1"), ASN: r.asn, Own: 64512})
		defer stop()
		s.Announce(nil)
		c, _ := r.accept()
		defer c.Close()
		r.confirm(c, bgp.NewBGPKeepAliveMessage())
		r.wants(c, "complete")
		for i := 0; i < 40 && !t.Failed(); i++ { // the session picks one of two pending events at random
			s.Announce(prefixes("203.0.113.5/32"))
			synctest.Wait() // the session is blocked in its write
			r.send(c, bgp.NewBGPRouteRefreshMessage(bgp.AFI_IP, 0, bgp.SAFI_UNICAST))
			s.Announce(nil)
			synctest.Wait()
			r.wants(c, announced, "-203.0.113.5/32")
			synctest.Wait()
		}
	})
}
