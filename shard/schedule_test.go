package shard

import (
	"context"
	"fmt"
	"testing"
	"time"

	"hive/internal/bubble"
)

func TestAScrubIsDueAndResumesAcrossRestarts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, 1, func(r *rig) {
			r.tune = func(c *Config) {
				c.Schedule, c.SegmentSize, c.RepairRate = "/scrub.json", 100<<10, func() int64 { return 10 << 10 }
			}
		})
		id := r.ids[0]
		for i := range 20 { // takes 200 s to scrub
			r.put(id, fmt.Sprint(i), make([]byte, 100<<10))
		}
		restart := func(after time.Duration) *Store {
			r.close(id)
			r.clock.advance(after)
			return r.open(id)
		}
		scrubs := func(s *Store) bool { // within 140 s, after the first minute
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Second)
			defer cancel()
			if err := s.Run(ctx); err != nil {
				t.Fatal(err)
			}
			return s.schedule.get().Scrubbed.Equal(r.clock.Now())
		}
		const day = 24 * time.Hour
		for i, want := range []bool{false, false, true, false} {
			if s := restart(5 * day); (len(s.Health().Overdue) > 0) != want || scrubs(s) != want || len(s.Health().Overdue) > 0 {
				t.Errorf("day %d: %+v", 5*(i+1), s.schedule.get())
			}
		}
		if scrubs(restart(-100 * day)); !scrubs(restart(0)) {
			t.Error("a time in the future suspends scrubs")
		}
	})
}
