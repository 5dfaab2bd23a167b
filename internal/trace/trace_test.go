package trace

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
)

const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

const header = "Traceparent"

// OTLP's JSON, as a collector reads it.
type (
	exported struct {
		ResourceSpans []struct {
			Resource   struct{ Attributes []keyValue }
			ScopeSpans []struct{ Spans []span }
		}
	}
	span struct {
		TraceID, SpanID, Name string
		ParentID              string `json:"parentSpanId"`
		Start                 string `json:"startTimeUnixNano"`
		End                   string `json:"endTimeUnixNano"`
		Kind                  trace.SpanKind
		Attributes            []keyValue
		Status                status
	}
	keyValue struct {
		Key   string
		Value value
	}
	value  struct{ StringValue string }
	status struct {
		Code    int
		Message string
	}
)

func recorder(t *testing.T, status int) (*Recorder, chan exported) {
	got := make(chan exported, 10)
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		raw, err := io.ReadAll(r.Body)
		var x exported
		if err = errors.Join(err, json.Unmarshal(raw, &x)); err != nil || r.URL.Path != "/v1/traces" || r.Header.Get("Content-Type") != "application/json" {
			t.Errorf("%s %v: %v", r.URL, r.Header, err)
		}
		w.WriteHeader(status)
		got <- x
	}))
	t.Cleanup(collector.Close)
	r := NewRecorder("n-a", "1.2.3", slog.New(slog.NewTextHandler(t.Output(), nil)))
	r.interval = 10 * time.Millisecond
	r.Send(Collector{URL: collector.URL, Percent: 100})
	run(t, r)
	return r, got
}

func run(t *testing.T, r *Recorder) {
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- r.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	for !r.running.Load() {
		runtime.Gosched()
	}
}

func TestATraceGoesOnInOtherNodesAndIsSent(t *testing.T) {
	r, got := recorder(t, http.StatusOK)
	other := httptest.NewServer(r.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, inner := Start(r.Context(), "write")
		End(inner, errors.New("disk full"))
	})))
	defer other.Close()
	ctx, s := r.Request(t.Context(), http.Header{header: {parent}}, "request")
	client := http.Client{Transport: Transport(http.DefaultTransport)}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, other.URL+"/shard/get/17", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	s.SetAttributes(attribute.Int("size", 7), attribute.Bool("secure", true))
	s.SetName("s3 GetObject")
	End(s, nil)
	End(s, errors.New("again"))

	spans := map[string]span{}
	for len(spans) < 4 {
		x := <-got
		if !slices.Contains(x.ResourceSpans[0].Resource.Attributes, keyValue{"service.name", value{"hive"}}) {
			t.Errorf("%+v", x.ResourceSpans[0].Resource)
		}
		for _, s := range x.ResourceSpans[0].ScopeSpans[0].Spans {
			name := s.Name
			if s.Kind == trace.SpanKindClient {
				name = "client"
			}
			spans[name] = s
		}
	}
	top, call, served, inner := spans["s3 GetObject"], spans["client"], spans["GET /shard/get"], spans["write"]
	if !strings.EqualFold(top.ParentID, "b7ad6b7169203331") || // OTLP's hex ids are case-insensitive
		call.ParentID != top.SpanID || served.ParentID != call.SpanID || inner.ParentID != served.SpanID {
		t.Errorf("the spans do not belong together: %+v", spans)
	}
	for name, s := range spans {
		if !strings.EqualFold(s.TraceID, "0af7651916cd43dd8448eb211c80319c") || len(s.Start) != 19 || s.End < s.Start {
			t.Errorf("%s: %+v", name, s)
		}
	}
	if inner.Status != (status{2, "disk full"}) || top.Status.Code != 0 || len(top.Attributes) != 2 {
		t.Errorf("%+v, %+v", inner, top)
	}
}

func TestOnlyWhatIsToBeTracedIs(t *testing.T) {
	r := NewRecorder("n-a", "1.2.3", slog.New(slog.DiscardHandler))
	run(t, r)
	traced := func(head string) bool {
		h := http.Header{}
		if head != "" {
			h.Set(header, head)
		}
		_, s := r.Request(t.Context(), h, "x")
		return s.IsRecording()
	}
	if traced(parent) {
		t.Error("traced without a collector")
	}
	r.Send(Collector{URL: "http://collector.invalid", Percent: 0})
	if !traced(parent) || traced(parent[:53]+"00") || traced("") {
		t.Error("the client's decision does not count")
	}
	r.Send(Collector{URL: "http://collector.invalid", Percent: 100})
	for _, bad := range []string{"", "x", parent[1:], strings.Replace(parent, "b7", "xy", 1), "ff" + parent[2:], parent + "-", "00-" + strings.Repeat("0", 32) + parent[35:]} {
		if !traced(bad) {
			t.Errorf("%q counts as a decision", bad)
		}
	}
	r.Handler(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		if ctx, s := Start(req.Context(), "x"); s.IsRecording() || ctx != req.Context() {
			t.Error("a request that its sender did not sample is traced")
		}
	})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
}

func TestTracingOffAllocatesNothing(t *testing.T) {
	r, h := NewRecorder("n-a", "1.2.3", slog.New(slog.DiscardHandler)), http.Header{header: {parent}}
	run(t, r)
	allocations := testing.AllocsPerRun(100, func() {
		ctx, outer := r.Request(t.Context(), h, "x")
		_, inner := Start(ctx, "y")
		End(inner, nil)
		End(outer, nil)
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestTheQueueIsBoundedWhileTheCollectorHangs(t *testing.T) {
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() }))
	t.Cleanup(collector.Close)
	r := NewRecorder("n-a", "1.2.3", slog.New(slog.DiscardHandler))
	r.Send(Collector{URL: collector.URL, Percent: 100})
	run(t, r)
	for range maxQueued + 100 {
		_, s := r.Request(t.Context(), nil, "x")
		s.End()
	}
	if n := r.Dropped(); n != 100 {
		t.Errorf("%d spans dropped, want 100", n)
	}
}

func TestWhatTheCollectorDoesNotTakeIsCounted(t *testing.T) {
	r, got := recorder(t, http.StatusServiceUnavailable)
	for range 2 { // once the collector has the second request, the first has failed
		_, s := r.Request(t.Context(), http.Header{}, "x")
		End(s, nil)
		<-got
	}
	if n := r.Dropped(); n == 0 {
		t.Error("no span counts as dropped")
	}
}
