// Package awsd is the front door. It decodes the HTTP requests of AWS clients, calls the handlers of the services, and encodes their
// answers. It also verifies signatures (sigv4), asks an Authorizer for permission, and writes the access log.
//
// It knows no resources and holds no state of the cluster. Services define what their operations do.
package awsd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/awsd/sigv4"
)

// Server answers AWS clients. It is safe for concurrent use.
type Server struct {
	Config
	verifier  *sigv4.Verifier
	all       *front
	throttle  *throttle
	admission *admission
}

// New returns a Server for all services. It answers at ServeHTTP and on the listeners of Run.
func New(c Config) *Server {
	c.setDefaults()
	s := &Server{Config: c}
	s.verifier = sigv4.New(sigv4.Config{Region: c.Region, Clock: c.Clock, Lookup: s.lookup,
		AcceptUSEast1: c.AcceptUSEast1,
		Bucket:        func(host string) string { return bucketOf(host, c.Domains()) }})
	s.throttle = newThrottle(c.Limits, c.Clock)
	s.admission = newAdmission(runtime.GOMAXPROCS(0))
	s.all = s.newFront(nil)
	return s
}

// ServeHTTP answers one request to any of the services.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.all.ServeHTTP(w, r) }

// ServeAs answers unsigned requests to one service, given by its signing name. The function as returns the caller. Use it only where others
// have no access, such as a socket with restricted permissions.
func (s *Server) ServeAs(service string, as func(context.Context) (principal.Caller, error)) http.Handler {
	f := s.newFront([]string{service})
	f.as, f.owner = as, true
	return f
}

// ServeSession is ServeAs for callers who have signed in elsewhere, such as at the web console. All limits hold for them.
func (s *Server) ServeSession(service string, as func(context.Context) (principal.Caller, error)) http.Handler {
	f := s.newFront([]string{service})
	f.as = as
	return f
}

// front is the part of the server behind one listener, which may offer only some services.
type front struct {
	*Server
	as       func(context.Context) (principal.Caller, error) // who asks; nil: a signature tells
	owner    bool                                            // whoever asks holds the node
	services map[string]*Service                             // by signing name
	fallback *Service                                        // whose words are used when a request does not tell its service
	vpc      string                                          // Listener.VPC
	stopping context.Context                                 //nolint:containedctx // ends when the listener drains; nil without one
	external bool                                            // requests may come from other hosts
}

// ServeHTTP answers one request and logs it.
func (f *front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if f.servePage(w, r) {
		return
	}
	if f.asksIssuer(r) && f.checkTLS(r) == nil {
		f.Issuers.ServeHTTP(w, r)
		return
	}
	x := f.begin(w, r)
	defer x.end()
	if err := x.serve(&x.request); err != nil {
		x.fail(&x.request, err)
	}
}

// serve handles a request from its first byte to the last byte of the answer.
func (x *exchange) serve(r *http.Request) error {
	insecure := x.checkTLS(r)
	if bucket := x.siteOf(r.Host); bucket != "" && insecure == nil {
		return x.serveSite(r, bucket)
	}
	claim := sigv4.Read(r)
	if err := cmp.Or(insecure, x.choose(r, claim)); err != nil { // choose selects the format of the error
		return err
	}
	if err := x.Ready(); err != nil {
		return x.service.API.Service.Unavailable
	}
	if x.service.API.Service.Objects {
		x.bucket, x.key = x.bucketAndKey(r)
	}
	x.tellRegion(r)
	if done, err := x.crossOrigin(r, ""); done {
		return err
	}
	if err := checkHeaders(r); err != nil {
		return err
	}
	if x.postsForm(r) {
		var err error
		if claim, err = x.openForm(r, claim); err != nil {
			return err
		}
	}
	caller, body, err := x.prove(r, claim)
	if err != nil {
		return err
	}
	x.steps.Verify = x.lap()
	if x.form != nil {
		if err := x.permit(x.form); err != nil {
			return err
		}
	}
	x.admit(caller, r, claim)
	bucketFromHost(r, x.service, x.Domains())
	if err := x.openPoints(r); err != nil {
		return err
	}
	op, output, err := x.perform(r, claim, body)
	switch {
	case err != nil:
		return err
	case x.form != nil:
		return x.answerForm(op, output)
	}
	return x.service.API.EncodeFor(r, &x.answer, op, x.id, output)
}

