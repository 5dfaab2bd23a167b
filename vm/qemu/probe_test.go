//go:build system

package qemu

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"
)

func emulator(t *testing.T) string {
	t.Helper()
	binary, err := FindEmulator(X86)
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

func TestProbesGuestComesToItsEndByTranslation(t *testing.T) {
	for _, arch := range []string{X86, ARM} {
		binary, err := FindEmulator(arch)
		if err != nil {
			t.Fatal(err)
		}
		took, err := trialOf(arch).run(t.Context(), binary, TCG, "max")
		if err != nil {
			t.Errorf("%s: %v", arch, err)
		}
		t.Log(arch, took)
	}
}

func TestBothArchitecturesAreEmulated(t *testing.T) {
	for _, arch := range []string{X86, ARM} {
		if err := Emulates(t.Context(), arch); err != nil {
			t.Error(err)
		}
	}
}

func TestAnARMGuestThatStopsTooEarlyHasNotComeToItsEnd(t *testing.T) {
	binary, err := FindEmulator(ARM)
	if err != nil {
		t.Fatal(err)
	}
	off := trialOf(ARM)
	off.code = "000180520080b072020000d4" // it only switches the machine off
	if _, err := off.run(t.Context(), binary, TCG, "max"); err == nil {
		t.Error("it printed nothing, and passes")
	}
}

func TestProbeAnswersAsItsGuestDid(t *testing.T) {
	binary := emulator(t)
	accel, why := Probe(t.Context(), binary)
	t.Log(accel, why)
	if why == "" || strings.Contains(why, "\n") {
		t.Errorf("why is %q, not a line", why)
	}
	if _, err := os.Stat("/dev/kvm"); err != nil {
		if accel != TCG {
			t.Errorf("%s without /dev/kvm", accel)
		}
		return
	}
	if _, err := trialOf(HostArch()).run(t.Context(), binary, KVM, "host"); (err == nil) != (accel == KVM) {
		t.Errorf("the guest: %v, the answer: %s", err, accel)
	}
}

func TestProbeOfAGuestThatNeverEndsTakesItsTimeOnly(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err := trialOf(X86).run(ctx, emulator(t), TCG, "486") // without long mode the guest faults for ever
	if err == nil {
		t.Fatal("a guest without long mode ended")
	}
	t.Log(err)
}

// The kernel enforces the limit, so it also ends a guest whose daemon was killed.
func TestProbeOfAGuestThatNeverEndsTakesLittleProcessorTime(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	_, err := trialOf(X86).run(t.Context(), emulator(t), TCG, "486")
	if err == nil || !strings.Contains(err.Error(), "CPU time") && !strings.Contains(err.Error(), probeTime.String()) {
		t.Errorf("error is %v", err)
	}
	if left, err := os.ReadDir(os.TempDir()); err != nil || len(left) > 0 {
		t.Errorf("%v is left, %v", left, err)
	}
}

func TestAnEmulatorThatCannotStartIsNamed(t *testing.T) {
	_, err := trialOf(X86).run(t.Context(), emulator(t), TCG, "no-such-processor")
	if err == nil || !strings.Contains(err.Error(), "no-such-processor") {
		t.Errorf("error is %v", err)
	}
}

func TestSandboxIsProbed(t *testing.T) {
	if err := Works(t.Context(), nil, emulator(t), TCG, true); err != nil {
		t.Errorf("distributions build QEMU with the sandbox: %v", err)
	}
	if Works(t.Context(), nil, "/bin/false", TCG, true) == nil {
		t.Error("works without an emulator")
	}
}
