// Package trace connects a node to OpenTelemetry: it samples requests, propagates their traces between nodes and
// exports them over OTLP/HTTP. It never sets OpenTelemetry's globals, because tests run several nodes in one process.
package trace

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// tracerKey is the context key of the node's tracer. Only sampled requests carry it.
type tracerKey struct{}

// untraced is the span of every request that is not sampled.
var untraced trace.Span = noop.Span{}

// Start starts a child of the span in ctx. It does nothing unless the request is sampled.
func Start(ctx context.Context, name string, opts ...trace.SpanStartOption) (context.Context, trace.Span) {
	if tracer, ok := ctx.Value(tracerKey{}).(trace.Tracer); ok {
		return tracer.Start(ctx, name, opts...)
	}
	return ctx, untraced
}

// End ends a span, and marks it as failed if err is not nil.
func End(span trace.Span, err error) {
	if err != nil && span.IsRecording() {
		span.SetStatus(codes.Error, strings.ToValidUTF8(err.Error(), "\uFFFD")) // OTLP requires UTF-8
	}
	span.End()
}