// perform finds the operation of a request whose caller is known, and runs it.
func (x *exchange) perform(r *http.Request, claim *sigv4.Claim, body *sigv4.Body) (*protocol.Operation, any, error) {
	form, err := formOf(x.service.API, r, body)
	if err != nil {
		return nil, nil, err
	}
	if err := x.checkUnsigned(r, claim, form); err != nil {
		return nil, nil, err
	}
	if name := x.service.API.Service.PathParameter; name != "" && form != nil && !form.Has(name) && r.URL.Path != "/" {
		form.Set(name, r.URL.Path)
	}
	op, err := x.route(r, form)
	if err != nil {
		return nil, nil, err
	}
	handler, err := x.handler(op)
	if err != nil {
		return nil, nil, err
	}
	if err := expectMD5(r, op, body); err != nil {
		return nil, nil, err
	}
	if check := x.service.API.Service.Headers; check != nil {
		if refusal := check(op.Name, r.Header); refusal != nil {
			return nil, nil, refusal
		}
	}
	input, err := x.service.API.Decode(op, r, form, body)
	if err != nil {
		return nil, nil, err
	}
	output, err := x.carryOut(r.Context(), op, handler, input)
	return op, output, err
}

// handler returns the handler of an operation that the caller may call now.
func (x *exchange) handler(op *protocol.Operation) (protocol.Handler, error) {
	handler := x.service.Handlers[op.Name]
	if handler == nil {
		return nil, x.service.API.Service.Unsupported(op.Name)
	}
	x.answers = true
	if err := offered(x.caller, op.Name); err != nil {
		return nil, err
	}
	if x.owner { // whoever holds the node may ask as often as he likes
		return handler, nil
	}
	return handler, x.throttle.allow(x.service.API.Service, x.caller.Account, op.Name)
}

// carryOut runs an operation whose input is decoded.
func (x *exchange) carryOut(ctx context.Context, op *protocol.Operation, handler protocol.Handler, input any) (any, error) {
	if err := x.service.API.Validate(op, input); err != nil {
		return nil, err
	}
	pages, err := x.openPage(x.caller, op, input)
	if err != nil {
		return nil, err
	}
	ctx, leave, err := x.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if x.service.API.Service.LongPolls {
		ctx = protocol.WithPoller(ctx, x.poller(leave))
	}
	output, err := x.call(ctx, handler, &protocol.Call{
		Service: x.service.API.Service, Op: op.Name, Caller: x.caller, Input: input, Access: x.service.access(x.caller, op.Name, input),
	})
	x.steps.Handle += x.lap() // with the wait for the audit trail
	if err != nil {
		return nil, err
	}
	return output, pages.seal(output)
}

// errPanicked is the error of a call whose handler has panicked. It may have changed something.
var errPanicked = errors.New("the handler has panicked")

// call checks permissions, runs the handler and records the call, even if the handler panics.
func (x *exchange) call(ctx context.Context, handler protocol.Handler, c *protocol.Call) (any, error) {
	ctx, end := x.Audit(ctx, c)
	defer end()
	x.steps.Verify += x.lap() // of the body, which has been decoded by now
	c.Err = x.authorize(ctx, c)
	x.steps.Authorize += x.lap()
	if c.Err == nil {
		c.Err = errPanicked
		c.Output, c.Err = handler(ctx, c.Caller, c.Input)
	}
	return c.Output, c.Err
}

