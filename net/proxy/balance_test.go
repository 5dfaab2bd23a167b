package proxy_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/net/proxy/proxytest"
)

func TestHealthAndZonesSelectTargets(t *testing.T) {
	w := newWorld(t, echo(t, "a"), echo(t, "b"), echo(t, "c"))
	w.Groups[0].Targets[2].Zone = "b"
	for _, c := range []struct{ states, attribute, want string }{ // healthy, unhealthy, draining
		{"hhh", "", "a:2 b:2 c:2"},
		{"huh", "", "a:3 c:3"},
		{"uud", "", "a:3 b:3"},
		{"huu", fsm.MinHealthyCount + "=2", "a:2 b:2 c:2"},
		{"huu", fsm.MinHealthyPercentage + "=50", "a:2 b:2 c:2"},
		{"hhh", fsm.CrossZone + "=false", "a:3 b:3"},
		{"uuh", fsm.CrossZone + "=false", "c:6"},
	} {
		for i, state := range c.states {
			w.Groups[0].Targets[i].Healthy, w.Groups[0].Targets[i].Draining = state != 'u', state == 'd'
		}
		w.setGroup(c.attribute)
		equal(t, c.states+" "+c.attribute, fmt.Sprint(w.spread(6)), "map["+c.want+"]")
	}
	w.awaitMetric("NewConnectionCount", 1)
}

func TestANewTargetStartsSlowly(t *testing.T) {
	w := newWorld(t, echo(t, "a"))
	w.Groups[0].Targets = append(w.Groups[0].Targets, proxytest.Group("", echo(t, "b")).Targets...)
	w.setGroup(fsm.SlowStart + "=900")
	w.apply()
	if got := w.spread(100); got["a"] < 85 {
		t.Errorf("in slow start: %v", got)
	}
	w.setGroup(fsm.BalancingAlgorithm + "=weighted_random")
	equal(t, "random targets", len(w.spread(50)), 2)
}

// holding starts a request whose response ends with "done" once release is closed.
func holding(t *testing.T) (w *world, body io.Reader, release chan struct{}) {
	release = make(chan struct{})
	w = newWorld(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/hold" {
			return
		}
		http.NewResponseController(w).Flush()
		select {
		case <-release:
			io.WriteString(w, "done")
		case <-r.Context().Done():
		}
	}))
	r, err := w.client.Get(w.url + "/hold")
	must(t, err)
	w.Groups[0].Targets = append(w.Groups[0].Targets, proxytest.Group("", echo(t, "b")).Targets...)
	return w, r.Body, release
}

func TestRequestsInFlightEndOnlyWithTheDeregistration(t *testing.T) {
	for name, change := range map[string]func(*world){
		"busy":         func(w *world) { w.setGroup(fsm.BalancingAlgorithm + "=least_outstanding_requests") },
		"draining":     func(w *world) { w.Groups[0].Targets[0].Draining = true },
		"deregistered": func(w *world) { w.Groups[0].Targets = w.Groups[0].Targets[1:] },
		"other group": func(w *world) {
			w.Groups[0] = proxytest.Group("green", w.Groups[0].Targets[1].Address)
			w.listener.Default.Forward[0].Group = w.Groups[0].Record.Key()
		},
	} {
		w, body, release := holding(t)
		change(w)
		w.apply()
		equal(t, name+": new requests", w.spread(4)["b"], 4)
		close(release)
		text, err := io.ReadAll(body)
		equal(t, name+": completed", err == nil && string(text) == "done", name != "deregistered")
	}
}

func cookie(t *testing.T, r reply, name string) string {
	t.Helper()
	i := slices.IndexFunc(r.Cookies(), func(c *http.Cookie) bool { return c.Name == name })
	if i < 0 {
		t.Fatalf("no cookie %s in %v", name, r.Cookies())
	}
	return "Cookie: " + name + "=" + r.Cookies()[i].Value
}

func TestCookiesWorkOnEveryNodeAndCannotBeForged(t *testing.T) {
	a, b := echo(t, "a"), echo(t, "b")
	w, other := newWorld(t, a, b), newWorld(t, b, a)
	other.CookieKeys = [][]byte{[]byte("rotated"), w.CookieKeys[0]}
	w.setGroup(fsm.Stickiness + "=true")
	other.setGroup(fsm.Stickiness + "=true")
	first := w.get("/")
	valid := cookie(t, first, "AWSALB")
	equal(t, "same node", w.spread(4, valid)[first.text], 4)
	equal(t, "other node", other.spread(4, cookie(t, first, "AWSALBCORS"))[first.text], 4)
	equal(t, "unknown key", len(w.spread(4, cookie(t, other.get("/"), "AWSALB"))), 2)
	equal(t, "extended expiry", len(w.spread(4, valid[:len(valid)-8]+"zzzzzzzA")), 2)
	other.server.SetTime(time.Now().Add(25 * time.Hour))
	equal(t, "expired", len(other.spread(4, valid)), 2)
	w.Groups[0].Targets[strings.Index("ab", first.text)].Healthy = false
	w.apply()
	equal(t, "unhealthy", w.spread(4, valid)[first.text], 0)
}

