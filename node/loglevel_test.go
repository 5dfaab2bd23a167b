package node

import (
	"log/slog"
	"testing"
	"time"

	"hive/node/admin"
)

func TestALogLevelGoesBackByItself(t *testing.T) {
	level := &slog.LevelVar{}
	n := &Node{opts: Options{Level: level}, log: slog.New(slog.DiscardHandler)}
	if l := n.logLevelOf(admin.LogLevelChange{Level: "debug", For: time.Hour}); l.Level != "debug" || l.Usual != "info" || l.Until.IsZero() || level.Level() != slog.LevelDebug {
		t.Errorf("%+v", l)
	}
	// The second change replaces the first, and what is usual stays.
	if l := n.logLevelOf(admin.LogLevelChange{Level: "warn", For: time.Millisecond}); l.Usual != "info" {
		t.Errorf("%+v", l)
	}
	for deadline := time.Now().Add(time.Minute); level.Level() != slog.LevelInfo; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the level is still %v", level.Level())
		}
	}
	for _, bad := range []admin.LogLevelChange{{Level: "loud"}, {Level: "debug", For: -1}, {Level: "debug", For: 1000 * time.Hour}} {
		if l := n.logLevelOf(bad); l.Error == "" || level.Level() != slog.LevelInfo {
			t.Errorf("%+v: %+v", bad, l)
		}
	}
}
