package awsd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	maxHeaderBytes = 64 << 10 // of request line and headers
	headerTimeout  = 20 * time.Second
	idleTimeout    = 2 * time.Minute
)

// Listener is a port on which the server answers.
type Listener struct {
	Net      net.Listener
	Services []string      // signing names of the services offered; nil: all
	TLS      *tls.Config   // nil: plain HTTP only; else the port speaks both
	Drain    time.Duration // how long Run waits for the port's requests to end; 0: Config.Drain
	VPC      string        // ARN of the VPC whose instances the port is for; "": it is for all the world
}

// Run serves the listeners until ctx ends or one of them fails, and closes them. Then it waits up to Drain for running requests. Requests
// on kept connections are still answered meanwhile, with Connection: close. Run returns an error if a listener has failed or if requests
// had to be cut off.
func (s *Server) Run(ctx context.Context, listeners []Listener) error {
	fronts := make([]*front, len(listeners))
	for i, l := range listeners {
		fronts[i] = s.newFront(l.Services)
		fronts[i].external = l.VPC == ""
		if fronts[i].vpc = l.VPC; fronts[i].fallback == nil {
			return fmt.Errorf("awsd: the listener at %s offers no service: %v", l.Net.Addr(), l.Services)
		}
	}
	base, cut := context.WithCancel(context.WithoutCancel(ctx))
	defer cut()
	group, running := errgroup.WithContext(ctx)
	for i, l := range listeners {
		fronts[i].stopping = running
		server := s.httpServer(base, fronts[i])
		group.Go(func() error {
			err := server.Serve(&dualListener{l.Net, serverTLS(l.TLS), s.Progress})
			if errors.Is(err, http.ErrServerClosed) {
				return nil
			}
			return fmt.Errorf("awsd: serving %s: %w", l.Net.Addr(), err)
		})
		group.Go(func() error {
			<-running.Done()
			return drain(base, server, cmp.Or(l.Drain, s.Drain), cut)
		})
	}
	return group.Wait()
}

// httpServer returns the net/http server of a front.
func (s *Server) httpServer(base context.Context, f *front) *http.Server {
	return &http.Server{
		Handler:           f,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug),
		BaseContext:       func(net.Listener) context.Context { return base },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, c)
		},
	}
}

// drain closes a server once its requests have ended or the time is up.
func drain(base context.Context, server *http.Server, long time.Duration, cut context.CancelFunc) error {
	ctx, cancel := context.WithTimeout(base, long)
	defer cancel()
	err := server.Shutdown(ctx)
	if err == nil {
		return nil
	}
	cut()
	return errors.Join(fmt.Errorf("awsd: requests were aborted after %v: %w", long, err), server.Close())
}

// serverTLS returns c restricted to HTTP/1.1, which S3 clients use.
func serverTLS(c *tls.Config) *tls.Config {
	if c == nil {
		return nil
	}
	c = c.Clone()
	c.NextProtos = []string{"http/1.1"}
	return c
}
