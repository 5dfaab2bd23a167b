package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

// job is one run of `go test`. Runs are resumed and sliced by jobs.
type job struct {
	name     string
	group    group
	needs    []string      // arguments of install.sh, besides those of the group
	estimate time.Duration // of a job in the long tier, on two cores
	limit    time.Duration

	tags     string
	race     bool // needs cgo, and a separate build of every package
	packages []string
	flags    []string // of `go test`
}

// buildArgs returns the flags and packages of the job's build. The Makefile's GOFLAGS add to them.
func (j job) buildArgs() []string {
	args := []string{"-tags=" + j.tags}
	if j.race {
		// The cipher of bcrypt is slow on purpose, and sees only bcrypt's own copies. The SDK's generated
		// clients are most of the code, and compile a third faster without the detector.
		args = append(args, "-race", "-gcflags=golang.org/x/crypto/blowfish=-race=false",
			"-gcflags=github.com/aws/aws-sdk-go-v2/service/...=-race=false -dwarf=false -l")
	}
	return append(args, j.packages...)
}

// command returns a command in the environment of the job's build.
func (j job) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if j.race {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
	}
	return cmd
}

// prepare installs and compiles what the job needs. That is outside of its time limit.
func (j job) prepare(ctx context.Context) error {
	var steps []*exec.Cmd
	for _, need := range slices.Concat(j.group.needs, j.needs) {
		steps = append(steps, exec.CommandContext(ctx, "test/scripts/install.sh", need))
	}
	steps = append(steps, j.command(ctx, "test/scripts/compile.sh", append([]string{"the tests", "-test"}, j.buildArgs()...)...))
	for _, cmd := range steps {
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s %s: %w", cmd.Args[0], cmd.Args[1], err)
		}
	}
	return nil
}

func prepareAll(ctx context.Context, jobs []job) error {
	for _, j := range jobs {
		if err := j.prepare(ctx); err != nil {
			return fmt.Errorf("%s: %w", j.name, err)
		}
	}
	return nil
}

// run runs the job's tests, and counts what they leave behind as failures.
func (j job) run(ctx context.Context, scratch *scratch, total *tally) error {
	if err := j.prepare(ctx); err != nil {
		return err
	}
	before, err := networkObjects()
	if err != nil {
		return err
	}
	start := time.Now()
	cpu, runErr := execute(ctx, j, scratch, total)
	leaked, err := networkLeaks(before)
	for _, left := range append(scratch.sweep(), leaked...) {
		total.fail(j.name+" left behind: "+left, nil)
	}
	fmt.Printf("    %s took %s and %s of CPU time\n", j.name, time.Since(start).Round(time.Second), cpu.Round(time.Second))
	return errors.Join(runErr, err)
}

func checkPrivileges(jobs []job) error {
	for _, j := range jobs {
		if j.group.root && os.Geteuid() != 0 {
			return fmt.Errorf("the group %s uses guests, mounts or network namespaces: run it as root", j.group.name)
		}
	}
	return nil
}

func printJobs(jobs []job) {
	for _, j := range jobs {
		fmt.Printf("  %-10s %s", j.group.name, j.name)
		if j.estimate > 0 {
			fmt.Printf(" (%s)", j.estimate)
		}
		fmt.Println()
	}
}

// execute runs one job in its own process group, so that all processes of the job can be ended together.
func execute(ctx context.Context, j job, scratch *scratch, total *tally) (cpu time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, j.limit)
	defer cancel()
	// A test that hangs prints its stacks before the job's limit. The lint runs go vet.
	args := []string{"test", "-json", "-vet=off", fmt.Sprint("-timeout=", j.limit*4/5)}
	cmd := j.command(ctx, "go", slices.Concat(args, j.buildArgs(), j.flags)...)
	cmd.Env = append(cmd.Env, "TMPDIR="+scratch.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 20 * time.Second
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return 0, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	before, r := len(total.failed), newReader(total)
	go r.reportProgress(ctx, len(j.packages))
	readErr := r.read(pipe)
	waitErr := cmd.Wait()
	if ctx.Err() == context.DeadlineExceeded {
		total.fail(fmt.Sprintf("%s: not done after %s", j.name, j.limit), nil)
	} else if waitErr != nil && len(total.failed) == before {
		total.fail(fmt.Sprintf("%s: %v", j.name, waitErr), r.loose)
	}
	return cpuTime(cmd.ProcessState), readErr
}
