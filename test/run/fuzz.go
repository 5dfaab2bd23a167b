package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// fuzzStages returns a stage for each fuzz target, because the go command accepts only one at a time.
func fuzzStages(ctx context.Context, runs int) ([]stage, error) {
	targets, err := functions(ctx, defaultTags(), "Fuzz")
	if err != nil {
		return nil, err
	}
	var stages []stage
	for _, f := range targets {
		args, err := fuzzArgs(ctx, f, runs)
		if err != nil {
			return nil, err
		}
		stages = append(stages, stage{name: "fuzz " + f.pkg + " " + f.name, limit: 35 * time.Minute, args: args})
	}
	return stages, nil
}

// fuzzArgs ends a target after a number of runs and not after a time: with a time limit, Go before 1.27 may fail a
// target that found nothing (golang/go#75804).
//
// The fuzzer scans all coverage counters after each run, and -fuzz adds them to every package. With the SDK for EC2
// that takes 20 times as long as the run. So a target that links it gets counters only in Hive's packages.
func fuzzArgs(ctx context.Context, f function, runs int) ([]string, error) {
	tags := "-tags=" + defaultTags()
	args := []string{tags, "-run=^$", f.pkg}
	fuzz := []string{"-test.fuzz=^" + f.name + "$", fmt.Sprintf("-test.fuzztime=%dx", runs), "-test.fuzzminimizetime=10x"}
	deps, err := exec.CommandContext(ctx, "go", "list", tags, "-test", "-deps", f.pkg).Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	if !slices.Contains(strings.Fields(string(deps)), "github.com/aws/aws-sdk-go-v2/service/ec2") {
		return append(args, fuzz...), nil
	}
	cache, err := exec.CommandContext(ctx, "go", "env", "GOCACHE").Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	corpus := filepath.Join(strings.TrimSpace(string(cache)), "fuzz", f.pkg) // where -fuzz keeps it
	return slices.Concat(args, []string{"-gcflags=hive/...=-d=libfuzzer", "-args", "-test.fuzzcachedir=" + corpus}, fuzz), nil
}
