package metrics

import (
	"cmp"
	"time"
)

// Request is an answered request to an AWS port. It has nothing of what the request was about.
type Request struct {
	ID      string        `json:"request_id"`
	Service string        `json:"service"`             // signing name
	Op      string        `json:"operation,omitempty"` // "" if the request named no operation that Hive has
	Status  int           `json:"status"`              // 0: the connection was cut before the answer
	Began   time.Time     `json:"began"`
	Took    time.Duration `json:"took_ns"`
	Patient time.Duration `json:"patient_ns"` // how much of Took its bytes may take
	In      int64         `json:"received_bytes"`
	Out     int64         `json:"sent_bytes"`
	Steps   Steps         `json:"steps"`
}

// Steps says where the time of a request went. A step that was not reached has none.
type Steps struct {
	Verify    time.Duration `json:"verify_ns,omitempty"`    // signature, and the body if it is not streamed
	Authorize time.Duration `json:"authorize_ns,omitempty"` // permissions
	Handle    time.Duration `json:"handle_ns,omitempty"`    // the operation itself
	Raft      time.Duration `json:"raft_ns,omitempty"`      // part of the others: changes, strong reads and leases
	Send      time.Duration `json:"send_ns,omitempty"`      // the answer
}

// classes are the values of the label status.
var classes = [...]string{"cut", "1xx", "2xx", "3xx", "4xx", "5xx"}

// ObserveRequest counts a request.
func (r *Registry) ObserveRequest(req *Request) {
	op, class := cmp.Or(req.Op, "none"), req.Status/100
	if class >= len(classes) {
		class = 0
	}
	r.requests.WithLabelValues(req.Service, op, classes[class]).Inc()
	r.requestSeconds.WithLabelValues(req.Service, op).Observe(req.Took.Seconds())
	r.received.WithLabelValues(req.Service, op).Add(float64(max(req.In, 0)))
	r.sent.WithLabelValues(req.Service, op).Add(float64(max(req.Out, 0)))
	r.Slow.note(req)
	r.Traffic.note(req)
}
