package nodedir

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"hive/node/cluster"
	"hive/vm/qemu"
)

// Limits is a node's capacity for guests. Zero values are derived from the host.
type Limits struct {
	VCPUs     int   `json:"vcpus,omitempty"`      // total for instances
	MemoryMiB int64 `json:"memory_mib,omitempty"` // total for instances
	VXLANPort int   `json:"vxlan_port,omitempty"` // UDP port of the tunnels between nodes
	// Emulate are architectures that guests can have besides the host's. Nil comes from earlier versions, which took
	// all hosts for x86_64.
	Emulate []string `json:"emulate,omitzero"`
	GPUs    GPUs     `json:"gpus,omitempty"`
	// Accelerator is "tcg" to emulate guests even on a node that has, or has had, KVM.
	Accelerator string `json:"accelerator,omitempty"`
}

const (
	// vcpusPerCore is the overcommitment of cores. Most guests are idle.
	vcpusPerCore = 4
	// DefaultVXLANPort is IANA's port for VXLAN (RFC 7348).
	DefaultVXLANPort = 4789
)

// WithDefaults derives missing limits from the host. Each core is counted four times and memory once. A fifth of the
// memory, but at least 1 GiB, stays for the host itself and for the cache of volumes, which uses an eighth at most.
func (l Limits) WithDefaults() (Limits, error) {
	if l.VCPUs == 0 {
		l.VCPUs = vcpusPerCore * runtime.NumCPU()
	}
	if l.VXLANPort == 0 {
		l.VXLANPort = DefaultVXLANPort
	}
	if l.MemoryMiB == 0 {
		total, err := hostMemory()
		if err != nil {
			return l, err
		}
		l.MemoryMiB = max(0, total-max(1<<10, total/5))
	}
	if l.Emulate == nil && qemu.HostArch() != qemu.X86 {
		l.Emulate = []string{qemu.X86} // such guests may be there
	}
	return l, nil
}

// ForNewNode returns the limits of a new node.
func (l Limits) ForNewNode() Limits {
	if l.Emulate == nil {
		l.Emulate = []string{}
	}
	return l
}

// Archs returns the guest architectures to advertise, or nil if that is only x86_64. An architecture whose emulator is
// missing is omitted and reported in the error.
func (l Limits) Archs(ctx context.Context) (out []string, err error) {
	out = []string{qemu.HostArch()}
	for _, arch := range l.Emulate {
		if missing := qemu.Emulates(ctx, arch); missing != nil {
			err = errors.Join(err, missing)
		} else if !slices.Contains(out, arch) {
			out = append(out, arch)
		}
	}
	if len(out) == 1 && out[0] == qemu.X86 {
		return nil, err
	}
	return out, err
}

// HostLimits returns this host's default capacity for guests.
func HostLimits() (Limits, error) { return Limits{}.WithDefaults() }

func (l Limits) Validate() error {
	if l.VCPUs < 0 || l.MemoryMiB < 0 || l.VXLANPort < 0 || l.VXLANPort > 65535 {
		return fmt.Errorf("node limits must not be negative: %+v", l)
	}
	for _, arch := range l.Emulate {
		if arch == qemu.HostArch() {
			return fmt.Errorf("%w: %s is this host's native architecture and needs no emulation", cluster.ErrBadInput, arch)
		}
		if arch != qemu.X86 && arch != qemu.ARM {
			return fmt.Errorf("%w: unsupported architecture %q: specify %s or %s", cluster.ErrBadInput, arch, qemu.X86, qemu.ARM)
		}
	}
	if l.Accelerator != "" && l.Accelerator != qemu.TCG {
		return fmt.Errorf("%w: invalid accelerator %q: specify tcg, or nothing for KVM", cluster.ErrBadInput, l.Accelerator)
	}
	return l.GPUs.Validate()
}

// hostMemory returns the host's memory in MiB (proc_meminfo(5)).
func hostMemory() (int64, error) {
	f, err := os.Open("/proc/meminfo")
	if err != nil {
		return 0, err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		if rest, ok := strings.CutPrefix(lines.Text(), "MemTotal:"); ok {
			kib, err := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(rest, "kB")), 10, 64)
			return kib >> 10, err
		}
	}
	return 0, errors.Join(lines.Err(), errors.New("/proc/meminfo has no MemTotal"))
}
