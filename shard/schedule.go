package shard

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"sync"
	"time"

	"hive/internal/vfs"
)

// timetable is the state of the periodic work. It is kept in a file, or a node that restarts often would never do any.
type timetable struct {
	Scrubbed  time.Time `json:"scrubbed"`          // when the last scrub completed
	Collected time.Time `json:"orphans_collected"` // likewise
	// Verified has the first segment of each disk that the current scrub has not read, or in which it has found damage.
	Verified map[string]uint32 `json:"verified,omitempty"`
}

type schedule struct {
	mu    sync.Mutex // guards table
	table timetable
}

func (c *schedule) get() timetable {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.table
	t.Verified = maps.Clone(t.Verified)
	return t
}

func (c *schedule) update(change func(*timetable)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.table)
}

// loadSchedule reads the timetable. Without one, a node that has shards scrubs soon.
func (s *Store) loadSchedule() {
	now := s.cfg.Now()
	t := timetable{Scrubbed: now, Collected: now}
	if s.cfg.Schedule != "" {
		if s.Used() > 0 {
			t = timetable{Scrubbed: now.Add(firstScrubAfter - s.cfg.ScrubEvery), Collected: now}
		}
		text, err := vfs.ReadFile(s.cfg.FS, s.cfg.Schedule)
		if err == nil {
			err = json.Unmarshal(text, &t)
		}
		if err != nil {
			s.log.Debug("starting a new scrub schedule", "cause", err)
		}
		s.complain("saving the scrub schedule", s.saveSchedule(t))
	}
	s.schedule.update(func(to *timetable) { *to = t })
}

// firstScrubAfter keeps the first scrub of an upgraded node out of the rolling upgrade.
const firstScrubAfter = 24 * time.Hour

func (s *Store) saveSchedule(t timetable) error {
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return replaceFile(s.cfg.FS, s.cfg.Schedule, text)
}

// keepSchedule saves changes of the timetable each minute, and at the end.
func (s *Store) keepSchedule(ctx context.Context) {
	saved := s.schedule.get()
	for running := s.cfg.Schedule != ""; running; {
		running = pause(ctx, time.Minute)
		if t := s.schedule.get(); !reflect.DeepEqual(t, saved) {
			err := s.saveSchedule(t)
			if s.complain("saving the scrub schedule", err); err == nil {
				saved = t
			}
		}
	}
}

// isDue takes a time in the future as long ago, because it comes from a wrong clock.
func isDue(last time.Time, every time.Duration, now time.Time) bool {
	return now.Sub(last).Abs() >= every
}

// retryScheduled is the wait after periodic work has failed.
const retryScheduled = time.Hour

// onSchedule scrubs and collects orphans.
func (s *Store) onSchedule(ctx context.Context) {
	var tried timetable
	for pause(ctx, time.Minute) {
		now, last := s.cfg.Now(), s.schedule.get()
		if s.returned.Swap(false) || isDue(last.Collected, orphansEvery, now) && isDue(tried.Collected, retryScheduled, now) {
			_, err := s.CollectOrphans(ctx)
			if s.complain("orphan collection", err); err == nil {
				s.schedule.update(func(t *timetable) { t.Collected = now })
			}
			_, err = s.Leave(ctx)
			s.complain("shard slot handoff", err)
			tried.Collected = now
		}
		if isDue(last.Scrubbed, s.cfg.ScrubEvery, now) && isDue(tried.Scrubbed, min(retryScheduled, s.cfg.ScrubEvery), now) {
			_, err := s.scrub(ctx, last.Verified)
			s.complain("scrub", err)
			tried.Scrubbed = s.cfg.Now()
		}
	}
}

// Overdue is periodic work that has not completed for two intervals of the scrubs.
type Overdue struct {
	What  string
	Since time.Time
}

func (s *Store) overdue() (out []Overdue) {
	t := s.schedule.get()
	for _, work := range []Overdue{{"scrub", t.Scrubbed}, {"orphan collection", t.Collected}} {
		if s.cfg.Now().Sub(work.Since) > 2*max(s.cfg.ScrubEvery, orphansEvery) && s.Used() > 0 {
			out = append(out, work)
		}
	}
	return out
}
