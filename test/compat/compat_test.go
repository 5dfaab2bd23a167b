package compat

import (
	"crypto/rand"
	"crypto/rsa"
	"net/http"
	"testing"
	"time"
)

func scenarios(t *testing.T) []Scenario {
	t.Helper()
	all, err := All()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func provider(t *testing.T) *rsa.PrivateKey {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// TestScenarios runs every scenario against a front door in this process, with the package's own requests and with
// the Go SDK.
func TestScenarios(t *testing.T) {
	key := provider(t)
	some := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, s := range scenarios(t) {
		t.Run(s.File+"/"+s.Title, func(t *testing.T) {
			t.Parallel()
			p := newInProcess(t, key, some)
			if s.NeedsREST() || s.Launches() {
				// Wire does not support these, so only the SDK runs them.
			} else if err := Run(t.Context(), p.World, &Wire{http.DefaultClient, p.Clock}, &s); err != nil {
				t.Errorf("by HTTP: %v", err)
			}
			if s.NeedsForms() || s.Large() {
				return // only Wire can send these, or they take too long to run twice
			}
			p = newInProcess(t, key, some)
			if err := Run(t.Context(), p.World, &SDK{http.DefaultClient, p.Clock}, &s); err != nil {
				t.Errorf("by the Go SDK: %v", err)
			}
		})
	}
}
