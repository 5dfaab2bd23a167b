package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// allTags are the build tags that only add tests.
const allTags = "system,upgrade,nightly,clients,matrix"

// core lists the folders with the concurrent core, which CI always runs under the race detector.
var core = []string{"raftnode", "index", "shard", "ebs", "node"}

// withoutRace lists the packages that the race detector's groups leave out, with the reasons.
var withoutRace = map[string]string{
	"hive/awsd/gen":      "a generator: one goroutine",
	"hive/awsd/protocol": "its tests walk all types of EC2 in one goroutine",
	"hive/cmd/hive":      "its tests start hundreds of processes",
	"hive/net/vpc":       "one goroutine, even in its tests; net/dataplane's tests run it with the detector",
	"hive/fsm":           "damages pages on purpose, which takes the detector minutes; raftnode's tests cover it",
}

// longest lists the packages whose tests take longest. They start first, so that none runs alone at the end.
var longest = []string{"hive/net/dataplane", "hive/node", "hive/shard", "hive/raftnode", "hive/vm", "hive/ebs", "hive/ec2"}

const (
	// clusters is the number of whole-system tests that run concurrently. Each mostly waits for its own nodes.
	clusters = 4
	// ordealPairs is the number of pairs of events in test/ordeal.
	ordealPairs = 45
)

// rules runs the tests in the module's root. They read all packages through the go command, so cached results are not
// valid.
var rules = job{name: "rules", limit: 5 * time.Minute, packages: []string{"."}, flags: []string{"-count=1"}}

// plan returns the jobs of some groups.
func plan(ctx context.Context, chosen []group, o options) (jobs []job, err error) {
	all, err := findTests(ctx)
	if err != nil {
		return nil, err
	}
	p := planner{all, o.match}
	for _, g := range chosen {
		some, err := p.jobsOf(ctx, g)
		if err != nil {
			return nil, err
		}
		for _, j := range some {
			j.group, j.race = g, j.race || o.race
			if len(j.packages) > 0 {
				jobs = append(jobs, j)
			}
		}
	}
	if len(jobs) == 0 {
		return nil, fmt.Errorf("no test of %s matches %q", strings.Join(o.names, ", "), o.match.text)
	}
	return jobs, nil
}

// planner turns tests into jobs. A job without packages has no matching test.
type planner struct {
	tests []test
	match pattern
}

func (p planner) jobsOf(ctx context.Context, g group) ([]job, error) {
	own := func(t test) bool { return t.group == g.name }
	switch g.name {
	case "unit":
		assembly := func(t test) bool { return t.pkg == "hive/internal/fastaes" || t.pkg == "hive/s3/multimd5" }
		return []job{p.units("unit tests", "", own), p.units("unit tests without assembly", "purego", assembly)}, nil
	case "system":
		parts := p.named("system tests of packages", func(t test) bool { return own(t) && t.pkg != "hive/test" })
		parts.limit = 30 * time.Minute
		return []job{parts, p.named("whole system", func(t test) bool { return own(t) && t.pkg == "hive/test" })}, nil
	case "race":
		return []job{p.raced("", core...)}, nil
	case "race-rest":
		return p.otherRaced(), nil
	case "ordeal":
		return p.ordeals(), nil
	case "fuzz":
		return fuzzJobs(ctx, p.match)
	case "product":
		return []job{p.named("whole product", own)}, nil
	case "matrix", "upgrade", "example":
		j := p.named(g.about, own)
		j.tags, j.limit = allTags, 15*time.Minute
		return []job{j}, nil
	}
	var jobs []job
	for _, t := range p.selected(own) {
		j := p.named(t.String(), func(other test) bool { return other.function == t.function })
		j.tags, j.needs, j.estimate, j.limit = allTags, t.needs, t.estimate, 6*time.Hour
		jobs = append(jobs, j)
	}
	return jobs, nil
}

func (p planner) selected(keep func(test) bool) []test {
	return slices.DeleteFunc(slices.Clone(p.tests), func(t test) bool { return !keep(t) || !p.match.matches(t.name) })
}

// units returns a job for all tests that the tags select in the packages of some tests. More packages and tests run at
// once than there are CPUs, because many mostly wait.
func (p planner) units(name, tags string, keep func(test) bool) job {
	return job{name: name, tags: tags, limit: 30 * time.Minute, packages: packagesOf(p.selected(keep)), flags: []string{
		"-count=1", "-run=" + p.match.text,
		fmt.Sprint("-p=", runtime.NumCPU()+1), fmt.Sprint("-parallel=", 2*runtime.NumCPU()),
	}}
}

// named returns a job for exactly some tests with the tag system.
func (p planner) named(name string, keep func(test) bool) job {
	tests := p.selected(keep)
	var names []string
	for _, t := range tests {
		names = append(names, t.name)
	}
	return job{name: name, tags: "system", limit: time.Hour, packages: packagesOf(tests), flags: []string{
		"-count=1", "-run=^(" + strings.Join(names, "|") + ")$" + p.match.subtests(),
		fmt.Sprint("-p=", runtime.NumCPU()+1), fmt.Sprint("-parallel=", clusters),
	}}
}

// raced returns a job for the tests of some folders under the race detector.
func (p planner) raced(tags string, folders ...string) job {
	j := p.units("race detector on "+strings.Join(folders, ", "), tags, func(t test) bool {
		return (t.group == "unit" || t.group == tags) && slices.Contains(folders, t.folder()) && withoutRace[t.pkg] == ""
	})
	// The detector makes even idle clusters expensive, and too many of them lose their leaders.
	j.race, j.flags = true, append(j.flags, fmt.Sprint("-p=", runtime.NumCPU()), fmt.Sprint("-parallel=", runtime.NumCPU()))
	return j
}

// otherRaced returns a job for the system tests of the core, and one for each other folder.
func (p planner) otherRaced() []job {
	jobs := []job{p.named("race detector on the core's system tests", func(t test) bool {
		return t.group == "system" && slices.Contains(core, t.folder())
	})}
	done := append([]string{"hive", "test"}, core...)
	for _, t := range p.tests {
		if !slices.Contains(done, t.folder()) {
			done, jobs = append(done, t.folder()), append(jobs, p.raced("system", t.folder()))
		}
	}
	for i := range jobs {
		jobs[i].race, jobs[i].estimate = true, 7*time.Minute
	}
	return jobs
}

// ordeals returns a job for each subtest of the group ordeal, which is a seed.
func (p planner) ordeals() (jobs []job) {
	for _, t := range p.tests {
		for seed := 1; seed <= ordealPairs && t.group == "ordeal"; seed++ {
			if p.match.matches(t.name, strconv.Itoa(seed)) {
				jobs = append(jobs, job{
					name: fmt.Sprintf("%s/%d", t, seed), tags: allTags, estimate: t.estimate, limit: time.Hour,
					packages: []string{t.pkg}, flags: []string{"-count=1", fmt.Sprintf("-run=^%s$/^%d$", t.name, seed)},
				})
			}
		}
	}
	return jobs
}

// packagesOf returns the packages of some tests, the longest first.
func packagesOf(tests []test) (packages []string) {
	for _, t := range tests {
		packages = append(packages, t.pkg)
	}
	slices.SortFunc(packages, func(a, b string) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b)) })
	return slices.Compact(packages)
}

// defaultTags returns the build tags of the tests that this user can run.
func defaultTags() string {
	if os.Geteuid() != 0 {
		return ""
	}
	return "system"
}

// rank returns a package's position in longest. All other packages come after those.
func rank(name string) int {
	if i := slices.Index(longest, name); i >= 0 {
		return i
	}
	return len(longest)
}
