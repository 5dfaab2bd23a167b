package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// event is one line of `go test -json` (go doc cmd/test2json).
type event struct {
	Action, Package, Test, Output, ImportPath string
	Elapsed                                   float64
	Time                                      time.Time
}

func (e event) name() string { return strings.TrimPrefix(e.Package, "hive/") + "." + e.Test }

// tally counts tests (and subtests) over all jobs.
type tally struct {
	passed  int
	failed  []failure
	skipped []string
	times   []timing
}

// failure is a failed test with the lines that say why, without the nodes' logs between them.
type failure struct {
	name   string
	causes []string
}

// timing is the duration of a test, including its subtests.
type timing struct {
	name    string
	seconds float64
}

// slowest returns the n slowest tests, without subtests.
func (t *tally) slowest(n int) []timing {
	sorted := slices.SortedStableFunc(slices.Values(t.times), func(a, b timing) int { return cmp.Compare(b.seconds, a.seconds) })
	return sorted[:min(n, len(sorted))]
}

func (t *tally) fail(name string, output []string) {
	t.failed = append(t.failed, failure{name, causes(output)})
	fmt.Printf("FAIL %s\n", name)
	for _, line := range output {
		fmt.Print("     " + line)
	}
}

// end prints the summary with a note on what was not run, and returns whether everything passed.
func (t *tally) end(ctx context.Context, notRun string) bool {
	if ctx.Err() != nil {
		t.fail("interrupted", nil)
	}
	t.summary(os.Stdout, notRun)
	return len(t.failed) == 0
}

func (t *tally) summary(w io.Writer, notRun string) {
	fmt.Fprint(w, "\nThe slowest tests:\n")
	for _, s := range t.slowest(10) {
		fmt.Fprintf(w, "%7.1fs %s\n", s.seconds, s.name)
	}
	fmt.Fprint(w, "\n", notRun)
	if len(t.skipped) > 0 {
		fmt.Fprintf(w, "\n!!! %d skipped:\n  %s\n", len(t.skipped), strings.Join(t.skipped, "\n  "))
	}
	if len(t.failed) > 0 {
		fmt.Fprint(w, "\n!!! failed:\n")
	}
	for _, f := range t.failed {
		fmt.Fprintf(w, "  %s\n%s", f.name, strings.Join(f.causes, ""))
	}
	fmt.Fprintf(w, "\n%d passed, %d failed, %d skipped\n", t.passed, len(t.failed), len(t.skipped))
}

// reader counts the events of one job and prints what matters to people.
type reader struct {
	mu       sync.Mutex // guards the fields below while events are read
	packages int        // that have ended
	total    *tally
	output   map[string][]string // by package and test
	running  map[string]event    // the event with which a test started or continued, by package and test
	counts   map[string]int      // passed and failed tests, by package
	failed   map[string]bool     // packages with a failed test
	loose    []string            // output that belongs to no test: of a build, or of the go command
}

func newReader(total *tally) *reader {
	return &reader{total: total, output: map[string][]string{}, running: map[string]event{}, counts: map[string]int{},
		failed: map[string]bool{}}
}

// read takes events until the stream ends. Tests that are still running then count as failed.
func (r *reader) read(pipe io.Reader) error {
	defer r.failUnfinished()
	lines := bufio.NewReaderSize(pipe, 1<<20)
	for {
		line, err := lines.ReadBytes('\n')
		if len(line) > 0 {
			var e event
			if json.Unmarshal(line, &e) != nil {
				r.loose = append(r.loose, string(line))
			} else {
				r.take(e)
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// reportProgress prints how far the job is every 15 seconds, until ctx ends.
func (r *reader) reportProgress(ctx context.Context, packages int) {
	start, tick := time.Now(), time.Tick(15*time.Second)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		r.mu.Lock()
		tests, oldest := 0, ""
		for _, n := range r.counts {
			tests += n
		}
		if running := slices.Collect(maps.Values(r.running)); len(running) > 0 {
			oldest = "; running " + slices.MinFunc(running, func(a, b event) int { return a.Time.Compare(b.Time) }).name()
		}
		fmt.Printf("...  %s: %d tests and %d of %d packages done%s\n",
			time.Since(start).Round(time.Second), tests, r.packages, packages, oldest)
		r.mu.Unlock()
	}
}

func (r *reader) take(e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	id := e.Package + " " + e.Test
	switch e.Action {
	case "output":
		r.output[id] = append(r.output[id], e.Output)
	case "run", "cont":
		r.running[id] = e
	case "pause":
		delete(r.running, id)
	case "build-output":
		r.loose = append(r.loose, e.Output)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.packageEnd(e, id)
		} else {
			r.testEnd(e, id)
		}
		delete(r.output, id)
		delete(r.running, id)
	}
}

func (r *reader) failUnfinished() {
	for _, id := range slices.Sorted(maps.Keys(r.running)) {
		e := r.running[id]
		r.total.fail(fmt.Sprintf("%s: unfinished, running since %s", e.name(), e.Time.UTC().Format(time.TimeOnly)), r.output[id])
	}
}

func (r *reader) testEnd(e event, id string) {
	name := e.name()
	r.counts[e.Package]++
	if !strings.Contains(e.Test, "/") {
		r.total.times = append(r.total.times, timing{name, e.Elapsed})
	}
	switch e.Action {
	case "pass":
		r.total.passed++
	case "skip":
		r.total.skipped = append(r.total.skipped, name+": "+reason(r.output[id]))
	case "fail":
		r.failed[e.Package] = true
		r.total.fail(fmt.Sprintf("%s (%.1fs)", name, e.Elapsed), r.output[id])
	}
}

// packageEnd reports a package. If it failed without a failed test, its build failed or it crashed.
func (r *reader) packageEnd(e event, id string) {
	name := strings.TrimPrefix(e.Package, "hive/")
	r.packages++
	switch {
	case e.Action == "fail" && !r.failed[e.Package]:
		r.total.fail(name, append(r.loose, r.output[id]...))
		r.loose = nil
	case e.Action == "fail":
		fmt.Printf("FAIL %s\n", name)
	case r.counts[e.Package] > 0:
		fmt.Printf("ok   %-28s %5d in %.1fs\n", name, r.counts[e.Package], e.Elapsed)
	}
}

// cause matches what a test says when it fails, and the beginning of a crash or of a race detector's report.
var cause = regexp.MustCompile(`^\s+[\w.-]+\.go:\d+: |^(panic|fatal error|SIG[A-Z]+|ThreadSanitizer): |^WARNING: DATA RACE`)

// causeLines is how many lines the summary keeps of each end of a failed test's output.
const causeLines = 4

// causes returns the first and the last lines that a failed test has printed. Errors are usually at the beginning, but
// a test that logs its progress fails at the end.
func causes(output []string) (out []string) {
	for _, line := range output {
		if cause.MatchString(line) && !strings.Contains(line, " level=") {
			out = append(out, "      "+strings.TrimSpace(line[:min(len(line), 400)])+"\n")
		}
	}
	if len(out) > 2*causeLines {
		out = slices.Replace(out, causeLines, len(out)-causeLines, "      ...\n")
	}
	return out
}

// reason returns why a test was skipped: its last output line that is not from the test framework.
func reason(output []string) string {
	for i := len(output) - 1; i >= 0; i-- {
		line := strings.TrimSpace(output[i])
		if line != "" && !strings.HasPrefix(line, "---") && !strings.HasPrefix(line, "===") {
			return line
		}
	}
	return "no reason given"
}
