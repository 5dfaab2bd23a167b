package diagnosis

import (
	"fmt"
	"slices"
)

// NewerVersion returns the higher of two version numbers.
func NewerVersion(a, b string) string {
	var x, y [3]int
	// What is no version number counts as 0.
	_, _ = fmt.Sscanf(a, "%d.%d.%d", &x[0], &x[1], &x[2])
	_, _ = fmt.Sscanf(b, "%d.%d.%d", &y[0], &y[1], &y[2])
	if slices.Compare(x[:], y[:]) < 0 {
		return b
	}
	return a
}
