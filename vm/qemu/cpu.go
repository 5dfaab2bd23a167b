package qemu

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
)

// Features that the microarchitecture levels of the x86-64 psABI add to QEMU's model qemu64. Every processor of level
// 3 also has the instructions for AES-GCM.
const (
	level2 = "cx16 lahf-lm popcnt pni sse4.1 sse4.2 ssse3"
	level3 = level2 + " abm aes avx avx2 bmi1 bmi2 f16c fma movbe pclmulqdq xsave"
	level4 = level3 + " avx512bw avx512cd avx512dq avx512f avx512vl"
)

var baselines = map[string]string{"x86-64-v2": level2, "x86-64-v3": level3, "x86-64-v4": level4}

// CPU selects the processor of an x86_64 guest. The zero value has every feature that the accelerator offers.
type CPU struct {
	Baseline string `json:"baseline,omitempty"` // a microarchitecture level, such as x86-64-v3
	// Properties override the model's. An incoming guest gets those that it had on the source.
	Properties map[string]string `json:"properties,omitempty"`
}

// cpu returns the value of -cpu.
func (s Spec) cpu() string {
	var model string
	switch {
	case s.Arch == X86 && s.CPU.Baseline != "":
		model = "qemu64,svm=off," + strings.ReplaceAll(baselines[s.CPU.Baseline], " ", "=on,") + "=on"
		if !s.Incoming { // the agent compares the features of an incoming guest, and names the missing ones
			model += ",enforce=on"
		}
	case s.Accel == KVM:
		model = "host"
	case s.Arch == X86:
		model = "max,la57=off" // with 5-level page tables, QEMU 7.2 makes Linux 6.12 crash when it loads modules
	default:
		model = armCPU
	}
	properties := maps.Clone(s.CPU.Properties)
	delete(properties, "vendor") // overriding it would hide a difference that guests do not survive
	return model + options(properties)
}

// options formats properties as the continuation of an option list.
func options(properties map[string]string) string {
	var out strings.Builder
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		fmt.Fprintf(&out, ",%s=%s", name, comma(properties[name]))
	}
	return out.String()
}

// CheckBaseline returns an error with QEMU's reason unless x86_64 guests on this host can have the baseline.
func CheckBaseline(ctx context.Context, binary, accel, baseline string) error {
	if baselines[baseline] == "" {
		return fmt.Errorf("%w: CPU baseline %q", ErrSpec, baseline)
	}
	spec := Spec{Arch: X86, Accel: accel, CPU: CPU{Baseline: baseline}}
	cmd := exec.CommandContext(ctx, binary, "-no-user-config", "-nodefaults", "-S", "-display", "none",
		"-machine", "q35", "-accel", accel, "-cpu", spec.cpu(), "-monitor", "stdio")
	cmd.Stdin = strings.NewReader("quit\n")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, firstProblem(stderr.String()))
	}
	return nil
}

// firstProblem returns QEMU's first message that is not about a deprecation. RHEL's QEMU prints one for qemu64.
func firstProblem(output string) string {
	for line := range strings.Lines(output) {
		if !strings.Contains(line, "is deprecated") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}
