// Command run runs every test of the project, the quick ones first, and ends with a summary. It never retries a test
// and never hides a skip. It removes what tests leave behind, and counts that as a failure.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// withoutRace lists the packages that run without the race detector, unless -race requests it for all. Each has its
// reason.
var withoutRace = map[string]string{
	"hive":                 "starts the go command, nothing of its own runs at once",
	"hive/awsd/gen":        "a generator: one goroutine",
	"hive/awsd/api/ec2api": "tables only, and 2 GiB to compile with it",
	"hive/awsd/api/iamapi": "tables only",
	"hive/awsd/api/s3api":  "tables only",
	"hive/awsd/api/stsapi": "tables only",
	"hive/awsd/protocol":   "its tests walk all of service/ec2, which takes minutes to compile with it",
	"hive/cmd/hive":        "links service/ec2 as well",
	"hive/net/vpc":         "one goroutine, even in its tests; net/dataplane's tests run it with the detector",
	"hive/fsm":             "damages pages on purpose, which takes the detector minutes; raftnode's tests run its machine under it",
}

// longest lists the packages whose tests take minutes under the race detector. They start first. A package that
// started last would run alone, on one processor.
var longest = []string{"hive/node", "hive/shard", "hive/net/dataplane", "hive/raftnode", "hive/ebs", "hive/ec2"}

// clusters is the number of whole-system tests that run concurrently. Each mostly waits for its own nodes, so
// together they keep two processors busy.
const clusters = 4

// stage is one run of the go command.
type stage struct {
	name  string
	limit time.Duration
	args  []string
	race  bool // needs cgo, and a separate build of every package
}

// environ adds to the Makefile's build settings. The cipher of bcrypt goes without the detector: it is slow on purpose,
// and sees only bcrypt's own copies.
func (s stage) environ() []string {
	cgo, flags := "CGO_ENABLED=0", []string{os.Getenv("GOFLAGS"), "-trimpath"}
	if s.race {
		cgo, flags = "CGO_ENABLED=1", append(flags, "-gcflags=golang.org/x/crypto/blowfish=-race=false")
	}
	return []string{cgo, "GOFLAGS=" + strings.TrimSpace(strings.Join(flags, " "))}
}

