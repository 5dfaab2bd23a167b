package console

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/coder/websocket"

	"hive/awsd/protocol"
)

// enter carries the bytes of an instance's serial console or screen over a WebSocket. The library refuses pages of other origins.
func (s *Server) enter(w http.ResponseWriter, r *http.Request) {
	c, err := CallerOf(r.Context())
	if err != nil {
		s.fault(w, err)
		return
	}
	socket, err := websocket.Accept(w, r, &websocket.AcceptOptions{CompressionMode: websocket.CompressionDisabled, Subprotocols: []string{"binary"}})
	if err != nil {
		return // it has answered
	}
	defer socket.CloseNow() //nolint:errcheck // closed below if all is well
	ctx, cancel := context.WithDeadline(r.Context(), c.Session.Expires)
	defer cancel()
	instance, way := r.PathValue("id"), r.PathValue("way")
	guest, err := s.cfg.Enter(ctx, &c, instance, way)
	if err != nil { // a page cannot read the answer to a refused WebSocket, but why an open one is closed
		s.cfg.Log.Info("instance connection failed", "instance", instance, "way", way, "by", c.ARN, "err", err)
		_ = socket.Close(websocket.StatusPolicyViolation, reason(err))
		return
	}
	s.cfg.Log.Info("instance connection opened", "instance", instance, "way", way, "by", c.ARN, "remote", c.SourceIP)
	browser := websocket.NetConn(ctx, socket, websocket.MessageBinary)
	var work sync.WaitGroup
	one := func(to, from net.Conn) {
		work.Go(func() {
			_, _ = io.Copy(to, from) // either side may end it
			_ = to.Close()
			_ = from.Close()
		})
	}
	one(guest, browser)
	one(browser, guest)
	work.Wait()
}

// maxReason is how long the reason for closing a WebSocket may be, in bytes (RFC 6455, 5.5).
const maxReason = 123

func reason(err error) string {
	text := err.Error()
	if refusal := (*protocol.Error)(nil); errors.As(err, &refusal) {
		text = refusal.Message
	}
	return text[:min(len(text), maxReason)]
}
