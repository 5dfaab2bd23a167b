package alert

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/internal/bubble"
	"hive/internal/mailer"
	"hive/internal/seal"
	"hive/node/admin"
	"hive/node/nodedir"
)

// site simulates three nodes, their network, and a webhook.
type site struct {
	t       *testing.T
	control *fsmtest.Group
	box     *seal.Box
	dirs    map[fsm.NodeID]string
	stops   map[fsm.NodeID]func()

	mu                  sync.Mutex // guards the fields below
	running             map[fsm.NodeID]*Manager
	lostDisk, rot, hung fsm.NodeID
	refusing            bool
	received            []string
	beats               int
}

var nodes = []fsm.NodeID{"n-1", "n-2", "n-3"}

func withSite(t *testing.T, test func(*site)) {
	bubble.Test(t, func(t *testing.T) {
		s := &site{
			t: t, control: fsmtest.New(t, fsm.Control), dirs: map[fsm.NodeID]string{}, stops: map[fsm.NodeID]func(){},
			running: map[fsm.NodeID]*Manager{}, box: must(seal.New(make([]byte, seal.KeySize), rand.Reader)),
		}
		s.silence(0)
		for _, id := range nodes {
			s.dirs[id] = t.TempDir()
		}
		s.start(nodes...)
		defer s.stop(nodes...)
		s.expect()
		test(s)
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (s *site) silence(length time.Duration) {
	var cmd fsm.Command
	must(0, s.control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		fsm.Alerting.Save(d, fsm.Singleton, fsm.AlertSettings{
			Webhook:     must(s.box.Seal([]byte("http://hook/secret"), fsm.SealedAlertWebhook)),
			Heartbeat:   must(s.box.Seal([]byte("http://monitor"), fsm.SealedAlertHeartbeat)),
			SilentUntil: time.Now().Add(length).Unix(),
		})
		cmd = d.Command()
		return nil
	}))
	must(0, s.control.Propose(s.t.Context(), cmd))
}

func (s *site) with(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *site) start(ids ...fsm.NodeID) {
	for _, id := range ids {
		status := func(context.Context) (admin.Status, error) { return s.status(id), nil }
		m := New(Config{
			Node: id, Dir: nodedir.Dir(s.dirs[id]), Control: s.control, Sealer: s.box, Status: status, LocalStatus: status,
			Peers: &http.Client{Transport: s}, Outside: s, Mail: &mailer.Mailer{}, Clock: time.Now,
			PutMetrics: func(context.Context, map[string]int) error { return nil }, Log: slog.New(slog.DiscardHandler),
		})
		s.with(func() { s.running[id] = m })
		ctx, cancel := context.WithCancel(s.t.Context())
		var done sync.WaitGroup
		done.Go(func() { must(0, m.Run(ctx)) })
		s.stops[id] = func() { cancel(); done.Wait() }
	}
}

func (s *site) stop(ids ...fsm.NodeID) {
	for _, id := range ids {
		s.stops[id]()
		s.with(func() { delete(s.running, id) })
	}
}

func (s *site) status(self fsm.NodeID) admin.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := admin.Status{Node: self, Formed: true, Groups: []admin.Group{{Group: fsm.ControlGroup}}}
	if self == s.hung {
		return admin.Status{Node: self, Warnings: []string{"this node's state is not readable"}}
	}
	if self == s.rot {
		out.Repair.Rotten = int(time.Now().Unix()) // so the text keeps changing
	}
	if len(s.running) > 1 {
		out.Groups[0].Leader = self
	}
	for _, id := range nodes {
		member, health := admin.Member{Node: id, Health: "dead", Leader: out.Groups[0].Leader == id}, admin.NodeHealth{Node: id}
		if m := s.running[id]; m != nil {
			if health.Troubles = m.Troubles(); id == s.lostDisk {
				health.Troubles = append(health.Troubles, admin.Trouble{Kind: admin.TroubleDiskLost, Disk: "/d"})
			}
			member.Health, out.Nodes = "alive", append(out.Nodes, health)
		}
		out.Members = append(out.Members, member)
	}
	return out
}

func (s *site) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	var peer *Manager
	s.with(func() {
		switch peer = s.running[fsm.NodeID(r.Host)]; {
		case r.Host == "monitor":
			s.beats++
		case r.Host == "hook" && !s.refusing:
			var body payload
			err = json.NewDecoder(r.Body).Decode(&body)
			for _, a := range body.Alerts {
				s.received = append(s.received, a.State+" "+a.ID)
			}
		case peer == nil:
			err = syscall.ECONNREFUSED
		}
	})
	if err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	if peer != nil {
		peer.ServeHTTP(w, r)
	}
	return w.Result(), nil
}

// expect lets five minutes pass, and returns the number of heartbeats.
func (s *site) expect(want ...string) (beats int) {
	s.t.Helper()
	time.Sleep(5*time.Minute + time.Second)
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Sort(s.received); !slices.Equal(s.received, want) {
		s.t.Errorf("received %q, want %q", s.received, want)
	}
	beats, s.beats, s.received = s.beats, 0, nil
	return beats
}

const lostDisk = admin.TroubleDiskLost + "/n-1/d"

func TestEachChangeIsSentOnceWhileReportersAndTheQuorumAreLost(t *testing.T) {
	withSite(t, func(s *site) {
		s.with(func() { s.lostDisk, s.rot = "n-1", "n-3" })
		s.expect("firing corrupt-shards/n-3", "firing "+lostDisk)
		s.stop("n-1")
		s.expect("firing node-down/n-1")
		s.stop("n-2")
		if beats := s.expect("firing no-leader", "firing node-down/n-2"); beats != 0 {
			t.Errorf("%d heartbeats without a quorum", beats)
		}
		s.start("n-1", "n-2")
		s.expect("resolved no-leader", "resolved node-down/n-1", "resolved node-down/n-2")
		s.stop(nodes...)
		s.start(nodes...)
		s.with(func() { s.lostDisk = "" })
		if beats := s.expect("resolved " + lostDisk); beats != 5 {
			t.Errorf("%d heartbeats in five minutes", beats)
		}
	})
}

func TestAReporterWithAHungDiskIsReplaced(t *testing.T) {
	withSite(t, func(s *site) {
		s.with(func() { s.hung = "n-1" })
		s.expect("firing node-warning/n-1")
	})
}

func TestRestartsAndSilencedMaintenanceSendNothing(t *testing.T) {
	withSite(t, func(s *site) {
		s.stop("n-1")
		time.Sleep(25 * time.Second)
		s.start("n-1")
		s.expect()
		s.silence(7 * time.Minute)
		s.stop("n-1", "n-2")
		s.expect()
		s.start("n-1")
		s.expect("firing node-down/n-2")
	})
}

func TestUndeliveredAlertsAreShownAndRetried(t *testing.T) {
	withSite(t, func(s *site) {
		s.with(func() { s.refusing, s.lostDisk = true, "n-1" })
		s.expect()
		s.with(func() { s.lostDisk = "" })
		beats, shown := s.expect(), s.status("n-2").Nodes[0].Troubles
		if beats != 0 || len(shown) != 1 || strings.Contains(shown[0].Cause, "secret") {
			t.Errorf("%d heartbeats, and the status shows %v", beats, shown)
		}
		s.with(func() { s.refusing = false })
		const delivery = admin.TroubleAlerts + "/n-1/webhook"
		s.expect("firing "+delivery, "firing "+lostDisk, "resolved "+delivery, "resolved "+lostDisk)
	})
}
