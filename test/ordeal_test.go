//go:build system

package test

import (
	"testing"
)

// TestAnOrdealLosesNothingAcknowledged runs test/ordeal once with a seed that never changes and once with a new one. For longer
// runs, see the command.
func TestAnOrdealLosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	ordeal := built(t, ordealDriver)
	for name, seed := range map[string]string{"AFixedSeed": "1", "ANewSeed": "0"} {
		t.Run(name, func(t *testing.T) {
			out, err := command(t, nil, ordeal, "-bin", program(t), "-dir", shortDir(t), "-time", "15s", "-seed", seed)
			must(t, err)
			t.Log(out)
		})
	}
}

// TestACombinedOrdeal runs one pair of events: a rotation of all keys during a partition. `make ordeal` runs all pairs.
func TestACombinedOrdeal(t *testing.T) {
	t.Parallel()
	ordeal := built(t, ordealDriver)
	out, err := command(t, nil, ordeal, "-combine", "-bin", program(t), "-dir", shortDir(t), "-time", "20s", "-seed", "1")
	must(t, err)
	t.Log(out)
}
