//go:build !faults

package main

import "time"

// systemClock returns the clock of the node in a directory. Fault tests replace it: see systemclock_faults.go.
func systemClock(string) func() time.Time { return time.Now }
