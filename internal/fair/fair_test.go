package fair

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hive/internal/bubble"
)

func TestTenantsGetEqualSharesWhateverTheirConcurrency(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := NewSemaphore(160)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var wg sync.WaitGroup
		load := func(tenant string, clients int, n int64) *atomic.Int64 {
			ctx, used := WithTenant(ctx, tenant), new(atomic.Int64)
			for range clients {
				wg.Go(func() {
					for release, err := s.Acquire(ctx, n); err == nil; release, err = s.Acquire(ctx, n) {
						time.Sleep(10 * time.Millisecond)
						used.Add(n)
						release()
					}
				})
			}
			synctest.Wait()
			return used
		}
		flood, large, modest := load("flood", 1000, 1), load("large", 20, 5), load("modest", 2, 1)
		wg.Wait()
		if flood.Load() < 6500 || large.Load() < 6500 || modest.Load() < 196 {
			t.Errorf("of 16000 units: flood %d, large %d, modest %d", flood.Load(), large.Load(), modest.Load())
		}
		if s.free != 160 || len(s.held)+len(s.queues) != 0 {
			t.Errorf("afterwards: %d free, held %v, queues %v", s.free, s.held, s.queues)
		}
	})
}

func TestAStalledTenantLeavesHeadroom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := NewSemaphore(16)
		take := func(tenant string) (n int) {
			ctx, cancel := context.WithTimeout(WithTenant(t.Context(), tenant), time.Second)
			defer cancel()
			for ; ; n++ {
				if _, err := s.Acquire(ctx, 1); errors.Is(err, context.DeadlineExceeded) {
					return n
				}
			}
		}
		if a, b, c := take("a"), take("b"), take("c"); a != 14 || b != 1 || c != 1 {
			t.Errorf("the tenants got %d, %d and %d", a, b, c)
		}
	})
}
