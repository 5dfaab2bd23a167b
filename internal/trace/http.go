package trace

import (
	"errors"
	"net/http"
	"strings"
)

// Transport returns a client's transport that has the receivers of a traced request continue its trace.
func Transport(next http.RoundTripper) http.RoundTripper { return transport{next} }

type transport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, span := Begin(req.Context(), Client, nameOf(req))
	if span == nil {
		return t.next.RoundTrip(req)
	}
	span.Set(Attr{"server.address", req.URL.Host})
	req = req.Clone(ctx)
	span.Inject(req.Header)
	resp, err := t.next.RoundTrip(req)
	if err == nil {
		span.Set(Attr{"http.response.status_code", int64(resp.StatusCode)})
	}
	span.End(err)
	return resp, err
}

// CloseIdleConnections implements what http.Client looks for.
func (t transport) CloseIdleConnections() {
	if c, ok := t.next.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}

var errBroken = errors.New("the response was interrupted")

// Handler continues the traces of other nodes' requests.
func (r *Recorder) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		ctx, span := r.Continue(req.Context(), req.Header, "")
		if span == nil {
			next.ServeHTTP(w, req)
			return
		}
		span.Name(nameOf(req))
		defer func() {
			p := recover()
			if p == nil {
				span.End(nil)
				return
			}
			span.End(errBroken)
			panic(p)
		}()
		next.ServeHTTP(w, req.WithContext(ctx))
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
