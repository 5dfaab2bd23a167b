package events_test

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hive/service/events"
)

// keeper is an external NATS server with a stream in a directory of its own.
type keeper struct {
	t    *testing.T
	host string
	dir  string
	now  *server.Server
}

func (k *keeper) start() {
	k.t.Helper()
	s, err := server.NewServer(&server.Options{
		Host: k.host, Port: 4333, NoLog: true, NoSigs: true, JetStream: true, StoreDir: k.dir, JetStreamMaxMemory: 1 << 20, JetStreamMaxStore: 64 << 20,
	})
	if err != nil {
		k.t.Fatal(err)
	}
	s.Start()
	if !s.ReadyForConnections(patience) {
		k.t.Fatal("the server elsewhere does not begin")
	}
	k.now = s
}

func (k *keeper) stop() {
	k.now.Shutdown()
	k.now.WaitForShutdown()
}

// stream calls fn with the stream of Hive's events. It creates the stream if needed, with a configuration that change
// can alter.
func (k *keeper) stream(change func(*jetstream.StreamConfig), fn func(context.Context, jetstream.Stream)) {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	conn, err := nats.Connect(k.now.ClientURL())
	if err != nil {
		k.t.Fatal(err)
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		k.t.Fatal(err)
	}
	cfg := jetstream.StreamConfig{Name: "HIVE", Subjects: []string{"hive.*.*.s3.>"}, Discard: jetstream.DiscardNew, MaxMsgs: -1}
	if change != nil {
		change(&cfg)
	}
	s, err := js.CreateOrUpdateStream(ctx, cfg)
	if err != nil {
		k.t.Fatal(err)
	}
	if fn != nil {
		fn(ctx, s)
	}
}

// stored waits until the stream has n events and returns their names in the stream's order.
func (k *keeper) stored(n int) (names []string) {
	k.t.Helper()
	k.stream(nil, func(ctx context.Context, s jetstream.Stream) {
		eventually(k.t, "the last event in the stream", func() bool {
			info, err := s.Info(ctx)
			return err == nil && info.State.Msgs >= uint64(n)
		})
		info, err := s.Info(ctx)
		if err != nil {
			k.t.Fatal(err)
		}
		for seq := info.State.FirstSeq; seq <= info.State.LastSeq; seq++ {
			m, err := s.GetMsg(ctx, seq)
			if err != nil {
				k.t.Fatal(err)
			}
			var e events.Event
			if err := json.Unmarshal(m.Data, &e); err != nil {
				k.t.Fatal(err)
			}
			names = append(names, nameOf(e))
		}
	})
	return names
}

func newKeeper(t *testing.T, n *node) *keeper {
	t.Helper()
	k := &keeper{t: t, host: n.host, dir: t.TempDir()}
	k.start()
	t.Cleanup(func() { k.stop() })
	return k
}

func TestAStreamThatWasRestartedHasEveryEventOnceAndInOrder(t *testing.T) {
	r := newRig(t)
	a := r.add("n-a")
	k := newKeeper(t, a)
	k.stream(nil, nil)
	url := k.now.ClientURL()
	a.start(func(cfg *events.Config) { cfg.External = func() string { return url } })
	keys := names("k", 600)
	r.objects(alice, keys[:300])
	k.stop() // whatever is on its way
	r.objects(alice, keys[300:500])
	k.start()
	r.objects(alice, keys[500:])
	if got := k.stored(len(keys)); !slices.Equal(got, keys) {
		t.Errorf("the stream has %d events: %v", len(got), got)
	}
}

func TestWhatAStreamDoesNotStoreIsSentAgain(t *testing.T) {
	r := newRig(t)
	a := r.add("n-a")
	k := newKeeper(t, a)
	k.stream(func(cfg *jetstream.StreamConfig) { cfg.MaxMsgs = 10 }, nil)
	a.start(func(cfg *events.Config) { cfg.External = k.now.ClientURL })
	keys := names("k", 30)
	r.objects(alice, keys)
	k.stream(func(cfg *jetstream.StreamConfig) { cfg.MaxMsgs = 10 }, func(ctx context.Context, s jetstream.Stream) {
		eventually(t, "a full stream", func() bool { info, err := s.Info(ctx); return err == nil && info.State.Msgs == 10 })
	})
	time.Sleep(2 * r.timing.Hold) // for the cursor, which must not pass what is not stored
	if got := k.stored(len(keys)); !slices.Equal(got, keys) {
		t.Errorf("the stream has %d events: %v", len(got), got)
	}
}
