// Package console serves the web console: its pages, and the requests by which these ask the node. It has no rights of its own. A request
// acts as the user who has signed in, passes the same front door as those of the aws CLI, and operators ask package operator.
//
// See DESIGN.md.
package console

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/auth/session"
	"hive/service/iam"
)

// Users verifies passwords. iam.Service does.
type Users interface {
	SignIn(ctx context.Context, in iam.SignIn) (iam.SignedIn, error)
}

// Keys finds the owner of an access key. access.Keys does.
type Keys interface {
	Lookup(ctx context.Context, accessKeyID, token string) (secret string, caller principal.Caller, err error)
}

// Bearers finds the owner of a console's session token. access.Keys does, with the sealer that Codec has.
type Bearers interface {
	Bearer(ctx context.Context, token string) (principal.Caller, error)
}

// Config holds the parts of the node that the console asks. All fields are required.
type Config struct {
	// Endpoint returns About.Endpoint, which changes with the cluster's settings.
	Endpoint func() string
	// RedeemLink calls UseLink on another node.
	RedeemLink func(ctx context.Context, node, secret string) (bool, error)

	About   About
	Users   Users
	Keys    Keys
	Bearers Bearers
	SSO     SSO
	Codec   *session.Codec // makes the tokens of Bearers
	// Root returns the root user of the account that init created. Who has a link of `hive console` is signed in as that user.
	Root func(context.Context) (principal.Caller, error)
	// SignedIn records an attempt to sign in; why is "" for a success.
	SignedIn func(ctx context.Context, c *principal.Caller, why string)

	// Calls and Objects are the AWS API, as awsd's Calls and ServeSession serve it to CallerOf.
	Calls, Objects http.Handler
	// Share returns a link to an object that works without signing in.
	Share func(ctx context.Context, c *principal.Caller, in ShareRequest) (Shared, error)
	// Events passes on what changes in an account, or in all for "", one JSON object at a time.
	Events func(ctx context.Context, account string, yield func(line []byte) error) error
	// Enter connects to the serial console or the screen of an instance.
	Enter func(ctx context.Context, c *principal.Caller, instance, way string) (net.Conn, error)

	// Trace says why a packet passes between two ends of the caller's networks, or where it stops. port is such as "443" or "53/udp".
	Trace func(ctx context.Context, c *principal.Caller, from, to, port string) (any, error)

	// MayOperate returns an error for whoever may not look at the cluster or, with change, not change it.
	MayOperate func(ctx context.Context, c *principal.Caller, change bool) error
	// Operate returns the operations for operators. The audit trail records their changes under the caller.
	Operate func(c *principal.Caller) http.Handler

	Clock func() time.Time
	Rand  io.Reader
	Log   *slog.Logger
}

func (s *Server) about() About {
	out := s.cfg.About
	out.Endpoint = s.cfg.Endpoint()
	return out
}

// About says where the console is. Everybody may know it.
type About struct {
	Region  string `json:"region"`
	Node    string `json:"node"`
	Version string `json:"version"`
	// Endpoint is the URL of the AWS API, for commands that the console shows.
	Endpoint string `json:"endpoint"`
}

// Server answers browsers.
type Server struct {
	cfg   Config
	mux   *http.ServeMux
	pages pages
	links links
}

// New returns a Server.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, mux: http.NewServeMux(), pages: embedded()}
	s.mux.HandleFunc("GET /-/session", s.tellSession)
	s.mux.HandleFunc("POST /-/session", s.signIn)
	s.mux.HandleFunc("DELETE /-/session", s.signOut)
	s.mux.HandleFunc("GET /-/sso", s.describeSSO)
	s.mux.HandleFunc("POST /-/sso/begin", s.ssoStep(s.beginSSO))
	s.mux.HandleFunc("POST /-/sso/finish", s.ssoStep(s.finishSSO))
	s.mux.HandleFunc("POST /-/sso/assume", s.ssoStep(s.assumeSSORole))
	s.mux.Handle("POST /-/api/", s.signedIn(http.StripPrefix("/-/api", cfg.Calls)))
	s.mux.Handle("/-/objects/", s.signedIn(http.StripPrefix("/-/objects", harmless(cfg.Objects))))
	s.mux.Handle("POST /-/share", s.signedIn(http.HandlerFunc(s.share)))
	s.mux.Handle("POST /-/policy", s.signedIn(http.HandlerFunc(checkPolicy)))
	s.mux.Handle("GET /-/trace", s.signedIn(http.HandlerFunc(s.trace)))
	s.mux.Handle("GET /-/events", s.signedIn(http.HandlerFunc(s.events)))
	s.mux.Handle("GET /-/instances/{id}/{way}", s.signedIn(http.HandlerFunc(s.enter)))
	s.mux.Handle("/-/operate/", s.signedIn(http.StripPrefix("/-/operate", http.HandlerFunc(s.operate))))
	s.mux.HandleFunc("/-/", func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, http.StatusNotFound, "NotFound", "Page not found.")
	})
	s.mux.Handle("/", &s.pages)
	return s
}

// contentPolicy lets pages load nothing but what this node serves, and run no code that stands in a page. Blobs are previews of objects, data
// are the icons of widgets and the pointer of a screen.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; connect-src 'self'; img-src 'self' data: blob:; " +
	"media-src 'self' blob:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// ServeHTTP answers a browser.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	if r.Header.Get("Hive-Quiet") != "" {
		w = &quiet{ResponseWriter: w}
	}
	s.mux.ServeHTTP(w, r)
}

// Run serves a port until ctx ends. It waits a little for running requests.
func (s *Server) Run(ctx context.Context, l net.Listener, config *tls.Config) error {
	config = config.Clone()
	config.NextProtos = []string{"h2", "http/1.1"}
	base, cut := context.WithCancel(context.WithoutCancel(ctx)) // streams end with it
	defer cut()
	server := &http.Server{
		Handler: s, ReadHeaderTimeout: 20 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		ErrorLog:    slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
		BaseContext: func(net.Listener) context.Context { return base },
	}
	done := make(chan error, 1)
	var work sync.WaitGroup
	work.Go(func() { done <- server.Serve(tls.NewListener(toHTTPS{l}, config)) })
	defer work.Wait()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	cut()
	end, cancel := context.WithTimeout(base, 5*time.Second)
	defer cancel()
	if err := server.Shutdown(end); err != nil { // base has ended, so open connections are closed at once
		return errors.Join(server.Close(), ignoreClosed(<-done))
	}
	return ignoreClosed(<-done)
}

func ignoreClosed(err error) error {
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// quiet sends every answer with status 200, and the true one in a header. Browsers write failed requests to their console, where a page
// that asks "may this user do that?" would look broken.
type quiet struct{ http.ResponseWriter }

// WriteHeader moves the status.
func (q *quiet) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		q.Header().Set("Hive-Status", http.StatusText(status))
		status = http.StatusOK
	}
	q.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (q *quiet) Unwrap() http.ResponseWriter { return q.ResponseWriter }

// refuse answers with an error in the form of awsd's calls.
func refuse(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"Code": code, "Message": message}) // a client that has gone needs no answer
}

func answer(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(v) // likewise
}

// maxBody is the number of bytes that the console's own requests may have.
const maxBody = 256 << 10

// read decodes a request's JSON. It answers for the caller if that is not possible.
func read(w http.ResponseWriter, r *http.Request, into any) bool {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(into); err != nil {
		refuse(w, http.StatusBadRequest, "BadRequest", "Invalid request: "+err.Error())
		return false
	}
	return true
}
