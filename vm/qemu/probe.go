package qemu

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// HostArch returns this host's architecture, with EC2's name.
func HostArch() string {
	if runtime.GOARCH == "arm64" {
		return ARM
	}
	return X86
}

// Works tells whether the emulator starts behind the words of wrap, and in the seccomp sandbox of guests if sandboxed is set. QEMU may be built
// without it.
func Works(ctx context.Context, wrap []string, binary, accel string, sandboxed bool) error {
	words := append(slices.Clone(wrap), binary, "-no-user-config", "-nodefaults", "-machine", "none", "-accel", accel, "-display", "none", "-monitor", "stdio")
	if sandboxed {
		words = append(words, "-sandbox", sandbox)
	}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...) //nolint:gosec // the agent's own words
	cmd.Stdin = strings.NewReader("quit\n")
	output, err := cmd.CombinedOutput()
	if err != nil {
		lines := strings.Split(strings.TrimSpace(string(output)), "\n")
		return fmt.Errorf("%w: %s", err, lines[len(lines)-1])
	}
	return nil
}

// probeTime is the time limit of the probe's guest. The whole probe takes less than 5 s.
const probeTime = 4 * time.Second

// probeCPU is the limit of processor time in seconds. The kernel enforces it, even if the daemon has ended. On a busy
// host it is a better measure than the clock: with TCG the whole probe takes less than one second.
const probeCPU = 2

// Probe finds out whether a guest really runs under KVM on this host. It starts a small guest with the agent's usual
// options and a short time limit, or returns what such a guest has told since the host's start. why explains the result
// in one line.
func Probe(ctx context.Context, binary string) (accel, why string) {
	if kvm, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0); err != nil {
		return TCG, "KVM cannot be used: " + err.Error()
	} else if err := kvm.Close(); err != nil {
		return TCG, "KVM cannot be used: " + err.Error()
	}
	return remembered(ctx, answerFile, binary, "/dev/kvm", func() (accel, why string, keep bool) {
		took, err := trialOf(HostArch()).run(ctx, binary, KVM, "host")
		if err != nil {
			return TCG, "KVM is present but cannot run a guest: " + err.Error(), ctx.Err() == nil && took < probeTime // later, the host may be less busy
		}
		return KVM, fmt.Sprintf("a test guest ran in %d ms", took.Milliseconds()), true
	})
}

// run runs the probe's guest to its end. It leaves nothing behind, even if this process is killed meanwhile.
func (g trial) run(ctx context.Context, binary, accel, cpu string) (took time.Duration, err error) {
	file, err := g.file()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, append([]string{"-no-user-config", "-nodefaults", "-display", "none", "-accel", accel, "-cpu", cpu, "-m", "64"}, g.args...)...)
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.WaitDelay, cmd.ExtraFiles = time.Second, []*os.File{file}
	begin := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	limited := errors.Join(
		unix.Prlimit(cmd.Process.Pid, unix.RLIMIT_CPU, &unix.Rlimit{Cur: probeCPU, Max: probeCPU}, nil),
		unix.Prlimit(cmd.Process.Pid, unix.RLIMIT_CORE, &unix.Rlimit{}, nil)) // no core dump: QEMU may abort
	if limited != nil {
		cancel()
	}
	err = cmd.Wait()
	took = time.Since(begin)
	var exit *exec.ExitError
	switch {
	case limited != nil:
		return took, errors.Join(limited, err)
	case cmd.ProcessState != nil && cmd.ProcessState.ExitCode() == g.exit && strings.Contains(output.String(), g.says):
		return took, nil
	case ctx.Err() != nil:
		return took, fmt.Errorf("the test guest did not finish within %s", probeTime)
	case errors.As(err, &exit) && exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL:
		return took, fmt.Errorf("the test guest did not finish within %d s of CPU time", probeCPU)
	case err == nil:
		err = errors.New("exited prematurely")
	}
	words, _, _ := strings.Cut(strings.TrimSpace(output.String()), "\n")
	return took, fmt.Errorf("%w: %s", err, strings.TrimPrefix(words, filepath.Base(binary)+": "))
}
