package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"hive/internal/bubble"
)

func TestWorkersStopInReverseOrder(t *testing.T) {
	slow := func(ctx context.Context) error { <-ctx.Done(); time.Sleep(time.Hour); return nil }
	for name, c := range map[string]struct {
		middle  func(context.Context) error
		timeout time.Duration
		err     string
		first   time.Duration // when the first worker is told to stop
	}{
		"no limit": {slow, 0, "<nil>", time.Hour + 61*time.Second},
		"limit":    {slow, 20 * time.Second, "middle did not stop within 20s", 81 * time.Second},
		"failure":  {func(context.Context) error { return errors.New("broken") }, 0, "middle: broken", time.Second},
		"return":   {func(context.Context) error { return nil }, 0, "middle: stopped unexpectedly", time.Second},
	} {
		bubble.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			start, first := time.Now(), time.Duration(0)
			var log strings.Builder
			err := runInOrder(ctx, slog.New(slog.NewTextHandler(&log, nil)), c.timeout, []worker{
				{"first", func(ctx context.Context) error { <-ctx.Done(); first = time.Since(start); return nil }},
				{"middle", c.middle},
				{"last", func(ctx context.Context) error { <-ctx.Done(); time.Sleep(time.Second); return nil }},
			})
			if fmt.Sprint(err) != c.err || first != c.first {
				t.Errorf("%s: got %v after %v, want %s after %v", name, err, first, c.err, c.first)
			}
			synctest.Wait()
			named := strings.Contains(log.String(), `"worker is slow to stop" worker=middle`)
			if named != (c.first > time.Minute) || strings.Contains(log.String(), "worker=last") {
				t.Errorf("%s: the log should name only a slow worker:\n%s", name, &log)
			}
			time.Sleep(time.Hour) // lets an abandoned worker finish
		})
	}
}
