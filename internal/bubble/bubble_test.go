package bubble

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// With synctest.Test, this crashes the race detector.
func TestGoroutinesReceiveFromExpiredTimersAtOnce(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	Test(t, func(*testing.T) {
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				for range 20000 {
					<-time.After(0)
				}
			})
		}
		wg.Wait()
	})
	if after := runtime.GOMAXPROCS(0); after != before {
		t.Errorf("%d processors after the bubble, want %d", after, before)
	}
}
