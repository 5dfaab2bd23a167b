package raftnode

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"hive/fsm"
)

func TestTheFilesOfAGroupShrinkWithItsState(t *testing.T) {
	tune := func(c *Config) {
		c.Snapshots = Snapshots{Threshold: 1 << 20, Trailing: 1 << 20, LogBytes: 1 << 20, Interval: time.Second}
	}
	simulate(t, tune, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, time.Hour)
		m, away := r.leader(ctx), r.follower(ctx)
		r.stop(away)
		propose := func(cmd fsm.Command) {
			if err := m.Propose(ctx, cmd); err != nil {
				t.Fatal(err)
			}
		}
		propose(set("b", 1))
		var keys []string
		for i := range 200 {
			keys = append(keys, fmt.Sprint(i))
			put := &fsm.PutObject{Bucket: "b", Born: 1, Key: keys[i]}
			put.Object.Tags = map[string]string{"k": strings.Repeat("v", 100<<10)}
			propose(put)
		}
		full := bytesIn(t, m.dir)
		propose(&fsm.DeleteObjects{Bucket: "b", Born: 1, Keys: keys})
		time.Sleep(70 * time.Second) // recent entries stay for a minute
		if now := bytesIn(t, m.dir); full < 30<<20 || now > full/4 {
			t.Errorf("%d bytes when full, and %d when empty", full, now)
		}
		propose(set("after", 7))
		m = r.start(m.id, r.kill(m), "another boot")
		for _, m := range []*member{m, r.start(away.id, away.dir, "boot")} {
			eventually(ctx, t, "the last write", func() bool { value, err := lookup(m, "after"); return err == nil && value == 7 })
		}
	})
}

func bytesIn(t *testing.T, dir string) (sum int64) {
	synctest.Wait()
	err := filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
		if err == nil {
			sum += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sum
}
