//go:build system && nightly

package test

import (
	"os"
	"strconv"
	"testing"
)

// TestOrdealPairs runs each of the 45 pairs of events, which test/run makes a job each.
// Upgrades begin with the last release, or with the binary in $FROM.
//
//hive:test ordeal 2m
func TestOrdealPairs(t *testing.T) {
	from := os.Getenv("FROM")
	if from == "" {
		from = release(t, "last")
	}
	for seed := 1; seed <= 45; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			out, err := command(t, nil, built(t, ordealDriver), "-combine", "-bin", built(t, faultyHive), "-from", from,
				"-dir", shortDir(t), "-seed", strconv.Itoa(seed))
			must(t, err)
			t.Log(out)
		})
	}
}
