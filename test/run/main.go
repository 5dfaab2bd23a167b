// Command run runs every test of the project, the quick ones first, and ends with a summary. It never retries a test
// and never hides a skip. It removes what tests leave behind, and counts that as a failure.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// stage is one run of the go command.
type stage struct {
	name  string
	limit time.Duration
	args  []string
	race  bool // needs cgo, and a separate build of every package
}

// command returns a go command with the stage's build settings.
func (s stage) command(ctx context.Context, args ...string) *exec.Cmd {
	cgo, flags := "CGO_ENABLED=0", []string{"-trimpath"}
	if s.race {
		// The cipher of bcrypt is slow on purpose, and sees only bcrypt's own copies. The SDK's generated
		// clients are most of the code, and compile a third faster without the detector.
		cgo, flags = "CGO_ENABLED=1", append(flags, "-race", "-gcflags=golang.org/x/crypto/blowfish=-race=false",
			"-gcflags=github.com/aws/aws-sdk-go-v2/service/...=-race=false -dwarf=false -l")
	}
	cmd := exec.CommandContext(ctx, "go", slices.Insert(args, 1, flags...)...)
	cmd.Env = append(os.Environ(), cgo)
	return cmd
}

// options are the command's flags.
type options struct {
	quick, compile        bool
	base, race, tag, only string
	match                 *regexp.Regexp
	fuzzRuns              int
}

func main() {
	o := options{match: regexp.MustCompile("")}
	flag.BoolVar(&o.quick, "quick", false, "run only the unit tests of what differs from -base")
	flag.StringVar(&o.base, "base", "main", "the branch that -quick compares with")
	flag.StringVar(&o.race, "race", "", "what runs under the race detector: units or all")
	flag.StringVar(&o.tag, "tag", "", "run only the tests that this build tag adds: nightly, clients or upgrade")
	flag.TextVar(o.match, "run", o.match, "with -tag, run only the tests that match this regular expression")
	flag.IntVar(&o.fuzzRuns, "fuzzruns", 0, "run only the fuzz targets, each with this many new inputs")
	flag.BoolVar(&o.compile, "compile", false, "compile all packages as the tests need them, and run nothing")
	flag.StringVar(&o.only, "only", "", "run only the stages whose name contains this")
	flag.Parse()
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

func (o options) stages(ctx context.Context) ([]stage, error) {
	switch {
	case o.race != "" && o.race != "units" && o.race != "all":
		return nil, fmt.Errorf("invalid -race %q: expected units or all", o.race)
	case o.tag != "":
		return tagged(ctx, o.tag, o.match)
	case o.fuzzRuns > 0:
		return fuzzStages(ctx, o.fuzzRuns)
	}
	return plan(ctx, o.race)
}

// run executes the stages in order, and continues after a failed one.
func run(ctx context.Context, o options) (bool, error) {
	if o.quick {
		return quick(ctx, o.base)
	}
	stages, err := o.stages(ctx)
	if err != nil {
		return false, err
	}
	if o.compile {
		return true, compile(ctx, stages)
	}
	scratch, err := newScratch()
	if err != nil {
		return false, err
	}
	defer scratch.close()
	var total tally
	if defaultTags() == "" {
		total.skipped = append(total.skipped, "all tests with the build tag system: run `sudo make test` for them")
	}
	for _, s := range stages {
		if ctx.Err() != nil || !strings.Contains(s.name, o.only) {
			continue
		}
		if err := s.run(ctx, scratch, &total); err != nil {
			return false, err
		}
	}
	return total.end(ctx, scratch), nil
}

// compile fills the go command's cache with the packages of all stages.
func compile(ctx context.Context, stages []stage) error {
	for _, s := range stages {
		args := []string{"list", "-export", "-test", "-deps"} // unlike go test, it links nothing
		for _, a := range s.args {
			if !strings.HasPrefix(a, "-") || strings.HasPrefix(a, "-tags=") {
				args = append(args, a)
			}
		}
		start := time.Now()
		cmd := s.command(ctx, args...)
		cmd.Stderr = os.Stderr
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
