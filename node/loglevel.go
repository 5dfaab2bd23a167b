package node

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"hive/node/admin"
)

// maxLogLevelFor is the longest time that a log level can be set for.
const maxLogLevelFor = 30 * 24 * time.Hour

// logLevel changes the level of the daemon's log for a while.
type logLevel struct {
	mu    sync.Mutex // guards the fields below
	usual *slog.Level
	until time.Time
	timer *time.Timer
}

// logLevelOf tells the level, and changes it before if ch has one.
func (n *Node) logLevelOf(ch admin.LogLevelChange) admin.LogLevel {
	out := admin.LogLevel{Node: n.cfg.Node}
	if err := n.setLogLevel(ch); err != nil {
		out.Error = err.Error()
		return out
	}
	n.level.mu.Lock()
	defer n.level.mu.Unlock()
	now := n.opts.Level.Level()
	out.Level, out.Usual, out.Until = levelName(now), levelName(now), n.level.until
	if n.level.usual != nil {
		out.Usual = levelName(*n.level.usual)
	}
	return out
}

func levelName(l slog.Level) string { return strings.ToLower(l.String()) }

func (n *Node) setLogLevel(ch admin.LogLevelChange) error {
	if n.opts.Level == nil {
		return errors.New("the level of this log cannot be changed")
	}
	if ch.Level == "" {
		return nil
	}
	var level slog.Level
	if err := level.UnmarshalText([]byte(ch.Level)); err != nil {
		return fmt.Errorf("log level %q: give debug, info, warn or error", ch.Level)
	}
	if ch.For < 0 || ch.For > maxLogLevelFor {
		return fmt.Errorf("a log level for %v: give a time of up to %v", ch.For, maxLogLevelFor)
	}
	l := &n.level
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.usual == nil {
		usual := n.opts.Level.Level()
		l.usual = &usual
	}
	if l.timer != nil {
		l.timer.Stop()
		l.timer, l.until = nil, time.Time{}
	}
	n.opts.Level.Set(level)
	n.log.Info("the log has another level", "level", levelName(level), "for", ch.For)
	if ch.For > 0 {
		until := time.Now().Add(ch.For)
		l.until, l.timer = until, time.AfterFunc(ch.For, func() { n.resetLogLevel(until) })
	}
	return nil
}

// resetLogLevel brings the usual level back, unless the level has been changed again since.
func (n *Node) resetLogLevel(until time.Time) {
	l := &n.level
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.until.Equal(until) {
		return
	}
	l.timer, l.until = nil, time.Time{}
	n.opts.Level.Set(*l.usual)
	n.log.Info("the log has its usual level again", "level", levelName(*l.usual))
}
