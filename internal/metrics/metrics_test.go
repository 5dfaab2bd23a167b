package metrics

import (
	"context"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func textOf(p *Page) (string, error) {
	text, err := Text((&Registry{registry: prometheus.NewRegistry()}).With(p))
	return string(text), err
}

func pageOf(t *testing.T, p *Page) string {
	t.Helper()
	text, err := textOf(p)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestAPageSaysWhatItWasTold(t *testing.T) {
	var p Page
	p.Set("hive_node_info", 1, `a "quoted"\`+"\n", "0.2.0")
	p.Set("hive_start_time_seconds", 1.5)
	want := "# HELP hive_node_info " + byName["hive_node_info"].Help + "\n# TYPE hive_node_info gauge\n" +
		`hive_node_info{id="a \"quoted\"\\\n",version="0.2.0"} 1` + "\n"
	text := pageOf(t, &p)
	if !strings.HasPrefix(text, want) {
		t.Errorf("%s", text)
	}
	samples, err := Parse(strings.NewReader(text))
	if err != nil || !reflect.DeepEqual(samples, []Sample{
		{"hive_node_info", map[string]string{"id": "a \"quoted\"\\\n", "version": "0.2.0"}, 1},
		{"hive_start_time_seconds", map[string]string{}, 1.5},
	}) {
		t.Errorf("%+v, %v", samples, err)
	}
}

func TestAValueWithoutARowInTheCatalogueIsReported(t *testing.T) {
	var p Page
	p.Set("hive_nonsense", 1)
	p.Set("hive_node_info", 1, "one label")
	if text, err := textOf(&p); text != "" || err == nil {
		t.Errorf("%q, %v", text, err)
	}
}

func TestATextThatIsNoPageIsRefused(t *testing.T) {
	for _, text := range []string{"x", "x{", `x{a="b"`, `x{a="b} 1`, `x{a} 1`, "x one", `x{a="b"c="d"} 1`} {
		if got, err := Parse(strings.NewReader(text + "\n")); err == nil {
			t.Errorf("%q: %+v", text, got)
		}
	}
}

func TestTheCatalogueKeepsToPrometheusNames(t *testing.T) {
	name := regexp.MustCompile(`^hive_[a-z0-9_]+$`)
	seen := map[string]bool{}
	for _, m := range Catalogue {
		if !name.MatchString(m.Name) || seen[m.Name] || (m.Kind == Counter) != strings.HasSuffix(m.Name, "_total") || m.Kind == Histogram && !strings.HasSuffix(m.Name, "_seconds") {
			t.Errorf("%+v", m)
		}
		if !strings.HasSuffix(m.Help, ".") || strings.ContainsAny(m.Help, "\\\n|") {
			t.Errorf("%s: %q", m.Name, m.Help)
		}
		seen[m.Name] = true
	}
}

func TestATimeIsInTheFirstBucketThatHoldsIt(t *testing.T) {
	h := prometheus.NewHistogram(HistogramOpts("hive_volume_flush_seconds"))
	for _, d := range []time.Duration{0, time.Millisecond, time.Millisecond + 1, time.Hour} {
		h.Observe(d.Seconds())
	}
	var p Page
	p.Add(h)
	text := pageOf(t, &p)
	for _, line := range []string{`{le="0.0005"} 1`, `{le="0.001"} 2`, `{le="0.0025"} 3`, `{le="30"} 3`, `{le="+Inf"} 4`, "_count 4"} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("no %s in\n%s", line, text)
		}
	}
}

func TestRequestsAreCountedByOperationAndStatus(t *testing.T) {
	q := NewRegistry()
	for _, status := range []int{200, 204, 404, 503, 0, 999} {
		q.ObserveRequest(&Request{Service: "s3", Op: "GetObject", Status: status, In: 1, Out: 10, Took: time.Millisecond})
	}
	q.ObserveRequest(&Request{Service: "ec2", Status: 400})
	raw, err := Text(q.With(&Page{}))
	text := string(raw)
	for _, line := range []string{
		`hive_api_requests_total{operation="none",service="ec2",status="4xx"} 1`,
		`hive_api_requests_total{operation="GetObject",service="s3",status="2xx"} 2`,
		`hive_api_requests_total{operation="GetObject",service="s3",status="cut"} 2`,
		`hive_api_sent_bytes_total{operation="GetObject",service="s3"} 60`,
		`hive_api_request_seconds_count{operation="GetObject",service="s3"} 6`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("no %s in\n%s", line, text)
		}
	}
	if err != nil {
		t.Error(err)
	}
}

// TestTheSlowestRequestsOfEachMinuteAreKept for an hour, and large objects do not push them out.
func TestTheSlowestRequestsOfEachMinuteAreKept(t *testing.T) {
	var s Slow
	start := time.Unix(1_700_000_040, 0)
	note := func(at, took, patient time.Duration, id string) {
		s.note(&Request{ID: id, Began: start.Add(at - took), Took: took, Patient: patient})
	}
	for i := range 100 {
		note(time.Second, time.Duration(i)*time.Millisecond, 0, fmt.Sprint(i))
	}
	note(time.Second, time.Hour, time.Hour, "large")
	got := s.Since(start)
	if len(got) != slowEach || got[0].ID != "99" || got[slowEach-1].ID != fmt.Sprint(100-slowEach) {
		t.Errorf("%+v", got)
	}
	note(61*time.Second, time.Millisecond, 0, "next minute")
	if got := s.Since(start.Add(time.Minute)); len(got) != 1 || got[0].ID != "next minute" {
		t.Errorf("%+v", got)
	}
	note(time.Hour+time.Second, time.Microsecond, 0, "next hour")
	if got := s.Since(time.Time{}); len(got) != 2 || got[1].ID != "next hour" {
		t.Errorf("%+v", got)
	}
}

func BenchmarkObserveRequest(b *testing.B) {
	q := NewRegistry()
	r := Request{Service: "s3", Op: "GetObject", Status: 200, In: 1, Out: 4096, Took: time.Millisecond, Began: time.Now()}
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			q.ObserveRequest(&r)
		}
	})
}

func TestARequestKnowsHowLongItWaitedForRaft(t *testing.T) {
	Waited(t.Context(), time.Second) // of no request
	ctx, waited := WithWaits(t.Context())
	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	Waited(inner, time.Second)
	Waited(ctx, time.Minute)
	if got := waited(); got != 61*time.Second {
		t.Errorf("%v", got)
	}
}
