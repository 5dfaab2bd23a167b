package trace

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

const (
	maxQueued     = 8192 // spans that await export; more are dropped
	maxBatch      = 1024 // spans in one request
	exportTimeout = 10 * time.Second
)

// Recorder samples and exports the spans of a node.
type Recorder struct {
	provider  *sdk.TracerProvider
	tracer    trace.Tracer
	interval  time.Duration // between exports
	log       *slog.Logger
	collector atomic.Pointer[Collector]
	running   atomic.Bool
	dropped   atomic.Int64
}

// Collector holds the settings for tracing.
type Collector struct {
	URL     string  // of the OTLP receiver, without /v1/traces; "" turns tracing off
	Percent float64 // sampling rate for requests without a traceparent header
}

// NewRecorder returns a recorder that records nothing until it runs and Send names a collector.
func NewRecorder(node, version string, log *slog.Logger) *Recorder {
	r := &Recorder{interval: 2 * time.Second, log: log}
	r.provider = sdk.NewTracerProvider(
		sdk.WithSampler(sdk.AlwaysSample()), // Request samples, so that other requests allocate no span
		sdk.WithResource(resource.NewSchemaless(
			attribute.String("service.name", "hive"), attribute.String("service.version", version),
			attribute.String("service.instance.id", node), attribute.String("host.name", node))))
	r.tracer = r.provider.Tracer("hive", trace.WithInstrumentationVersion(version))
	r.Send(Collector{})
	return r
}

// Send sets the collector. It may be called at any time.
func (r *Recorder) Send(to Collector) { r.collector.Store(&to) }

// Dropped returns how many spans were lost to a full queue or a failed export.
func (r *Recorder) Dropped() int64 { return r.dropped.Load() }

// Request starts the server span of a request if it is sampled. A valid traceparent header overrides the sampling rate.
func (r *Recorder) Request(ctx context.Context, h http.Header, name string) (context.Context, trace.Span) {
	to := r.collector.Load()
	if to.URL == "" || !r.running.Load() {
		return ctx, untraced
	}
	remote := propagation.TraceContext{}.Extract(ctx, propagation.HeaderCarrier(h))
	sampled := rand.Float64()*100 < to.Percent
	if parent := trace.SpanContextFromContext(remote); parent.IsValid() {
		sampled = parent.IsSampled()
	}
	if !sampled {
		return ctx, untraced
	}
	return Start(context.WithValue(remote, tracerKey{}, r.tracer), name, trace.WithSpanKind(trace.SpanKindServer))
}

// Run exports spans until ctx ends. It drops those that are still queued then, so that no collector delays a shutdown.
func (r *Recorder) Run(ctx context.Context) error {
	e := &exporter{rec: r, ctx: ctx}
	q := &queue{exporter: e, SpanProcessor: sdk.NewBatchSpanProcessor(e,
		sdk.WithMaxQueueSize(maxQueued), sdk.WithMaxExportBatchSize(maxBatch), sdk.WithBatchTimeout(r.interval))}
	r.provider.RegisterSpanProcessor(q)
	defer r.provider.UnregisterSpanProcessor(q)
	r.running.Store(true)
	defer r.running.Store(false)
	<-ctx.Done()
	return nil
}

// queue counts the spans that do not fit into the batch processor, which would drop them silently.
type queue struct {
	sdk.SpanProcessor
	exporter *exporter
}

// OnEnd implements sdk.SpanProcessor.
func (q *queue) OnEnd(span sdk.ReadOnlySpan) {
	if q.exporter.queued.Add(1) > maxQueued {
		q.exporter.queued.Add(-1)
		q.exporter.rec.dropped.Add(1)
		return
	}
	q.SpanProcessor.OnEnd(span)
}

// exporter sends each batch to the current collector. The batch processor serializes its calls.
type exporter struct {
	rec     *Recorder
	ctx     context.Context // of Run
	queued  atomic.Int64
	failing bool
}

// ExportSpans implements sdk.SpanExporter. It logs failures itself, because the SDK's error handler is global.
func (e *exporter) ExportSpans(_ context.Context, spans []sdk.ReadOnlySpan) error {
	defer e.queued.Add(-int64(len(spans)))
	url := e.rec.collector.Load().URL
	if url == "" || e.ctx.Err() != nil {
		return nil
	}
	otlp, err := otlptracehttp.New(e.ctx,
		otlptracehttp.WithEndpointURL(url+"/v1/traces"),
		otlptracehttp.WithEncoding(otlptracehttp.EncodingJSON),
		otlptracehttp.WithHTTPClient(&http.Client{Timeout: exportTimeout}),
		otlptracehttp.WithRetry(otlptracehttp.RetryConfig{Enabled: false}),
		// Override OTEL_EXPORTER_OTLP_*: the environment's credentials may be meant for another collector.
		otlptracehttp.WithHeaders(nil), otlptracehttp.WithTLSClientConfig(nil),
		otlptracehttp.WithCompression(otlptracehttp.NoCompression))
	if err == nil {
		err = errors.Join(otlp.ExportSpans(e.ctx, spans), otlp.Shutdown(e.ctx))
	}
	if err != nil {
		e.rec.dropped.Add(int64(len(spans)))
	}
	switch {
	case err != nil && !e.failing && e.ctx.Err() == nil:
		e.rec.log.Warn("cannot export traces", "err", err)
	case err == nil && e.failing:
		e.rec.log.Info("trace export resumed")
	}
	e.failing = err != nil
	return nil
}

// Shutdown implements sdk.SpanExporter. The exporter holds no resources between batches.
func (*exporter) Shutdown(context.Context) error { return nil }
