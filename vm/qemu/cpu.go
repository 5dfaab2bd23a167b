package qemu

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strconv"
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

// hyperV are the enlightenments for Windows that depend on no feature of the host's CPU, and so allow migration.
const hyperV = ",hv-relaxed=on,hv-vapic=on,hv-spinlocks=0x1fff,hv-time=on,hv-reset=on,hv-vpindex=on,hv-runtime=on," +
	"hv-synic=on,hv-stimer=on,hv-ipi=on"

// DefaultAddressBits is the physical address width of QEMU's named and emulated x86_64 processors.
const DefaultAddressBits = 40

// CPU selects the processor of a guest. The zero value has every feature that the accelerator offers.
type CPU struct {
	Baseline string `json:"baseline,omitempty"` // a microarchitecture level, such as x86-64-v3
	// Properties override the model's. An incoming guest gets those that it had on the source.
	Properties map[string]string `json:"properties,omitempty"`
	Flags      []string          `json:"flags,omitempty"`      // features in addition to the model's
	NoNesting  bool              `json:"no_nesting,omitempty"` // hides the virtualization extensions
	HyperV     bool              `json:"hyperv,omitempty"`     // needs KVM
	Threads    int               `json:"threads,omitempty"`    // per core; 0: one
	// AddressBits is the physical address width. Under KVM, a host with fewer bits gives the guest only those.
	AddressBits int    `json:"address_bits,omitempty"`
	GIC         string `json:"gic,omitempty"` // version of arm64's interrupt controller; "": the host's newest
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
	if s.CPU.HyperV {
		model += hyperV
	}
	properties := map[string]string{}
	for _, flag := range s.CPU.Flags {
		properties[flag] = "on"
	}
	if s.CPU.NoNesting {
		properties["svm"], properties["vmx"] = "off", "off"
	}
	if width := s.CPU.AddressBits; width > 0 && s.Accel == KVM {
		properties["host-phys-bits"], properties["host-phys-bits-limit"] = "on", strconv.Itoa(width)
	} else if width > 0 {
		properties["phys-bits"] = strconv.Itoa(width)
	}
	maps.Copy(properties, s.CPU.Properties)
	delete(properties, "vendor") // overriding it would hide a difference that guests do not survive
	return model + options(properties)
}

// topology returns the value of -smp.
func (s Spec) topology() string {
	threads := s.CPU.Threads
	if threads == 0 || s.VCPUs%threads != 0 {
		threads = 1
	}
	return fmt.Sprintf("%d,sockets=1,cores=%d,threads=%d", s.VCPUs, s.VCPUs/threads, threads)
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
