package awsd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	oteltrace "go.opentelemetry.io/otel/trace"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/internal/metrics"
	"hive/internal/trace"
)

// maxLoggedPath is the number of bytes of a path in the log: a bucket and the longest key.
const maxLoggedPath = 1100

// exchange is one request with the data for its line in the access log.
type exchange struct {
	*front
	request http.Request // a copy: net/http goes by its own when it looks whether a body was read
	answer  answer
	wire    *wireBody // nil: the request has no body
	length  int64     // of the body as it is sent, -1: not declared
	asks    bool      // the client wants to hear a 100 before it sends its body
	random  [16]byte
	id      string
	service *Service
	op      string
	caller  *principal.Caller // nil until proved
	method  string            // as it was sent
	path    string            // likewise
	bucket  string            // of a request to S3
	key     string            // likewise
	remote  string
	tls     string          // version; "" when it is plain
	code    string          // of the refusal
	fault   error           // of ours
	cut     bool            // the connection is to be cut
	form    *upload         // nil unless the request uploads an object by an HTML form
	site    bool            // the request is to the website of a bucket
	called  bool            // see Calls
	second  *protocol.Error // why the website's own page for errors could not be sent
	began   time.Time
	answers bool                 // op has a handler
	steps   metrics.Steps        // where the time went
	spent   time.Duration        // the sum of the steps
	polled  time.Duration        // how long the client has asked to wait
	waited  func() time.Duration // for Raft; nil: nobody asks
	span    oteltrace.Span       // nil without Traces
}

// lap returns the time since the last step.
func (x *exchange) lap() time.Duration {
	now := x.Clock().Sub(x.began)
	took := now - x.spent
	x.spent = now
	return took
}

// count tells the metrics of the request.
func (x *exchange) count(took time.Duration) {
	if x.Answered == nil {
		return
	}
	x.steps.Send, x.steps.Raft = took-x.spent, x.waited()
	r := metrics.Request{
		ID: x.id, Service: x.service.API.Service.Name, Status: x.answer.status, Began: x.began, Took: took, Patient: x.patience(),
		In: x.wire.count(), Out: x.answer.count, Steps: x.steps,
	}
	if x.answers {
		r.Op = x.op
	}
	x.Answered(&r)
	if x.span != nil && x.span.IsRecording() {
		x.trace(&r)
	}
}

// trace ends the span of the request. Like the metrics, it has nothing of what the request was about.
func (x *exchange) trace(r *metrics.Request) {
	x.span.SetName(r.Service + " " + cmp.Or(r.Op, "unknown"))
	x.span.SetAttributes(attribute.String("rpc.system", "aws-api"),
		attribute.String("rpc.service", r.Service), attribute.String("rpc.method", r.Op),
		attribute.String("aws.request_id", r.ID), attribute.Int("http.response.status_code", r.Status),
		attribute.Int64("http.request.body.size", r.In), attribute.Int64("http.response.body.size", r.Out))
	at := r.Began
	for _, step := range []struct {
		name string
		took time.Duration
	}{{"verify", r.Steps.Verify}, {"authorize", r.Steps.Authorize}, {"handle", r.Steps.Handle}, {"answer", r.Steps.Send}} {
		if step.took > 0 {
			_, span := trace.Start(x.request.Context(), step.name, oteltrace.WithTimestamp(at))
			span.End(oteltrace.WithTimestamp(at.Add(step.took)))
		}
		at = at.Add(step.took)
	}
	var err error
	if r.Status >= 500 || r.Status == 0 {
		err = errors.New(cmp.Or(x.code, "the connection was interrupted"))
	}
	trace.End(x.span, err)
}