func main() {
	changed := flag.Bool("quick", false, "check only what differs from -base, without the race detector and whole-system tests")
	base := flag.String("base", "main", "the branch that -quick compares with")
	race := flag.Bool("race", false, "run all packages' tests under the race detector")
	fuzzRuns := flag.Int("fuzzruns", 0, "how many new inputs each fuzz target is given; without it only the kept ones run, as units")
	compileOnly := flag.Bool("compile", false, "compile all packages as the tests need them, and run nothing")
	only := flag.String("only", "", "run only the stages whose name contains this")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var ok bool
	var err error
	switch {
	case *changed:
		ok, err = quick(ctx, *base)
	case *compileOnly:
		err = compile(ctx)
		ok = err == nil
	default:
		ok, err = run(ctx, *race, *fuzzRuns, *only)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "run:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}

// run executes the stages in order, and continues after a failed one.
func run(ctx context.Context, race bool, fuzzRuns int, only string) (bool, error) {
	scratch, err := newScratch()
	if err != nil {
		return false, err
	}
	defer scratch.close()
	stages, err := plan(ctx, race, fuzzRuns)
	if err != nil {
		return false, err
	}
	var total tally
	for _, s := range stages {
		if ctx.Err() != nil || !strings.Contains(s.name, only) {
			continue
		}
		if err := s.run(ctx, scratch, &total); err != nil {
			return false, err
		}
	}
	return total.end(ctx, scratch), nil
}

// compile compiles the packages of all stages with their settings, for the go command's cache.
func compile(ctx context.Context) error {
	stages, err := plan(ctx, false, 0)
	if err != nil {
		return err
	}
	for _, s := range stages {
		args := []string{"list", "-export", "-test", "-deps"} // unlike go test, it links nothing
		if s.race {
			args = append(args, "-race")
		}
		for _, a := range s.args {
			if !strings.HasPrefix(a, "-") {
				args = append(args, a)
			}
		}
		start := time.Now()
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Env, cmd.Stderr = append(os.Environ(), s.environ()...), os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Printf("%s: compiled in %s\n", s.name, time.Since(start).Round(time.Second))
	}
	return nil
}

func (s stage) run(ctx context.Context, scratch *scratch, total *tally) error {
	start := time.Now()
	fmt.Printf("=== %s\n", s.name)
	if err := execute(ctx, s, scratch, total); err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	fmt.Printf("    %s took %s\n", s.name, time.Since(start).Round(time.Second))
	return nil
}

// rules runs the tests in the module's root. They read all packages through the go command, so cached results are not
// valid.
var rules = stage{name: "rules", limit: 5 * time.Minute, args: []string{"-count=1", "-timeout=4m", "."}}

// plan returns the stages. Those that fail fastest come first. None runs go vet: the lint does.
func plan(ctx context.Context, race bool, fuzzRuns int) ([]stage, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-e", "./...").Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var plain, raced []string
	for _, p := range strings.Fields(string(out)) {
		if p == "hive" || strings.HasPrefix(p, "hive/test") {
			continue
		}
		if _, slow := withoutRace[p]; slow && !race {
			plain = append(plain, p)
		} else {
			raced = append(raced, p)
		}
	}
	stages := []stage{rules}
	if len(plain) > 0 {
		stages = append(stages, stage{name: "units", limit: 20 * time.Minute, args: append([]string{"-vet=off", "-timeout=10m"}, plain...)})
	}
	if len(raced) > 0 {
		slices.SortStableFunc(raced, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
		// One package more than there are processors: the tests of some mostly wait.
		args := append([]string{"-race", "-vet=off", fmt.Sprintf("-p=%d", runtime.NumCPU()+1), "-timeout=15m"}, raced...)
		stages = append(stages, stage{name: "units, race detector", limit: 25 * time.Minute, args: args, race: true})
	}
	if fuzzRuns > 0 {
		fuzz, err := fuzzStages(ctx, append(plain, raced...), fuzzRuns)
		if err != nil {
			return nil, err
		}
		stages = append(stages, fuzz...)
	}
	system := stage{name: "whole system", limit: 42 * time.Minute, race: race,
		args: []string{"-tags=system", "-count=1", "-vet=off", "-timeout=40m", fmt.Sprintf("-parallel=%d", clusters), "./test/..."}}
	if race {
		system.args = append([]string{"-race"}, system.args...)
	}
	return append(stages, system), nil
}

// rank returns a package's position in longest. All other packages come after those.
func rank(name string) int {
	if i := slices.Index(longest, name); i >= 0 {
		return i
	}
	return len(longest)
}

// fuzzStages returns a stage for each fuzz target, because the go command accepts only one at a time. A stage ends
// after a number of runs and not after a time: with a time limit, Go before 1.27 may fail a target that found nothing
// (golang/go#75804).
func fuzzStages(ctx context.Context, packages []string, fuzzRuns int) ([]stage, error) {
	var stages []stage
	for _, p := range packages {
		dir, err := exec.CommandContext(ctx, "go", "list", "-e", "-f", "{{.Dir}}", p).Output()
		if err != nil {
			return nil, fmt.Errorf("go list %s: %w", p, err)
		}
		targets, err := fuzzTargets(strings.TrimSpace(string(dir)))
		if err != nil {
			return nil, err
		}
		for _, target := range targets {
			stages = append(stages, stage{
				name: "fuzz " + strings.TrimPrefix(p, "hive/") + " " + target, limit: 35 * time.Minute,
				args: []string{"-run=^$", "-fuzz=^" + target + "$", fmt.Sprintf("-fuzztime=%dx", fuzzRuns), "-fuzzminimizetime=10x", "-timeout=30m", p},
			})
		}
	}
	return stages, nil
}
