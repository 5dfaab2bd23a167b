package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"hive/fsm"
	"hive/node/internal/httpjson"
)

// errNoSchedule means that the log is not saved at all.
var errNoSchedule = errors.New("log backup requires a schedule that is not suspended: " +
	"run `hive backup schedule --every 1h --keep 24 --to LOCATION`")

// endSegment ends the current segment if the log is being saved.
func (s *logShipper) endSegment(ctx context.Context) (active bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if active, err = s.beginLocked(ctx); active && err == nil {
		err = s.endLocked(ctx)
	}
	return active, err
}

// flush ends the segment now, and returns once it is stored. Only the leader can do it.
func (s *logShipper) flush(ctx context.Context) error {
	active, err := s.endSegment(ctx)
	if !active && err == nil {
		return errNoSchedule
	}
	for err == nil && s.first() != nil {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			err = fmt.Errorf("the log is not backed up yet: %w", ctx.Err())
		}
	}
	return err
}

// flushTimeout is how long a node waits for the log to be saved.
const flushTimeout = time.Minute

// flushLog asks the leader to ship every entry that was acknowledged before the call.
func (m *Manager) flushLog(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	leader, ok := m.cfg.Control.Leader()
	if !ok {
		return errors.New("the control group has no leader: try again")
	}
	if leader == m.cfg.Node {
		return m.shipper.flush(ctx)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+string(leader)+"/savelog", http.NoBody)
	if err != nil {
		return err
	}
	resp, err := m.cfg.Client.Do(req)
	if err != nil {
		return err
	}
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		err = fmt.Errorf("the leader, node %s, runs a version that does not support log backup: %w",
			leader, fsm.ErrNewer)
	case http.StatusConflict:
		err = errNoSchedule
	default:
		err = fmt.Errorf("node %s cannot back up the log now (%s)", leader, resp.Status)
	}
	return errors.Join(err, resp.Body.Close())
}

// servePeerFlush saves the log for another member.
func (m *Manager) servePeerFlush(w http.ResponseWriter, r *http.Request) {
	err := m.shipper.flush(r.Context())
	switch {
	case errors.Is(err, errNoSchedule):
		w.WriteHeader(http.StatusConflict)
	case err != nil:
		m.cfg.Log.Info("log backup failed", "err", err)
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// ServeFlushLog saves the log for an operator.
func (m *Manager) ServeFlushLog(w http.ResponseWriter, r *http.Request) {
	if err := m.flushLog(r.Context()); err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusConflict, err)
		return
	}
	httpjson.Write(w, m.cfg.Log, struct{}{})
}
