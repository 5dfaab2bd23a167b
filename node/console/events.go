package console

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// beat is the interval of empty lines in a stream of events. Without them nobody would notice that the other side has gone.
const beat = 20 * time.Second

// events streams what changes, one JSON object a line. Operators can ask for all accounts with ?all=true.
func (s *Server) events(w http.ResponseWriter, r *http.Request) {
	c, err := CallerOf(r.Context())
	account := c.Account
	if err == nil && r.URL.Query().Get("all") == "true" {
		err, account = s.cfg.MayOperate(r.Context(), &c, false), ""
	}
	if err != nil {
		s.fault(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	out := &stream{w: w, flush: http.NewResponseController(w)}
	if out.send(nil) != nil {
		return // the client has gone
	}
	ctx, cancel := context.WithDeadline(r.Context(), c.Session.Expires)
	defer cancel()
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	work.Go(func() {
		tick := time.NewTicker(beat)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				if out.send(nil) != nil {
					cancel()
					return
				}
			case <-ctx.Done():
				return
			}
		}
	})
	if err := s.cfg.Events(ctx, account, out.send); err != nil && ctx.Err() == nil {
		s.cfg.Log.Debug("event stream closed", "err", err) // the page asks again
	}
}

// stream writes lines from several goroutines.
type stream struct {
	mu    sync.Mutex // guards the fields below
	w     http.ResponseWriter
	flush *http.ResponseController
}

func (s *stream) send(line []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.w.Write(append(line[:len(line):len(line)], '\n')); err != nil {
		return err
	}
	return s.flush.Flush()
}
