//go:build faults

package main

import (
	"cmp"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// systemClock returns a clock that is ahead by the duration in the file $HIVE_CLOCK_SKEW, or else in the file
// clock-skew of a node's directory, if there is one. Linux has no namespace for the real-time clock, so a test cannot
// otherwise set it for one node.
func systemClock(dir string) func() time.Time {
	file := cmp.Or(os.Getenv("HIVE_CLOCK_SKEW"), filepath.Join(dir, "clock-skew"))
	var mu sync.Mutex // guards the variables below
	var read time.Time
	var skew time.Duration
	return func() time.Time {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(read) > 100*time.Millisecond {
			read = time.Now()
			if raw, err := os.ReadFile(file); err == nil {
				if parsed, err := time.ParseDuration(string(raw)); err == nil { // it is empty while it is written
					skew = parsed
				}
			}
		}
		if skew == 0 {
			return time.Now()
		}
		return time.Now().Round(0).Add(skew) // Add would move the monotonic reading too
	}
}
