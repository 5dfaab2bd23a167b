package httpjson

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"hive/internal/bubble"
)

// pipes is a listener without a network, on which synctest's clock can advance.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error { close(p); return nil }
func (pipes) Addr() net.Addr { return &net.UnixAddr{} }

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	p <- theirs
	return ours, nil
}

func TestASlowResponseIsAwaitedButASilentPeerIsNot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		listener := make(pipes)
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/silent" {
				<-r.Context().Done()
				return
			}
			WriteSlow(w, slog.Default(), func() any { time.Sleep(5 * Timeout); return 7 })
		})}
		go server.Serve(listener) //nolint:errcheck // it ends with the test
		defer server.Close()      //nolint:errcheck // likewise
		client := &http.Client{Transport: &http.Transport{DialContext: listener.dial, DisableKeepAlives: true}}
		var got int
		if err := GetSlow(t.Context(), client, "http://peer/slow", time.Hour, &got); err != nil || got != 7 {
			t.Errorf("%d, %v", got, err)
		}
		began := time.Now()
		err := GetSlow(t.Context(), client, "http://peer/silent", time.Hour, &got)
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != Timeout {
			t.Errorf("%v after %s", err, time.Since(began))
		}
	})
}
