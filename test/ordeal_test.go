//go:build system

package test

import (
	"path/filepath"
	"testing"
)

// TestAnOrdealLosesNothingAcknowledged runs test/ordeal once with a seed that never changes and once with a new one. For longer
// runs, see the command.
func TestAnOrdealLosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	ordeal := filepath.Join(shortDir(t), "ordeal")
	_, err := command(t, nil, "go", "build", "-buildvcs=false", "-o", ordeal, "hive/test/ordeal")
	must(t, err)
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
	ordeal := filepath.Join(shortDir(t), "ordeal")
	_, err := command(t, nil, "go", "build", "-buildvcs=false", "-o", ordeal, "hive/test/ordeal")
	must(t, err)
	out, err := command(t, nil, ordeal, "-combine", "-bin", program(t), "-dir", shortDir(t), "-time", "20s", "-seed", "1")
	must(t, err)
	t.Log(out)
}
