package lease

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/dataplane"
)

// kernel keeps the leases that a data plane would enforce.
type kernel struct {
	node    time.Time
	grants  []dataplane.Grant
	partial bool
}

func (k *kernel) Lease(d time.Duration) error { k.node, k.grants = time.Now().Add(d), nil; return nil }
func (k *kernel) Unlease() error              { return k.Lease(1000 * time.Hour) }
func (k *kernel) UnleaseGuests() error        { k.partial = false; return nil }

func (k *kernel) LeaseGuests(node time.Time, grants []dataplane.Grant) error {
	k.node, k.grants, k.partial = node, grants, true
	return nil
}

func (k *kernel) passing() (taps []string) {
	for _, g := range k.grants {
		if time.Now().Before(g.Until) {
			taps = append(taps, g.Taps...)
		}
	}
	slices.Sort(taps)
	return taps
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// overdueHolder returns the holder of node a, whose lease has ended. Peers without an answer are unreachable.
func overdueHolder(t *testing.T, all answers) (*Holder, *kernel) {
	guest := func(tap string, witnesses ...fsm.NodeID) Guest {
		return Guest{Ports: dataplane.Ports{Taps: []string{tap}}, Witnesses: witnesses}
	}
	k := &kernel{}
	h := &Holder{Node: "a", Daemon: "1", Dir: t.TempDir(), Fence: k}
	h.Ask = func(_ context.Context, peer fsm.NodeID, _ string) ([]fsm.InstanceID, error) {
		if granted, ok := all[peer]; ok {
			return granted, nil
		}
		return nil, errors.New("unreachable")
	}
	must(t, h.write(State{
		Daemon: "1", Renewed: Now() - overdue, Term: time.Hour, Peers: map[fsm.NodeID]string{"b": "", "c": "", "d": ""},
		Guests: map[fsm.InstanceID]Guest{
			"i-1": guest("local", "a", "b", "c"), "i-2": guest("remote", "b", "c", "d"), "i-3": guest("unfenced", "a"),
			Gateways: guest("gateways", "a", "b", "c", "d"),
		},
	}))
	return h, k
}

func TestAMajorityOfWitnessesExtendsALease(t *testing.T) {
	both := []fsm.InstanceID{"i-1", "i-2"}
	for name, c := range map[string]struct {
		answers answers
		daemon  bool
		want    []string
	}{
		"isolated":      {nil, true, []string{"unfenced"}},
		"one witness":   {answers{"b": both}, true, []string{"local", "unfenced"}},
		"not a witness": {answers{"d": both}, true, []string{"unfenced"}},
		"revoked":       {answers{"b": nil, "c": nil, "d": both}, false, []string{"unfenced"}},
		"keeper":        {answers{"b": both, "d": both}, false, []string{"local", "remote", "unfenced"}},
		"daemon":        {answers{"b": both, "d": both}, true, []string{"gateways", "local", "remote", "unfenced"}},
	} {
		h, k := overdueHolder(t, c.answers)
		h.InDaemon = c.daemon
		if _, err := h.Extend(t.Context()); err != nil || !slices.Equal(k.passing(), c.want) {
			t.Errorf("%s: %v pass, want %v: %v", name, k.passing(), c.want, err)
		}
	}
}

func TestARemovedNodeLosesEveryLease(t *testing.T) {
	h, k := overdueHolder(t, nil)
	_, err := h.Extend(t.Context())
	must(t, err)
	h.Ask = func(context.Context, fsm.NodeID, string) ([]fsm.InstanceID, error) { return nil, ErrRemoved }
	if _, err := h.Extend(t.Context()); err != nil || len(k.passing()) > 0 {
		t.Errorf("%v pass: %v", k.passing(), err)
	}
}

func TestARenewalEndsTheUseOfOlderTerms(t *testing.T) {
	keeper, k := overdueHolder(t, nil)
	_, err := keeper.Extend(t.Context())
	must(t, err)
	daemon := *keeper
	daemon.Daemon = "2"
	keeper.Ask = func(ctx context.Context, peer fsm.NodeID, _ string) ([]fsm.InstanceID, error) {
		if peer == "b" { // while the keeper waits for answers
			return []fsm.InstanceID{"i-1"}, daemon.Renew(ctx, State{Until: Now() + 2*time.Hour, Term: time.Minute})
		}
		return nil, nil
	}
	if _, err := keeper.Extend(t.Context()); err != nil || k.partial || len(k.passing()) > 0 {
		t.Errorf("%+v: %v", k, err)
	}
	if _, err := keeper.Extend(t.Context()); !errors.Is(err, ErrReplaced) {
		t.Errorf("the keeper of an earlier daemon: %v", err)
	}
	if must(t, daemon.Shorten(t.Context())); time.Until(k.node) > time.Minute {
		t.Errorf("the shortened lease lasts %s", time.Until(k.node))
	}
}
