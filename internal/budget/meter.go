// Package budget bounds what tenants' patterns cost: the time that they are evaluated for, the cores that evaluate them,
// and the memory of their compiled forms. The tenant is that of fair.WithTenant.
package budget

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"hive/internal/fair"
)

// ErrExceeded means that an evaluation has used up its time.
var ErrExceeded = errors.New("the pattern takes too long on this input")

// Pool lets each tenant evaluate on a quarter of the cores. The zero value is ready for use.
type Pool struct {
	mu    sync.Mutex // guards seats
	seats map[string]chan struct{}
}

func (p *Pool) seatsOf(tenant string) chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seats == nil {
		p.seats = map[string]chan struct{}{}
	}
	if p.seats[tenant] == nil {
		p.seats[tenant] = make(chan struct{}, max(runtime.GOMAXPROCS(0)/4, 1))
	}
	return p.seats[tenant]
}

// Run calls work, which must stop soon after its Meter refuses. It returns the reason for that, which is ctx's error or
// ErrExceeded, or else work's error. The time that it waits for a core does not count toward the limit.
func (p *Pool) Run(ctx context.Context, limit time.Duration, work func(*Meter) error) error {
	var seat chan struct{}
	var began time.Time
	defer func() {
		if seat != nil {
			<-seat
		}
	}()
	m := &Meter{check: func() error {
		if seat == nil {
			seats := p.seatsOf(fair.Tenant(ctx))
			select {
			case seats <- struct{}{}:
				seat, began = seats, time.Now()
			case <-ctx.Done():
			}
		} else if time.Since(began) >= limit {
			return ErrExceeded
		}
		return ctx.Err()
	}}
	if err := work(m); m.err == nil {
		return err
	}
	return m.err
}

// stepsPerCheck is about a millisecond of work. Evaluations that need less never wait.
const stepsPerCheck = 1 << 16

// Meter admits the steps of one evaluation. A step examines one byte or one value. A nil Meter admits everything.
type Meter struct {
	check func() error
	steps int // since the last check
	err   error
}

// Spend reports whether the next steps may be taken. After a refusal, the evaluation's result means nothing.
func (m *Meter) Spend(steps int) bool {
	if m == nil {
		return true
	}
	if m.steps += steps; m.steps >= stepsPerCheck && m.err == nil {
		m.steps, m.err = 0, m.check()
	}
	return m.err == nil
}

// Err returns the reason for which the Meter refuses, or nil.
func (m *Meter) Err() error {
	if m == nil {
		return nil
	}
	return m.err
}
