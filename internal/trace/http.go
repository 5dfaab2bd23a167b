package trace

import (
	"errors"
	"net/http"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Transport records a client span for each sampled request and propagates its trace.
func Transport(next http.RoundTripper) http.RoundTripper { return transport{next} }

type transport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if !trace.SpanContextFromContext(req.Context()).IsSampled() {
		return t.next.RoundTrip(req)
	}
	ctx, span := Start(req.Context(), nameOf(req), trace.WithSpanKind(trace.SpanKindClient))
	span.SetAttributes(attribute.String("server.address", req.URL.Host))
	req = req.Clone(ctx)
	propagation.TraceContext{}.Inject(ctx, propagation.HeaderCarrier(req.Header))
	resp, err := t.next.RoundTrip(req)
	if err == nil {
		span.SetAttributes(attribute.Int("http.response.status_code", resp.StatusCode))
	}
	End(span, err)
	return resp, err
}

// CloseIdleConnections implements what http.Client looks for.
func (t transport) CloseIdleConnections() {
	if c, ok := t.next.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}

var errAborted = errors.New("the response was aborted")

// Handler continues the traces of other nodes' requests.
func (r *Recorder) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Traceparent") == "" { // the sender did not sample the request
			next.ServeHTTP(w, req)
			return
		}
		ctx, span := r.Request(req.Context(), req.Header, nameOf(req))
		err := errAborted // remains if the handler panics
		defer func() { End(span, err) }()
		next.ServeHTTP(w, req.WithContext(ctx))
		err = nil
	})
}

// nameOf returns the method and the beginning of the path, without ids.
func nameOf(req *http.Request) string {
	parts := strings.SplitN(req.URL.Path, "/", 4)
	keep := min(len(parts), 3)
	if len(parts) > 1 && parts[1] == "instance" {
		keep = 2
	}
	return req.Method + " " + strings.Join(parts[:keep], "/")
}
