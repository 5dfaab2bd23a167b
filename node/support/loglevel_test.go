package support

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"hive/internal/bubble"
	"hive/node/admin"
)

func TestALogLevelExpires(t *testing.T) { bubble.Test(t, testLogLevelExpires) }

func testLogLevelExpires(t *testing.T) {
	level := &slog.LevelVar{}
	n := &LogLevel{Level: level, Log: slog.New(slog.DiscardHandler)}
	if l := n.Change(admin.LogLevelChange{Level: "debug", For: time.Hour}); l.Level != "debug" || l.Usual != "info" || l.Until.IsZero() || level.Level() != slog.LevelDebug {
		t.Errorf("%+v", l)
	}
	// The second change replaces the first, and what is usual stays.
	if l := n.Change(admin.LogLevelChange{Level: "warn", For: time.Millisecond}); l.Usual != "info" {
		t.Errorf("%+v", l)
	}
	time.Sleep(time.Millisecond)
	synctest.Wait()
	if level.Level() != slog.LevelInfo {
		t.Fatalf("the level is still %v", level.Level())
	}
	for _, bad := range []admin.LogLevelChange{{Level: "loud"}, {Level: "debug", For: -1}, {Level: "debug", For: 1000 * time.Hour}} {
		if l := n.Change(bad); l.Error == "" || level.Level() != slog.LevelInfo {
			t.Errorf("%+v: %+v", bad, l)
		}
	}
}
