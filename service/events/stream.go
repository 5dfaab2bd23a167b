package events

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// An external NATS may store events in JetStream streams. An event then counts as sent when the stream has acknowledged
// that it is stored, because a server that has only received the event may lose it. Without a stream nobody
// acknowledges the event, so the server is asked first whether a stream listens.
//
// Events are sent one at a time. If several were on their way, a stream could store a later one and lose an earlier
// one.

const (
	askAgain   = 10 * time.Second // time after which a new stream may listen to a subject
	askTimeout = 5 * time.Second
	askedMost  = 10_000 // number of subjects that are remembered
)

// streams knows the streams of the NATS at the other end of a connection.
type streams struct {
	conn *nats.Conn
	js   jetstream.JetStream
	none map[string]time.Time // subjects without a stream, and when the server said so
	some map[string]bool      // subjects with a stream
	bars bool                 // the server does not permit the question
}

func newStreams(conn *nats.Conn) (*streams, error) {
	js, err := jetstream.New(conn)
	if err != nil {
		return nil, fmt.Errorf("events: JetStream: %w", err)
	}
	return &streams{conn: conn, js: js, none: map[string]time.Time{}, some: map[string]bool{}}, nil
}

// store sends m and waits until a stream has stored it. It returns false when no stream listens to the subject of m.
func (s *streams) store(ctx context.Context, m *nats.Msg) (bool, error) {
	listens, err := s.listens(ctx, m.Subject)
	if err != nil || !listens {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_, err = s.js.PublishMsg(ctx, m)
	if errors.Is(err, jetstream.ErrNoStreamResponse) {
		delete(s.some, m.Subject) // the stream was deleted or cannot be reached; the next session asks again
	}
	if err != nil {
		return false, fmt.Errorf("no stream has stored an event on %s: %w", m.Subject, err)
	}
	return true, nil
}

// listens reports whether a stream listens to a subject.
func (s *streams) listens(ctx context.Context, subject string) (bool, error) {
	if s.some[subject] {
		return true, nil
	}
	if at, ok := s.none[subject]; s.bars || ok && time.Since(at) < askAgain {
		return false, nil
	}
	if len(s.none)+len(s.some) >= askedMost {
		clear(s.none)
		clear(s.some)
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_, err := s.js.StreamNameBySubject(ctx, subject)
	switch {
	case err == nil:
		s.some[subject] = true
		return true, nil
	case errors.Is(err, jetstream.ErrStreamNotFound), errors.Is(err, nats.ErrNoResponders),
		errors.Is(err, jetstream.ErrJetStreamNotEnabled), errors.Is(err, jetstream.ErrJetStreamNotEnabledForAccount):
		s.none[subject] = time.Now()
		return false, nil
	case errors.Is(s.conn.LastError(), nats.ErrPermissionViolation):
		s.bars = true
		return false, nil
	}
	return false, fmt.Errorf("look up the stream for %s: %w", subject, err)
}
