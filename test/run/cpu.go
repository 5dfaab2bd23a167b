package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// cost is what a test takes when it runs alone. cpu includes the processes that it waits for.
type cost struct {
	name         string
	cpu, elapsed time.Duration
}

func cpuTime(p *os.ProcessState) time.Duration { return p.UserTime() + p.SystemTime() }

// measure runs each matching test of some packages in a process of its own, and lists them by CPU time.
func measure(ctx context.Context, packages []string, match pattern) (bool, error) {
	tests, err := functions(ctx, defaultTags(), "Test", packages...)
	if err != nil {
		return false, err
	}
	scratch, err := newScratch()
	if err != nil {
		return false, err
	}
	defer scratch.close()
	var costs []cost
	binary, built := filepath.Join(scratch.dir, "test"), ""
	tests = slices.DeleteFunc(tests, func(f function) bool { return !match.matches(f.name) })
	for i, f := range tests {
		fmt.Fprintf(os.Stderr, "%s (%d of %d)\n", f, i+1, len(tests))
		if built != f.pkg {
			build := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-tags="+defaultTags(), "-o", binary, f.pkg)
			if out, err := build.CombinedOutput(); err != nil {
				return false, fmt.Errorf("build %s: %w\n%s", f.pkg, err, out)
			}
			built = f.pkg
		}
		cmd := exec.CommandContext(ctx, binary, "-test.run=^"+f.name+"$")
		cmd.Dir, cmd.Env = f.dir, scratch.environ()
		start := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			return false, fmt.Errorf("%s: %w\n%s", f, err, out)
		}
		costs = append(costs, cost{f.String(), cpuTime(cmd.ProcessState), time.Since(start)})
	}
	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(a.cpu, b.cpu) })
	for _, c := range costs {
		fmt.Printf("%7.2fs CPU %7.2fs elapsed  %s\n", c.cpu.Seconds(), c.elapsed.Seconds(), c.name)
	}
	return true, nil
}