func TestApplicationCookiesStartStickiness(t *testing.T) {
	w := newWorld(t, echo(t, "a"), echo(t, "b"))
	w.setGroup(fsm.Stickiness+"=true", fsm.StickinessType+"=app_cookie", fsm.AppCookieName+"=session")
	equal(t, "cookies without a session", len(w.get("/").Cookies()), 0)
	first := w.get("/", "Want-Cookie: session=1")
	equal(t, "in the session", w.spread(4, cookie(t, first, "AWSALBAPP-0")+"; session=1")[first.text], 4)
	equal(t, "after it", len(w.spread(4, cookie(t, first, "AWSALBAPP-0"))), 2)
}

func TestWeightsAndGroupStickiness(t *testing.T) {
	w := newWorld(t, echo(t, "blue"))
	w.Groups = append(w.Groups, proxytest.Group("green", echo(t, "green")))
	action := w.listener.Default
	action.Forward = append(action.Forward, fsm.WeightedGroup{Group: w.Groups[1].Record.Key()})
	action.Sticky, action.StickySeconds = true, 600
	w.apply()
	blue := cookie(t, w.get("/"), "AWSALBTG")
	action.Forward[1].Weight = 4
	w.apply()
	if got := w.spread(400); got["blue"] < 32 || got["blue"] > 128 { // six standard deviations
		t.Errorf("weights 1 and 4: %v", got)
	}
	action.Forward[0].Weight = 0
	w.apply()
	equal(t, "new clients", w.spread(10)["green"], 10)
	equal(t, "bound client", w.spread(10, blue)["blue"], 10)
}

func TestARefusedConnectionIsRetriedWithItsBody(t *testing.T) {
	w := newWorld(t, proxytest.FreeAddress(t), proxytest.FreeAddress(t), echo(t, "a"))
	for range 6 {
		r := w.raw("POST / HTTP/1.1\nHost: h\nTransfer-Encoding: chunked\nTrailer: Sum\n\n1\nx\n0\nSum: 7\n\n")
		equal(t, "body and trailer", r.text+r.got("Sum"), "ax7")
	}
	w.awaitMetric("TargetConnectionErrorCount", 2)
}

// host has targets whose sockets can drop all packets, like those of a lost node.
type host struct {
	t       *testing.T
	sockets sync.Map
}

func (h *host) target(name string) netip.AddrPort {
	var config net.ListenConfig
	config.SetMultipathTCP(false) // it lacks IP_MINTTL
	l, err := config.Listen(h.t.Context(), "tcp", "127.0.0.1:0")
	must(h.t, err)
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: echoing(name), Protocols: &http.Protocols{}}}
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Config.ConnState = func(c net.Conn, _ http.ConnState) { h.sockets.Store(c, nil) }
	h.sockets.Store(l, nil)
	s.Start()
	h.t.Cleanup(func() { s.Config.Close() })
	return addressOf(l)
}

func (h *host) forOpenSockets(f func(fd int)) {
	for socket := range h.sockets.Range {
		raw, err := socket.(syscall.Conn).SyscallConn()
		must(h.t, err)
		raw.Control(func(fd uintptr) { f(int(fd)) }) // fails only if the socket is closed
	}
}

// admit drops the packets whose time to live is lower. Unlike a socket filter, that needs no privileges.
func (h *host) admit(ttl int) {
	h.forOpenSockets(func(fd int) {
		must(h.t, unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MINTTL, ttl))
	})
}

// lose makes the host silent. A filter drops only incoming packets, so a socket that waits for a delayed
// acknowledgment would go on retransmitting, and the proxy would hear from it.
func (h *host) lose() {
	await(h.t, "the acknowledgment of all responses", func() bool {
		var unacknowledged uint32
		h.forOpenSockets(func(fd int) {
			info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
			must(h.t, err)
			unacknowledged += info.Unacked
		})
		return unacknowledged == 0
	})
	h.admit(255)
}

func TestALostNodeDelaysOneRequestAndFailsNone(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"unconnected", fsm.VersionHTTP1, fsm.VersionHTTP2} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			lost, alive := &host{t: t}, &host{t: t}
			c := proxytest.Application(proxytest.FreeAddress(t), lost.target("a"), lost.target("b"), alive.target("c"))
			c.Groups[0].Targets[1].Node = c.Groups[0].Targets[0].Node
			if kind == fsm.VersionHTTP2 {
				c.Groups[0].Record.ProtocolVersion = kind
			}
			w := start(t, c)
			w.secure()
			if kind != "unconnected" {
				equal(t, "targets", len(w.spread(3)), 3)
			}
			lost.lose()
			began := time.Now()
			equal(t, "responses", w.spread(6)["c"], 6)
			took := time.Since(began)
			if t.Log(took); took > 5*time.Second {
				t.Errorf("the loss cost %v", took)
			}
			w.awaitMetric("TargetConnectionErrorCount", 1)
			lost.admit(0)
			await(t, "the node's return", func() bool { return len(w.spread(3)) == 3 })
		})
	}
}

func TestASlowTargetIsNotTakenForLost(t *testing.T) {
	t.Parallel()
	slow := func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(4 * time.Second) // with a full receive window
		n, _ := io.Copy(io.Discard, r.Body)
		time.Sleep(4 * time.Second) // with nothing to acknowledge
		fmt.Fprint(w, n)
	}
	w := newWorld(t, serve(t, slow), serve(t, slow))
	equal(t, "response", w.post(strings.Repeat("x", 16_000_000)).text, "16000000")
}
