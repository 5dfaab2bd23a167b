package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Tiers of groups.
const (
	tierTest = "test" // `make test`
	tierCI   = "ci"   // every run of CI
	tierLong = "long" // CI runs a slice of them
)

// group is a named part of all tests.
type group struct {
	name, tier, about string
	root              bool
	needs             []string // arguments of install.sh
}

// groups lists all groups in the order in which they run.
var groups = []group{
	{"unit", tierTest, "all tests without a build tag", false, nil},
	{"product", tierTest, "real clients, a killed node, a guest, the console and released data", false, []string{"test"}},
	{"system", tierCI, "faults, networks, guests and the console in depth", true, []string{"system"}},
	{"race", tierCI, "the concurrent core under the race detector", false, []string{"race"}},
	{"matrix", tierCI, "every operation through three SDKs", true, []string{"matrix"}},
	{"upgrade", tierCI, "a rolling upgrade from the last release", true, []string{"test"}},
	{"example", tierCI, "the Terraform example", true, []string{"system", "opentofu"}},
	{"cluster", tierLong, "index splits, recovery, large clusters and older releases", true, []string{"system"}},
	{"guests", tierLong, "stock guests, other architectures, failover and Kubernetes", true, []string{"system", "guest-debian"}},
	{"hosts", tierLong, "the package on an emulated host with KVM, systemd and reboots", true, []string{"hosts"}},
	{"network", tierLong, "load balancers and Open vSwitch", true, []string{"system"}},
	{"databases", tierLong, "RDS and PostgreSQL through lost nodes", true, []string{"system", "guest-debian"}},
	{"clients", tierLong, "Terraform, Packer, MinIO, Dex, Celery and other programs", true, []string{"system"}},
	{"packages", tierLong, "releases, packages and containers", true, []string{"system", "guest-debian"}},
	{"race-rest", tierLong, "the other unit tests under the race detector", true, []string{"system", "race"}},
	{"ordeal", tierLong, "pairs of faults and maintenance operations", true, []string{"system"}},
	{"fuzz", tierLong, "new inputs for every fuzz target", false, nil},
}

func (g group) isIn(name string) bool { return name == g.name || name == g.tier || name == "all" }

// groupsNamed returns the groups with these names or in these tiers.
func groupsNamed(names []string) (chosen []group, err error) {
	var known []string
	for _, g := range groups {
		known = append(known, g.name)
		if slices.ContainsFunc(names, g.isIn) {
			chosen = append(chosen, g)
		}
	}
	expected := "expected test, ci, long, all or any of " + strings.Join(known, ", ")
	for _, name := range names {
		if !slices.ContainsFunc(chosen, func(g group) bool { return g.isIn(name) }) {
			return nil, fmt.Errorf("unknown group %q: %s", name, expected)
		}
	}
	if len(chosen) == 0 {
		return nil, errors.New("no group: " + expected)
	}
	return chosen, nil
}

// leftOut describes the groups that have none of the jobs.
func leftOut(jobs []job) string {
	var text strings.Builder
	for _, g := range groups {
		if !slices.ContainsFunc(jobs, func(j job) bool { return j.group.name == g.name }) {
			fmt.Fprintf(&text, "  %-10s %s\n", g.name, g.about)
		}
	}
	if text.Len() == 0 {
		return ""
	}
	return "Not run. `sudo make test-all` runs all groups, and GROUP=NAME selects one:\n" + text.String()
}
