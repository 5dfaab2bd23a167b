//go:build system && nightly

package test

import (
	"regexp"
	"slices"
	"testing"
)

// TestTheWholeDataPlaneWithOpenVSwitch leaves out only the tests that have no guests or choose a driver themselves.
//
//hive:test network 10m
func TestTheWholeDataPlaneWithOpenVSwitch(t *testing.T) {
	t.Parallel()
	leftOut := regexp.MustCompile("OpenVSwitch|TheSwitch|ThisHost|AProcess|Difference|WrongTag")
	withOpenVSwitch(t, func(all []string) []string {
		names := slices.DeleteFunc(all, leftOut.MatchString)
		if len(names) < 40 {
			t.Fatalf("only %d tests: %v", len(names), names)
		}
		return names
	})
}
