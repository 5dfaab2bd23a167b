package metrics

import (
	"slices"
	"testing"
	"time"
)

func TestTrafficKeepsTheLastHour(t *testing.T) {
	t.Parallel()
	r, start := NewRegistry(), time.Unix(1_500_000_000, 0)
	if got := r.Traffic.History(start); got != nil {
		t.Fatalf("history without requests: %v", got)
	}
	for range 30 {
		r.ObserveRequest(&Request{Began: start, In: 10, Out: 100})
	}
	want := []TrafficPoint{{Time: start.Unix(), Requests: 2, Received: 20, Sent: 200}, {Time: start.Unix() + 15}}
	if got := r.Traffic.History(start.Add(40 * time.Second)); !slices.Equal(got, want) {
		t.Errorf("history is %v, want %v", got, want)
	}
	later := r.Traffic.History(start.Add(90 * time.Minute))
	if len(later) != trafficSteps-1 || slices.ContainsFunc(later, func(p TrafficPoint) bool { return p.Requests > 0 }) {
		t.Errorf("history after an idle hour: %v", later)
	}
	if got := r.Traffic.History(start.Add(-time.Hour)); got != nil {
		t.Errorf("history after the clock was set back: %v", got)
	}
}
