package points

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"hive/fsm"
)

var began = time.Unix(1_700_000_000, 0)

// world has stores of several nodes, which reach each other by their ids.
type world struct {
	t     *testing.T
	nodes map[fsm.NodeID]*Store
	away  map[fsm.NodeID]bool
	now   time.Time
}

// RoundTrip hands a request to the node that it names.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	if w.away[fsm.NodeID(r.URL.Host)] {
		return nil, errSilent
	}
	rec := httptest.NewRecorder()
	w.nodes[fsm.NodeID(r.URL.Host)].ServeHTTP(rec, r)
	return rec.Result(), nil
}

func newWorld(t *testing.T, names ...fsm.NodeID) *world {
	w := &world{t: t, nodes: map[fsm.NodeID]*Store{}, away: map[fsm.NodeID]bool{}, now: began}
	for _, name := range names {
		s := New(Config{
			Node: name, Dir: t.TempDir(), Client: &http.Client{Transport: w}, Members: func() []fsm.NodeID { return append([]fsm.NodeID(nil), names...) },
			Alive: func(n fsm.NodeID) bool { return !w.away[n] }, Clock: func() time.Time { return w.now }, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
		})
		f, err := openFile(filepath.Join(s.Dir, "points.db"), string(name), s.Clock, s.Log)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.db.Close() })
		s.file.Store(f)
		w.nodes[name] = s
	}
	return w
}

var orders = Series{Account: "111111111111", Namespace: "Shop", Name: "Orders", Dimensions: []Dimension{{"Site", "a"}}}

func (w *world) put(node fsm.NodeID, at time.Time, value float64) error {
	return w.nodes[node].Put(context.Background(), []Point{{Series: orders, Unit: "Count", Time: at.Unix(), Set: Sampled([]Value{{value, 1}})}})
}

func (w *world) read(node fsm.NodeID, from time.Time, step int64) string {
	w.t.Helper()
	out, err := w.nodes[node].Read(context.Background(), orders, from.Unix()-from.Unix()%step, w.now.Unix()+1, step)
	if err != nil {
		w.t.Fatal(err)
	}
	text := fmt.Sprint(out.Partial)
	for _, b := range out.Found {
		text += fmt.Sprintf(" %d:%v/%v", b.Time-began.Unix(), b.Set.Sum, b.Set.Count)
	}
	return text
}

func TestAPointCountsOnceWhereverItsCopiesLie(t *testing.T) {
	w := newWorld(t, "a", "b", "c")
	for range 3 { // the copies go to different nodes
		if err := w.put("a", began, 2); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.put("b", began, 1); err != nil {
		t.Fatal(err)
	}
	for _, away := range []fsm.NodeID{"", "a", "b", "c"} {
		w.away = map[fsm.NodeID]bool{away: true}
		for node := range w.nodes {
			if got := w.read(node, began, 60); node != away && got != "false -20:7/4" {
				t.Errorf("without %q, %s reads %s", away, node, got)
			}
		}
	}
	w.away = map[fsm.NodeID]bool{"a": true, "b": true}
	if got := w.read("c", began, 60); got[:4] != "true" {
		t.Errorf("with two nodes away, the answer does not say that points may be missing: %s", got)
	}
	if err := w.put("c", began, 1); err == nil {
		t.Error("a point was accepted of which there is one copy")
	}
}

func TestOldPointsBecomeCoarseAndThenDisappear(t *testing.T) {
	w := newWorld(t, "a")
	for i := range 10 {
		if err := w.put("a", began.Add(time.Duration(i)*time.Minute), 1); err != nil {
			t.Fatal(err)
		}
	}
	f := w.nodes["a"].file.Load()
	for _, x := range []struct {
		after time.Duration
		want  string
	}{
		{time.Hour, "false -20:1/1 40:1/1 100:1/1 160:1/1 220:1/1 280:1/1 340:1/1 400:1/1 460:1/1 520:1/1"},
		{16 * day, "false -200:2/2 100:5/5 400:3/3"},
		{64 * day, "false -800:10/10"},
		{456 * day, "false"},
	} {
		w.now = began.Add(x.after)
		if err := f.trim(f.clock()); err != nil {
			t.Fatal(err)
		}
		if got := w.read("a", began.Add(-time.Hour), 60); got != x.want {
			t.Errorf("after %v: %s, want %s", x.after, got, x.want)
		}
	}
	out, err := w.nodes["a"].List(t.Context(), orders.Account, "", "", time.Time{})
	if err != nil || len(out.Found) != 0 {
		t.Errorf("a metric without points is listed: %v, %v", out, err)
	}
}

func TestAFullFileForgetsTheOldestFinePoints(t *testing.T) {
	w := newWorld(t, "a")
	f := w.nodes["a"].file.Load()
	f.limit = 400 << 10
	var all []Point
	for i := range 5000 {
		all = append(all, Point{Series: orders, Time: began.Unix() + int64(i)*60, Set: Sampled([]Value{{1, 1}})})
	}
	w.now = began.Add(5000 * time.Minute)
	for i := 0; i < len(all); i += 500 {
		if err := w.nodes["a"].Put(t.Context(), all[i:i+500]); err != nil {
			t.Fatal(err)
		}
	}
	if used := f.used(); used > f.limit+200<<10 {
		t.Errorf("the file has %d bytes, its limit is %d", used, f.limit)
	}
	out, err := w.nodes["a"].Read(t.Context(), orders, began.Unix()-began.Unix()%3600, w.now.Unix(), 3600)
	if err != nil {
		t.Fatal(err)
	}
	sum := 0.0
	for _, b := range out.Found {
		sum += b.Set.Sum
	}
	if sum != 5000 {
		t.Errorf("by the hour, %v points are left", sum)
	}
}

func TestAnAccountHasALimitedNumberOfMetrics(t *testing.T) {
	w := newWorld(t, "a")
	var all []Point
	for i := range MaxMetrics {
		s := orders
		s.Name = fmt.Sprint(i)
		all = append(all, Point{Series: s, Time: began.Unix(), Set: Sampled([]Value{{1, 1}})})
	}
	for some := range slices.Chunk(all, 1000) { // the most that a request has
		if err := w.nodes["a"].Put(t.Context(), some); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.put("a", began, 1); err != ErrTooMany {
		t.Errorf("got %v", err)
	}
	other := orders
	other.Account = "222222222222"
	if err := w.nodes["a"].Put(t.Context(), []Point{{Series: other, Time: began.Unix(), Set: Sampled([]Value{{1, 1}})}}); err != nil {
		t.Errorf("another account: %v", err)
	}
}

func TestManyValuesAreRoundedForPercentiles(t *testing.T) {
	var s Set
	for i := range 10_000 {
		s.Join(Sampled([]Value{{float64(i), 1}}))
	}
	if len(s.Values) == 0 || len(s.Values) > maxValues || s.Count != 10_000 || s.Max != 9999 {
		t.Errorf("%d values of %v samples up to %v", len(s.Values), s.Count, s.Max)
	}
	back, err := decodeSet(s.encode())
	if err != nil || fmt.Sprint(back) != fmt.Sprint(s) {
		t.Errorf("%v, %v", back, err)
	}
}
