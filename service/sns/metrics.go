package sns

import (
	"context"
	"errors"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service/cloudwatch/points"
)

type counter struct {
	account       fsm.AccountID
	topic, metric string
}

// counters are what this node has counted since it last stored its metrics.
type counters struct {
	first chan struct{} // signals that there is a count again

	mu  sync.Mutex // guards the field below
	all map[counter]int
}

func newCounters() *counters { return &counters{first: make(chan struct{}, 1), all: map[counter]int{}} }

func (c *counters) add(x *fsm.Topic, metric string, n int) {
	if n == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all[counter{x.Account, x.Name, metric}] += n
	select {
	case c.first <- struct{}{}:
	default:
	}
}

func (c *counters) take() map[counter]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.all
	c.all = map[counter]int{}
	return all
}

// metricsAfter is how long counts are collected. CloudWatch adds up those of a minute, and those of all nodes.
const metricsAfter = 20 * time.Second

func (s *Service) metricsLoop() reconcile.Loop {
	return reconcile.Loop{
		Name: "sns-metrics", Log: s.cfg.Log, Reconcile: s.storeMetrics, Debounce: metricsAfter,
		Wake: func() <-chan struct{} { return s.counts.first },
	}
}

func (s *Service) storeMetrics(ctx context.Context) error {
	var out []points.Point
	for c, n := range s.counts.take() {
		out = append(out, points.Point{
			Series: points.Series{
				Account: string(c.account), Namespace: "AWS/SNS", Name: c.metric,
				Dimensions: []points.Dimension{{Name: "TopicName", Value: c.topic}},
			},
			Unit: "Count", Time: s.cfg.Clock().Unix(), Set: points.Sampled([]points.Value{{Value: 1, Count: float64(n)}}),
		})
	}
	if len(out) == 0 {
		return nil
	}
	if err := s.cfg.PutMetrics(ctx, out); !errors.Is(err, points.ErrOneCopy) {
		return err
	}
	return nil
}
