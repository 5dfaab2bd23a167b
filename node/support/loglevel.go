package support

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"hive/fsm"
	"hive/node/admin"
)

// maxLogLevelFor is the longest time that a log level can be set for.
const maxLogLevelFor = 30 * 24 * time.Hour

// LogLevel changes the level of the daemon's log for a while.
type LogLevel struct {
	Node  fsm.NodeID
	Level *slog.LevelVar // nil if the level cannot be changed
	Log   *slog.Logger

	mu    sync.Mutex // guards the fields below
	usual *slog.Level
	until time.Time
	timer *time.Timer
}

// Change sets the level if ch has one, and returns the current level.
func (l *LogLevel) Change(ch admin.LogLevelChange) admin.LogLevel {
	out := admin.LogLevel{Node: l.Node}
	if err := l.set(ch); err != nil {
		out.Error = err.Error()
		return out
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.Level.Level()
	out.Level, out.Usual, out.Until = levelName(now), levelName(now), l.until
	if l.usual != nil {
		out.Usual = levelName(*l.usual)
	}
	return out
}

func levelName(l slog.Level) string { return strings.ToLower(l.String()) }

func (l *LogLevel) set(ch admin.LogLevelChange) error {
	if l.Level == nil {
		return errors.New("the level of this log cannot be changed")
	}
	if ch.Level == "" {
		return nil
	}
	var level slog.Level
	if err := level.UnmarshalText([]byte(ch.Level)); err != nil {
		return fmt.Errorf("invalid log level %q: expected debug, info, warn or error", ch.Level)
	}
	if ch.For < 0 || ch.For > maxLogLevelFor {
		return fmt.Errorf("invalid log level duration %v: the maximum is %v", ch.For, maxLogLevelFor)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.usual == nil {
		usual := l.Level.Level()
		l.usual = &usual
	}
	if l.timer != nil {
		l.timer.Stop()
		l.timer, l.until = nil, time.Time{}
	}
	l.Level.Set(level)
	l.Log.Info("log level changed", "level", levelName(level), "for", ch.For)
	if ch.For > 0 {
		until := time.Now().Add(ch.For)
		l.until, l.timer = until, time.AfterFunc(ch.For, func() { l.reset(until) })
	}
	return nil
}

// reset brings the usual level back, unless the level has been changed again since.
func (l *LogLevel) reset(until time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.until.Equal(until) {
		return
	}
	l.timer, l.until = nil, time.Time{}
	l.Level.Set(*l.usual)
	l.Log.Info("log level restored", "level", levelName(*l.usual))
}
