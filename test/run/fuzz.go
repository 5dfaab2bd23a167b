package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// fuzzRuns is the number of new inputs for each target.
const fuzzRuns = 200_000

// fuzzJobs returns a job for each matching fuzz target, because the go command accepts only one at a time.
func fuzzJobs(ctx context.Context, match pattern) (jobs []job, err error) {
	targets, err := functions(ctx, defaultTags(), "Fuzz", "./...")
	if err != nil {
		return nil, err
	}
	packages, err := listPackages(ctx)
	if err != nil {
		return nil, err
	}
	cache, err := exec.CommandContext(ctx, "go", "env", "GOCACHE").Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	for _, f := range targets {
		if match.matches(f.name) {
			jobs = append(jobs, job{
				name: f.String(), tags: defaultTags(), estimate: 3 * time.Minute, limit: 35 * time.Minute,
				packages: []string{f.pkg}, flags: fuzzFlags(f, linksEC2(f.pkg, packages), strings.TrimSpace(string(cache))),
			})
		}
	}
	return jobs, nil
}

// linksEC2 reports whether the tests of a package link the SDK for EC2.
func linksEC2(name string, packages []goPackage) bool {
	byPath := map[string]goPackage{}
	for _, p := range packages {
		byPath[p.ImportPath] = p
	}
	return dependsOn(byPath[name], map[string]bool{"github.com/aws/aws-sdk-go-v2/service/ec2": true}, byPath)
}

// fuzzFlags ends a target after a number of runs and not after a time: with a time limit, Go before 1.27 may fail a
// target that found nothing (golang/go#75804).
//
// The fuzzer scans all coverage counters after each run, and -fuzz adds them to every package. With the SDK for EC2
// that takes 20 times as long as the run. So a target that links it gets counters only in Hive's packages.
func fuzzFlags(f function, linksEC2 bool, cache string) []string {
	flags := []string{"-run=^$"}
	if linksEC2 {
		corpus := filepath.Join(cache, "fuzz", f.pkg) // where -fuzz keeps it
		flags = append(flags, "-gcflags=hive/...=-dwarf=false -d=libfuzzer", "-args", "-test.fuzzcachedir="+corpus)
	}
	return append(flags, "-test.fuzz=^"+f.name+"$", fmt.Sprintf("-test.fuzztime=%dx", fuzzRuns), "-test.fuzzminimizetime=10x")
}
