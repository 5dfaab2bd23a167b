package node

import (
	"context"
	"testing"
	"time"
)

func TestRequestsFailWhenALeaderIsMissingForLongerThanAnElectionTakes(t *testing.T) {
	w, start := newLeaderWatch(), time.Unix(1_700_000_000, 0)
	waiting, end := w.within(context.Background())
	defer end()
	for _, step := range []struct {
		led   bool
		after time.Duration // of start
		left  time.Duration // time that a new leader still has
		gone  bool
	}{
		{true, 0, 0, false},
		{false, 1 * time.Second, 5 * time.Second, false},
		{false, 4 * time.Second, 2 * time.Second, false}, // another candidate does not reset the time
		{true, 5 * time.Second, 0, false},
		{false, 6 * time.Second, 5 * time.Second, false},
		{false, 11 * time.Second, 0, true},
		{false, 12 * time.Second, 0, true},
	} {
		now := start.Add(step.after)
		if left := w.note(step.led, now); left != step.left {
			t.Errorf("after %v: %v are left, want %v", step.after, left, step.left)
		}
		if err := w.check(now); (err != nil) != step.gone {
			t.Errorf("after %v: %v", step.after, err)
		}
	}
	<-waiting.Done() // a request that began to wait while there was a leader
	late, endLate := w.within(context.Background())
	defer endLate()
	<-late.Done()
	w.note(true, start.Add(13*time.Second))
	again, endAgain := w.within(context.Background())
	defer endAgain()
	if err := w.check(start.Add(13 * time.Second)); err != nil || again.Err() != nil {
		t.Errorf("with a leader again: %v, %v", err, again.Err())
	}
}
