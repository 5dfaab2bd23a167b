// Package tick schedules periodic work at multiples of its interval.
package tick

import "time"

// After is like time.After, but fires when the wall clock reaches the next multiple of interval. A loop can therefore
// call it in every select: other events do not postpone the periodic case, and the interval may change between calls.
func After(interval time.Duration) <-chan time.Time {
	now := time.Now()
	return time.After(now.Truncate(interval).Add(interval).Sub(now))
}
