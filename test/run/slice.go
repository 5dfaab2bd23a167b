package main

import (
	"crypto/sha256"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// sliceTime is what CI spends on the long tier, however many tests that has.
	sliceTime = 10 * time.Minute
	// sliceLongest is the longest job that can be a slice by itself. Longer ones run only in `make test-all`.
	sliceLongest = 20 * time.Minute
)

// slice returns the jobs that a commit selects. It draws a group and then a job, so that a group with many short jobs
// does not displace the others.
func slice(jobs []job, commit string) (chosen []job) {
	random := rand.New(rand.NewChaCha8(sha256.Sum256([]byte(commit))))
	left := slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return j.estimate > sliceLongest })
	for budget := sliceTime; len(left) > 0; {
		kinds := slices.CompactFunc(slices.Clone(left), func(a, b job) bool { return a.group.name == b.group.name })
		name := kinds[random.IntN(len(kinds))].group.name
		candidates := slices.DeleteFunc(slices.Clone(left), func(j job) bool { return j.group.name != name })
		next := candidates[random.IntN(len(candidates))]
		chosen, budget = append(chosen, next), budget-next.estimate
		left = slices.DeleteFunc(left, func(j job) bool { return j.name == next.name || j.estimate > budget })
	}
	return chosen
}
