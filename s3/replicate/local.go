package replicate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"hive/awsd/auth/principal"
)

// Here sends requests to a handler in this process, as a caller that needs no signature. Its answers must be short.
type Here struct {
	Handler http.Handler
	Caller  *principal.Caller
}

type callerKey struct{}

// CallerOf returns the caller of a request from Here.
func CallerOf(ctx context.Context) (principal.Caller, error) {
	if c, ok := ctx.Value(callerKey{}).(*principal.Caller); ok {
		return *c, nil
	}
	return principal.Caller{}, errors.New("not a replication request")
}

// RoundTrip implements http.RoundTripper.
func (t Here) RoundTrip(r *http.Request) (answer *http.Response, err error) {
	w := &recorder{header: http.Header{}}
	in := r.Clone(context.WithValue(r.Context(), callerKey{}, t.Caller))
	in.RequestURI, in.RemoteAddr = r.URL.RequestURI(), "@"
	in.Header.Set("Content-Length", strconv.FormatInt(r.ContentLength, 10)) // as a transport over the network does
	if in.Body == nil {
		in.Body = http.NoBody
	}
	defer func() {
		if p := recover(); p != nil {
			if p != http.ErrAbortHandler { //nolint:errorlint // the value that handlers panic with
				panic(p)
			}
			answer, err = nil, errors.New("the response was truncated")
		}
	}()
	t.Handler.ServeHTTP(w, in)
	if w.status == 0 {
		w.status = http.StatusOK
	}
	return &http.Response{
		StatusCode: w.status, Status: fmt.Sprint(w.status, " ", http.StatusText(w.status)), Header: w.header, Request: r,
		Body: bodyOf(&w.body), ContentLength: int64(w.body.Len()), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
	}, nil
}

type recorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *recorder) Header() http.Header { return w.header }

func (w *recorder) WriteHeader(status int) {
	if w.status == 0 && status >= http.StatusOK {
		w.status = status
	}
}

func (w *recorder) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.body.Write(p)
}

type body struct{ *bytes.Reader }

func (body) Close() error { return nil }

func bodyOf(b *bytes.Buffer) body { return body{bytes.NewReader(b.Bytes())} }
