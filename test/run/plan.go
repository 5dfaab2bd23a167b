package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// withoutRace lists the packages that -race=units leaves out, with the reasons.
var withoutRace = map[string]string{
	"hive/awsd/gen":      "a generator: one goroutine",
	"hive/awsd/protocol": "its tests walk all types of EC2 in one goroutine",
	"hive/cmd/hive":      "its tests start hundreds of processes",
	"hive/net/vpc":       "one goroutine, even in its tests; net/dataplane's tests run it with the detector",
	"hive/fsm":           "damages pages on purpose, which takes the detector minutes; raftnode's tests cover it",
}

// longest lists the packages whose tests take minutes. They start first, so that none runs alone at the end.
var longest = []string{"hive/net/dataplane", "hive/node", "hive/shard", "hive/raftnode", "hive/vm", "hive/ebs", "hive/ec2"}

// clusters is the number of whole-system tests that run concurrently. Each mostly waits for its own nodes.
const clusters = 4

// rules runs the tests in the module's root. They read all packages through the go command, so cached results are not
// valid.
var rules = stage{name: "rules", limit: 5 * time.Minute, args: []string{"-count=1", "."}}

// plan returns the stages of `make test`. Those that fail fastest come first.
func plan(ctx context.Context, race string) ([]stage, error) {
	tags := "-tags=" + defaultTags()
	out, err := exec.CommandContext(ctx, "go", "list", "-e", tags, "./...").Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	all := strings.Fields(string(out))
	slices.SortStableFunc(all, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	var plain, raced, system []string
	for _, p := range all {
		switch {
		case p == "hive":
		case strings.HasPrefix(p, "hive/test"):
			system = append(system, p)
		case race == "all" || race == "units" && withoutRace[p] == "":
			raced = append(raced, p)
		default:
			plain = append(plain, p)
		}
	}
	stages := []stage{rules}
	add := func(s stage, packages []string, flags ...string) {
		if len(packages) > 0 {
			s.args = slices.Concat([]string{tags}, flags, packages)
			stages = append(stages, s)
		}
	}
	// More packages and tests run at once than there are CPUs, because many mostly wait.
	add(stage{name: "units", limit: 30 * time.Minute}, plain, fmt.Sprint("-p=", runtime.NumCPU()+1),
		fmt.Sprint("-parallel=", 2*runtime.NumCPU()))
	add(stage{name: "units, race detector", limit: 30 * time.Minute, race: true}, raced,
		fmt.Sprint("-p=", runtime.NumCPU()+1))
	stages = append(stages, stage{name: "units without assembly", limit: 5 * time.Minute,
		args: []string{"-tags=purego", "./internal/fastaes", "./s3/multimd5"}})
	add(stage{name: "whole system", limit: 60 * time.Minute, race: race == "all"}, system,
		"-count=1", fmt.Sprint("-parallel=", clusters))
	return stages, nil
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

// tagged returns a stage for the tests that a build tag adds to those of `make test`, if their names match.
func tagged(ctx context.Context, tag string, match *regexp.Regexp) ([]stage, error) {
	without, err := functions(ctx, "system", "Test")
	if err != nil {
		return nil, err
	}
	with, err := functions(ctx, "system,"+tag, "Test")
	if err != nil {
		return nil, err
	}
	var names, packages []string
	for _, f := range with {
		if !slices.Contains(without, f) && match.MatchString(f.name) {
			names, packages = append(names, f.name), append(packages, f.pkg)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("no test with the tag %s matches %q", tag, match)
	}
	args := []string{"-tags=system," + tag, "-count=1", "-run=^(" + strings.Join(names, "|") + ")$"}
	return []stage{{name: tag, limit: 6 * time.Hour, args: append(args, slices.Compact(packages)...)}}, nil
}
