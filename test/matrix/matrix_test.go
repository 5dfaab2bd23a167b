//go:build matrix

// Package matrix calls every operation that Hive answers through boto3, the AWS SDK for JavaScript and the Go SDK,
// with their default settings, over HTTPS, on a cluster of the built binary. `make matrix` installs the clients and
// runs it. The clients connect to nothing but that cluster.
package matrix

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"hive/test/compat"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// concurrency is the number of scenarios that run at a time. They mostly wait for the cluster.
const concurrency = 9

func TestOperations(t *testing.T) {
	all := scenarios(t)
	c := newCluster(t)
	var g errgroup.Group
	g.SetLimit(concurrency)
	var ran atomic.Int64
	for _, s := range all {
		for i, by := range c.sdks {
			var sender compat.Client = by
			if i == 0 {
				sender = comparing(c.sdks)
			}
			g.Go(func() error {
				t.Run(s.File+"/"+by.name+"/"+s.Title, func(t *testing.T) {
					ran.Add(1)
					must(t, compat.Run(t.Context(), c.world(t, by, &s), sender, &s))
				})
				return nil
			})
		}
	}
	must(t, g.Wait())
	t.Run("coverage", func(t *testing.T) {
		t.Logf("%d runs of %d scenarios", ran.Load(), len(all))
		for _, by := range c.sdks {
			checkCoverage(t, by)
		}
	})
}

// scenarios returns those of testdata, which take longest, and a selection from package compat.
func scenarios(t *testing.T) []compat.Scenario {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	must(t, err)
	var own []compat.Scenario
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		some, err := compat.Parse(file, string(text))
		must(t, err)
		own = append(own, some...)
	}
	shared, err := compat.All()
	must(t, err)
	return extend(own, slices.DeleteFunc(shared, func(s compat.Scenario) bool {
		return s.NeedsClock() || s.NeedsForms() || s.Large() || needsSimulatedHosts(s)
	}))
}

// extend adds candidates until none has a new successful operation or a new error code, those with the most first.
// Running them all would take several times as long, and package compat already checks their behaviour.
func extend(chosen, candidates []compat.Scenario) []compat.Scenario {
	covered := map[string]bool{}
	news := func(s compat.Scenario) map[string]bool {
		found := map[string]bool{}
		for _, step := range s.Steps {
			if name := step.Service + " " + cmp.Or(step.Want.Code, step.Op); step.Verb == "call" && !covered[name] {
				found[name] = true
			}
		}
		return found
	}
	for _, s := range chosen {
		maps.Copy(covered, news(s))
	}
	for {
		best := slices.MaxFunc(candidates, func(a, b compat.Scenario) int { return len(news(a)) - len(news(b)) })
		if len(news(best)) == 0 {
			return chosen
		}
		maps.Copy(covered, news(best))
		chosen = append(chosen, best)
	}
}

// needsSimulatedHosts tells whether a scenario depends on the image and the hosts that package compat simulates.
func needsSimulatedHosts(s compat.Scenario) bool {
	return slices.ContainsFunc(s.Steps, func(step compat.Step) bool { return step.Op == "RunInstances" })
}
