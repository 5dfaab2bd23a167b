// Command run runs the project's tests in named groups, and ends with a summary. It never retries a test and never
// hides a skip. What tests leave behind counts as a failure.
//
//	run [flags] GROUP...
//
// A group can also be a tier: test, ci, long or all.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// options are the command's flags and arguments.
type options struct {
	names                            []string
	match                            pattern
	race, resume, list, compile, cpu bool
	within                           time.Duration
	slice, quick                     string
}

func main() {
	var o options
	flag.Func("run", "run only the tests and subtests that match this `pattern`, as in go test", o.match.set)
	flag.BoolVar(&o.race, "race", false, "use the race detector, also in the binary")
	flag.BoolVar(&o.resume, "resume", false, "skip the jobs that passed in the last run of the same groups")
	flag.BoolVar(&o.list, "list", false, "list the jobs, and run nothing")
	flag.BoolVar(&o.compile, "compile", false, "install and compile what the jobs need, and run nothing")
	flag.BoolVar(&o.cpu, "cpu", false, "run each test of the packages in the arguments alone, and print its CPU time")
	flag.StringVar(&o.slice, "slice", "", "run about ten minutes of the jobs, chosen by this `commit`")
	flag.StringVar(&o.quick, "quick", "", "run only the unit tests of what differs from this `branch`")
	flag.DurationVar(&o.within, "within", 0, "skip the long jobs that might not end within this `duration`")
	flag.Parse()
	o.names = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ok, err := run(ctx, o)
	if err != nil {
		fmt.Fprintln(os.Stderr, "run:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (bool, error) {
	switch {
	case o.quick != "":
		return quick(ctx, o.quick)
	case o.cpu:
		return measure(ctx, o.names, o.match)
	}
	chosen, err := groupsNamed(o.names)
	if err != nil {
		return false, err
	}
	jobs, err := plan(ctx, chosen, o)
	if err != nil {
		return false, err
	}
	if o.slice != "" {
		fmt.Printf("Of %d jobs, %s selects these. `make test-slice COMMIT=%[2]s` repeats them.\n", len(jobs), o.slice)
		jobs = slice(jobs, o.slice)
	}
	if o.slice != "" || o.list {
		printJobs(jobs)
	}
	if o.list {
		return true, nil
	}
	return runJobs(ctx, jobs, o)
}

// runJobs runs the jobs in order, and continues after a failed one.
func runJobs(ctx context.Context, jobs []job, o options) (bool, error) {
	if err := checkPrivileges(jobs); err != nil {
		return false, err
	}
	if o.compile {
		return true, prepareAll(ctx, jobs)
	}
	passed, err := openJournal(o.names, o.resume)
	if err != nil {
		return false, err
	}
	scratch, err := newScratch()
	if err != nil {
		return false, err
	}
	defer scratch.close()
	var total tally
	deadline := time.Now().Add(o.within)
	for i, j := range jobs {
		if ctx.Err() != nil {
			break
		}
		if passed.has(j.name) {
			total.skipped = append(total.skipped, j.name+": passed before this run was resumed")
			continue
		}
		if left := time.Until(deadline).Round(time.Second); o.within != 0 && left < 2*j.estimate {
			total.skipped = append(total.skipped, fmt.Sprintf("%s: takes about %s, and only %s are left", j.name, j.estimate, left))
			continue
		}
		fmt.Printf("=== %s (%d of %d)\n", j.name, i+1, len(jobs))
		failures := len(total.failed)
		if err := j.run(ctx, scratch, &total); err != nil {
			total.fail(fmt.Sprintf("%s: %v", j.name, err), nil)
		}
		if len(total.failed) == failures && ctx.Err() == nil && o.match.text == "" {
			if err := passed.add(j.name); err != nil {
				return false, err
			}
		}
	}
	return total.end(ctx, leftOut(jobs)), nil
}
