//go:build system

package compat

import (
	"testing"
	"time"
)

// TestScenariosByBoto3 runs the scenarios that need neither a special clock nor special requests.
func TestScenariosByBoto3(t *testing.T) {
	key := provider(t)
	boto, err := NewBoto()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := boto.Close(); err != nil {
			t.Error(err)
		}
	})
	for _, s := range scenarios(t) {
		if s.NeedsClock() || s.NeedsForms() || s.Large() || !s.Knows(boto.Knows) {
			continue // Wire runs them in TestScenarios
		}
		t.Run(s.File+"/"+s.Title, func(t *testing.T) {
			if err := Run(t.Context(), newInProcess(t, key, time.Now()).World, boto, &s); err != nil {
				t.Error(err)
			}
		})
	}
}