// poller returns the server's part in a long poll. leave gives up the call's seat.
func (x *exchange) poller(leave func()) protocol.Poller {
	return func(ctx context.Context) (context.Context, func()) {
		leave()
		began := x.Clock()
		ctx, cancel := context.WithCancel(ctx)
		stop := func() bool { return false }
		if x.stopping != nil {
			stop = context.AfterFunc(x.stopping, cancel)
		}
		return ctx, func() { stop(); cancel(); x.polled += x.Clock().Sub(began) }
	}
}

// patience is how long the bytes of the request and its long poll may take.
func (x *exchange) patience() time.Duration {
	return x.polled + time.Duration(float64(x.wire.count()+x.answer.count)/slowRate*float64(time.Second))
}

// begin starts an exchange.
func (f *front) begin(w http.ResponseWriter, r *http.Request) *exchange {
	x := &exchange{front: f, request: *r, service: f.fallback, method: r.Method, path: r.URL.Path, length: r.ContentLength, began: f.Clock()}
	x.answer.ResponseWriter, x.answer.clock = w, f.Clock
	if f.Answered != nil {
		var ctx context.Context
		ctx, x.waited = metrics.WithWaits(r.Context())
		if f.Traces != nil {
			ctx, x.span = f.Traces.Request(ctx, r.Header, "request")
		}
		x.request = *r.WithContext(ctx)
	}
	x.remote, x.tls = remoteIP(r), tlsOf(r)
	if _, err := io.ReadFull(f.Rand, x.random[:]); err != nil {
		x.fault = fmt.Errorf("generate a request ID: %w", err)
	}
	x.asks = strings.EqualFold(r.Header.Get("Expect"), "100-continue")
	x.answer.continues = x.asks && r.ContentLength == 0 && r.ProtoAtLeast(1, 1)
	if r.Body != nil && r.Body != http.NoBody {
		x.wire = newWireBody(w, r.Body, f.Progress)
		x.request.Body = x.wire
	}
	return x
}

// setID sets the request id in the service's form: 16 digits for S3, otherwise a UUID.
func (x *exchange) setID() {
	b := x.random
	if x.service.API.Service.Objects {
		var digits [16]byte
		hex.Encode(digits[:], b[:8])
		x.id = string(bytes.ToUpper(digits[:]))
		return
	}
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	var u [36]byte
	hex.Encode(u[0:8], b[0:4])
	hex.Encode(u[9:13], b[4:6])
	hex.Encode(u[14:18], b[6:8])
	hex.Encode(u[19:23], b[8:10])
	hex.Encode(u[24:36], b[10:16])
	u[8], u[13], u[18], u[23] = '-', '-', '-', '-'
	x.id = string(u[:])
}

// route finds the operation.
func (x *exchange) route(r *http.Request, form url.Values) (*protocol.Operation, error) {
	op, err := x.service.API.Route(r, form)
	if err == nil {
		x.op = op.Name
	}
	return op, err
}

// end turns a handler's panic into an answer and writes the access log.
func (x *exchange) end() {
	if p := recover(); p != nil {
		x.recovered(p)
	}
	took := x.Clock().Sub(x.began)
	x.log(took)
	x.count(took)
	x.tell()
	if x.cut {
		panic(http.ErrAbortHandler) // net/http closes the connection and logs nothing
	}
}

