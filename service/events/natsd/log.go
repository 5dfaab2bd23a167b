package natsd

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
)

// logger passes the server's messages to slog. It keeps a fatal error, for which the server would otherwise end the
// process.
type logger struct {
	log *slog.Logger

	mu    sync.Mutex // guards fatal
	fatal error
}

func (l *logger) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fatal
}

// Noticef logs notices about the server's life cycle.
func (l *logger) Noticef(format string, v ...any) { l.log.Debug(text(format, v)) }

// Warnf logs warnings.
func (l *logger) Warnf(format string, v ...any) {
	msg := text(format, v)
	if strings.Contains(msg, "will not be verified") {
		return // RouteTLS verifies certificates in its own way, which the server cannot see
	}
	l.log.Warn(msg)
}

// Errorf logs errors about routes as warnings. Clients can cause all other errors as often as they like, for example by
// wrong passwords or interrupted handshakes. Servers also report subscriptions of other servers in accounts that they
// have not created yet.
func (l *logger) Errorf(format string, v ...any) {
	msg := text(format, v)
	if strings.Contains(msg, "oute") && !strings.Contains(msg, "for remote subject") {
		l.log.Info(msg)
		return
	}
	l.log.Debug(msg)
}

// Fatalf keeps the error that prevents the server from starting.
func (l *logger) Fatalf(format string, v ...any) {
	msg := text(format, v)
	l.mu.Lock()
	l.fatal = errors.Join(l.fatal, errors.New(msg))
	l.mu.Unlock()
}

// Debugf is never called, because debugging is off.
func (l *logger) Debugf(string, ...any) {}

// Tracef is never called, because tracing is off.
func (l *logger) Tracef(string, ...any) {}

func text(format string, v []any) string { return "NATS: " + fmt.Sprintf(format, v...) }