// admit adds the request's own data to its caller.
func (x *exchange) admit(c *principal.Caller, r *http.Request, claim *sigv4.Claim) {
	c.SourceIP, c.VPC, c.Secure, c.TLS = x.remote, x.vpc, x.tls != "", x.tls
	c.UserAgent, c.Referer, c.Signing = r.UserAgent(), r.Referer(), claim.Signing(r)
	c.RequestID, c.Region, c.Host = x.id, x.Region, r.Host
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok && x.vpc != "" {
		c.DialedIP = local.IP.String()
	}
	if x.service.API.Service.Objects && (x.owner || c.Signing.Place == placeHeader) {
		c.Replica = replicaOf(r.Header)
	}
	x.caller = c
	x.Used(c, x.service.API.Service.Name)
}

// access returns the permissions that the caller needs.
func (s *Service) access(c *principal.Caller, op string, input any) []protocol.Access {
	if s.Access == nil {
		return []protocol.Access{{Action: s.API.Service.Actions + ":" + op, Resource: "*"}}
	}
	return s.Access(c, op, input)
}

// fail answers a failed request with its error. If the answer has already begun, fail closes the connection, so that the client does not
// mistake it for a complete one.
func (x *exchange) fail(r *http.Request, err error) {
	var refusal *protocol.Error
	if !errors.As(err, &refusal) {
		x.fault = err
		refusal = x.service.API.Service.Internal
	}
	x.code = refusal.Code
	if x.answer.status != 0 {
		x.cut = true
		return
	}
	if r.Context().Err() != nil && (x.fault != nil || errors.Is(err, context.Canceled)) {
		x.code, x.cut = "ClientGone", true
		return
	}
	if x.wire == nil || (!x.asks || x.wire.total > 0) && x.finishReading() {
		x.sendError(r, refusal)
		return
	}
	x.answer.Header().Set("Connection", "close") // the client may send all the same: what follows on the connection is not known
	x.sendError(r, refusal)
	x.linger()
}

// sendError answers with an error in the form that the client reads.
func (x *exchange) sendError(r *http.Request, refusal *protocol.Error) {
	switch {
	case x.site:
		x.sendPage(r, refusal)
	case x.called:
		x.sendRefusal(refusal)
	default:
		x.service.API.EncodeError(&x.answer, r, x.id, refusal)
	}
}

// maxFinish is the number of bytes of a refused request's body that are read before the answer, to keep its connection.
const maxFinish = 8 << 20

// finishReading reads the rest of a refused request's body if it is short, and reports whether nothing more will come. net/http reads
// only 256 KiB and then closes the connection, so a client that is still sending could lose the answer.
func (x *exchange) finishReading() bool {
	return x.wire == nil || x.length-x.wire.total <= maxFinish && !x.discard(maxFinish+1)
}

const (
	// lingerFor is the time that a client has, after its answer, to close the connection or to send more of its body.
	lingerFor = time.Second
	// maxLinger is the time for which a client can go on sending.
	maxLinger = 30 * time.Second
)

// linger keeps the connection open after a request was refused whose body is long or was not requested. Many clients read the answer
// only when they have sent all of it, and would lose the answer if the connection closed. Reading the body after the answer does not
// send a 100.
func (x *exchange) linger() {
	if err := x.wire.control.Flush(); err != nil {
		return // the client has gone
	}
	x.wire.patience, x.wire.waited = lingerFor, 0
	for began := time.Now(); time.Since(began) < maxLinger; {
		if !x.discard(1 << 20) {
			return
		}
	}
}

// discard reads n bytes of the body, and reports whether it had that many.
func (x *exchange) discard(n int64) bool {
	_, err := io.CopyN(io.Discard, x.wire, n)
	if err != nil && !errors.Is(err, io.EOF) {
		x.Log.Debug("cannot drain the body of a rejected request", "request", x.id, "err", err) // the answer may still reach it
	}
	return err == nil
}