// recovered answers after a handler's panic. The connection stays open if the answer has not begun.
func (x *exchange) recovered(p any) {
	if p == http.ErrAbortHandler {
		x.cut = true
		return
	}
	x.fault = fmt.Errorf("panic: %v", p)
	x.Log.Error("a handler panicked", "request", x.id, "op", x.op, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
	refusal := x.service.API.Service.Internal
	x.code = refusal.Code
	if x.answer.status != 0 {
		x.cut = true
		return
	}
	x.sendError(&x.request, refusal)
}

// log writes the line of the access log. It leaves out headers and query strings, because a presigned query string is as good as a key.
func (x *exchange) log(took time.Duration) {
	level := x.level(took)
	ctx := x.request.Context()
	if !x.Log.Enabled(ctx, level) {
		return
	}
	var caller principal.Caller
	if x.caller != nil {
		caller = *x.caller
	}
	attrs := [16]slog.Attr{
		slog.String("request", x.id), slog.String("service", x.service.API.Service.Name), slog.String("op", x.op),
		slog.String("method", x.method), slog.String("path", x.path[:min(len(x.path), maxLoggedPath)]),
		slog.String("account", caller.Account), slog.String("principal", caller.ARN), slog.String("key", caller.AccessKey),
		slog.String("remote", x.remote), slog.Bool("secure", x.tls != ""),
		slog.Int("status", x.answer.status), slog.String("code", x.code),
		slog.Int64("in", x.wire.count()), slog.Int64("out", x.answer.count), slog.Duration("took", took),
	}
	n := 15
	if x.fault != nil {
		attrs[n] = slog.String("err", x.fault.Error())
		n++
	}
	x.Log.LogAttrs(ctx, level, "request", attrs[:n]...)
}

// A request is slow when it takes longer than slowAfter and the time that its bytes take at slowRate.
const (
	slowAfter = 2 * time.Second
	slowRate  = 8 << 20 // bytes per second
)

// level returns LevelDebug for ordinary requests. 404 and 412 are ordinary, because programs use them to ask whether something exists.
func (x *exchange) level(took time.Duration) slog.Level {
	status := x.answer.status
	refused := status >= 400 && status != http.StatusNotFound && status != http.StatusPreconditionFailed
	switch {
	case x.fault != nil:
		return slog.LevelError
	case refused, took > slowAfter+x.patience():
		return slog.LevelInfo
	default:
		return slog.LevelDebug
	}
}

// answer is a ResponseWriter that records the status and the size.
type answer struct {
	http.ResponseWriter
	status int
	count  int64
	first  time.Time // when the answer began
	clock  func() time.Time
	// continues: a 100 goes before a success, as net/http asks for no empty body. But botocore takes a final answer without a
	// 100 for a refusal, and then waits in vain for its next answer on the same connection.
	continues bool
}

// WriteHeader notes the status.
func (a *answer) WriteHeader(status int) {
	if a.status == 0 && status >= http.StatusOK {
		a.status, a.first = status, a.clock()
		if a.continues && status < http.StatusMultipleChoices {
			a.sendContinue()
		}
	}
	a.ResponseWriter.WriteHeader(status)
}

// sendContinue sends a 100 without the headers of the final answer.
func (a *answer) sendContinue() {
	h := a.Header()
	kept := maps.Clone(h)
	clear(h)
	a.ResponseWriter.WriteHeader(http.StatusContinue)
	maps.Copy(h, kept)
}

// Write counts.
func (a *answer) Write(p []byte) (int, error) {
	if a.status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	n, err := a.ResponseWriter.Write(p)
	a.count += int64(n)
	return n, err
}

// ReadFrom lets net/http copy, because it reuses its buffers.
func (a *answer) ReadFrom(r io.Reader) (int64, error) {
	if a.status == 0 {
		a.WriteHeader(http.StatusOK)
	}
	n, err := io.Copy(a.ResponseWriter, r)
	a.count += n
	return n, err
}

// Unwrap is for http.ResponseController.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// remoteIP returns the client's address without the port.
func remoteIP(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return host
}

// stateOf returns the state of the request's TLS connection, or nil without TLS.
func stateOf(r *http.Request) *tls.ConnectionState {
	state := r.TLS
	if c, ok := r.Context().Value(connKey{}).(*dualConn); ok && state == nil {
		if t := c.secure.Load(); t != nil {
			of := t.ConnectionState()
			state = &of
		}
	}
	return state
}

// tlsOf returns the request's TLS version, for example "1.3", or "" without TLS.
func tlsOf(r *http.Request) string {
	state := stateOf(r)
	if state == nil {
		return ""
	}
	return strings.TrimPrefix(tls.VersionName(state.Version), "TLS ")
}
