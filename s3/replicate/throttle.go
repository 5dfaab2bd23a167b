package replicate

import (
	"context"
	"sync"
	"time"
)

// pacer keeps the bytes that a node sends for all its copies below a rate.
type pacer struct {
	mu   sync.Mutex // guards free
	free time.Time  // when the bytes that were taken so far are through
}

// take waits until n more bytes may be sent. rate is in bytes a second; 0 stands for any.
func (p *pacer) take(ctx context.Context, n int, rate int64) error {
	if rate <= 0 {
		return nil
	}
	now := time.Now()
	p.mu.Lock()
	if p.free.Before(now) {
		p.free = now
	}
	wait := p.free.Sub(now)
	p.free = p.free.Add(time.Duration(float64(n) / float64(rate) * float64(time.Second)))
	p.mu.Unlock()
	if wait <= 0 {
		return nil
	}
	select {
	case <-time.After(wait):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
