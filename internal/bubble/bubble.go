// Package bubble runs tests on a simulated clock.
package bubble

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Test is synctest.Test, made safe for the race detector. The timers of a bubble share one context of the detector, which
// crashes if two threads receive from expired timers at once (https://go.dev/issue/78156). With the detector, the process
// therefore uses one processor while a bubble exists. Races are still found: that needs no simultaneous accesses.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if raceDetector {
		enter()
		defer leave()
	}
	synctest.Test(t, test)
}

var (
	mu         sync.Mutex
	bubbles    int
	processors int // before the first bubble
)

func enter() {
	mu.Lock()
	defer mu.Unlock()
	if bubbles++; bubbles == 1 {
		processors = runtime.GOMAXPROCS(1)
	}
}

func leave() {
	mu.Lock()
	defer mu.Unlock()
	if bubbles--; bubbles == 0 {
		runtime.GOMAXPROCS(processors)
	}
}
