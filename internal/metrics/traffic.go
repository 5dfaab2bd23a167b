package metrics

import (
	"sync"
	"time"
)

const (
	trafficStep  = 15  // seconds that one point covers
	trafficSteps = 240 // points that are kept: one hour
)

// TrafficPoint holds a node's API traffic per second, averaged over a short interval.
type TrafficPoint struct {
	Time     int64   `json:"time"` // the start of the interval, in Unix seconds
	Requests float64 `json:"requests"`
	Received float64 `json:"received_bytes"`
	Sent     float64 `json:"sent_bytes"`
}

// Traffic keeps the API traffic of the last hour in memory, so that the console's charts have a history without
// Prometheus. A request counts when it ends.
type Traffic struct {
	mu    sync.Mutex // guards the fields below
	first int64      // the earliest step with a request; 0 if there was none
	slots [trafficSteps]trafficSlot
}

type trafficSlot struct{ step, requests, received, sent int64 }

func (t *Traffic) note(r *Request) {
	step := max(r.Began.Add(r.Took).Unix()/trafficStep, 1)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.first == 0 || step < t.first {
		t.first = step
	}
	slot := &t.slots[step%trafficSteps]
	if slot.step != step {
		*slot = trafficSlot{step: step}
	}
	slot.requests++
	slot.received += max(r.In, 0)
	slot.sent += max(r.Out, 0)
}

// History returns a point for each completed interval since the first request, oldest first.
func (t *Traffic) History(now time.Time) []TrafficPoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.first == 0 {
		return nil
	}
	var points []TrafficPoint
	current := now.Unix() / trafficStep
	for step := max(t.first, current-trafficSteps+1); step < current; step++ {
		p := TrafficPoint{Time: step * trafficStep}
		if slot := t.slots[step%trafficSteps]; slot.step == step {
			p.Requests = float64(slot.requests) / trafficStep
			p.Received, p.Sent = float64(slot.received)/trafficStep, float64(slot.sent)/trafficStep
		}
		points = append(points, p)
	}
	return points
}
