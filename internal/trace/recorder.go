package trace

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	maxKept  = 8192             // spans that wait; more are dropped
	maxSent  = 1024             // spans in one request
	sendTime = 10 * time.Second // for one request
)

// Recorder keeps the spans of a node until they are sent.
type Recorder struct {
	node, version string
	every         time.Duration
	log           *slog.Logger
	to            atomic.Pointer[Collector]
	spans         chan ended
	dropped       atomic.Int64
}

// Collector says where spans are sent, and how many requests of a hundred are traced that bring no decision of their client.
type Collector struct {
	URL     string // of the OTLP receiver, without /v1/traces; "" for none
	Percent float64
}

// NewRecorder returns a recorder that records nothing until Send names a collector.
func NewRecorder(node, version string, log *slog.Logger) *Recorder {
	return &Recorder{node: node, version: version, every: 2 * time.Second, log: log, spans: make(chan ended, maxKept)}
}

// Send sets the collector.
func (r *Recorder) Send(to Collector) { r.to.Store(&to) }

func (r *Recorder) collector() Collector {
	if to := r.to.Load(); to != nil {
		return *to
	}
	return Collector{}
}

// Request begins the span of a request that a client has sent. The client decides whether it is traced, or else chance.
func (r *Recorder) Request(ctx context.Context, h http.Header, name string) (context.Context, *Span) {
	to := r.collector()
	if to.URL == "" {
		return ctx, nil
	}
	trace, parent, recorded, ok := parse(h.Get(header))
	if !ok {
		if recorded = rand.Float64()*100 < to.Percent; recorded {
			fill(trace[:])
		}
	}
	if !recorded {
		return ctx, nil
	}
	s := &Span{rec: r, trace: trace, id: newID(), parent: parent, name: name, kind: Server, began: time.Now()}
	return with(ctx, s), s
}

// Continue is Request for a request of another node, which has decided already.
func (r *Recorder) Continue(ctx context.Context, h http.Header, name string) (context.Context, *Span) {
	if _, has := h[header]; !has {
		return ctx, nil
	}
	return r.Request(ctx, h, name)
}

// ended is a span as it is sent.
type ended struct {
	*Span
	at  time.Time
	err error
}

// keep is called with the span locked, once.
func (r *Recorder) keep(s *Span, at time.Time, err error) {
	select {
	case r.spans <- ended{s, at, err}:
	default:
		r.dropped.Add(1)
	}
}

// Dropped returns how many spans were not sent, because the collector did not answer or there were too many.
func (r *Recorder) Dropped() int64 { return r.dropped.Load() }

// Run sends spans until ctx ends.
func (r *Recorder) Run(ctx context.Context) error {
	client := &http.Client{Timeout: sendTime}
	tick := time.NewTicker(r.every)
	defer tick.Stop()
	failing := false
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		for full := true; full; {
			some := r.take()
			full = len(some) == maxSent
			if len(some) == 0 {
				break
			}
			err := r.send(ctx, client, some)
			if err != nil {
				r.dropped.Add(int64(len(some)))
			}
			if failing != (err != nil) && ctx.Err() == nil {
				if failing = err != nil; failing {
					r.log.Warn("the collector of traces does not take them", "err", err)
				} else {
					r.log.Info("the collector of traces takes them again")
				}
			}
		}
	}
}

func (r *Recorder) take() (out []ended) {
	for len(out) < maxSent {
		select {
		case s := <-r.spans:
			out = append(out, s)
		default:
			return out
		}
	}
	return out
}

func (r *Recorder) send(ctx context.Context, client *http.Client, spans []ended) error {
	to := r.collector().URL
	if to == "" {
		return nil // switched off meanwhile
	}
	body, err := json.Marshal(r.export(spans))
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to+"/v1/traces", bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<20)); err != nil {
		return err
	}
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("it returned %s", resp.Status)
	}
	return nil
}
