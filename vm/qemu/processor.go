package qemu

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"time"
)

// AMD is a value of Processor.Vendor.
const AMD = "AuthenticAMD"

// optionalFlags are features outside the microarchitecture levels, which a baseline includes if all hosts have them.
// Nodes exchange them by position, so the list only grows at its end.
var optionalFlags = []string{
	"kvm-pv-unhalt", "pcid", "invpcid", "pdpe1gb",
	"spec-ctrl", "stibp", "ssbd", "md-clear", // Intel's speculation controls
	"ibpb", "ibrs", "amd-stibp", "amd-ssbd", "virt-ssbd", // AMD's
}

// Processor is what a host can offer its x86_64 guests. Without KVM, only Nests is set.
type Processor struct {
	Nests       bool // guests can run hypervisors
	Vendor      string
	Optional    uint64 // a bit for each of optionalFlags
	AddressBits int
}

// SharedWith reduces p to what all processors of its vendor have. Guests never migrate between vendors.
func (p Processor) SharedWith(others []Processor) Processor {
	for _, other := range others {
		if other.Vendor == p.Vendor {
			p.Optional &= other.Optional
			p.AddressBits = min(p.AddressBits, other.AddressBits)
		}
	}
	return p
}

// Flags returns the names of the optional features.
func (p Processor) Flags() (names []string) {
	for bit, name := range optionalFlags {
		if p.Optional&(1<<bit) != 0 {
			names = append(names, name)
		}
	}
	return names
}

var addressSizes = regexp.MustCompile(`address sizes\s*: (\d+) bits physical`)

// HostProcessor asks QEMU, because KVM passes on only some features of the host, and emulates others.
func HostProcessor(ctx context.Context, binary, accel string) (Processor, error) {
	if HostArch() != X86 || accel != KVM {
		return Processor{Nests: HostArch() == X86}, nil // TCG implements SVM
	}
	features, err := widestModel(ctx, binary, accel)
	if err != nil {
		return Processor{}, err
	}
	p := Processor{
		Nests: features["svm"] == true || features["vmx"] == true, Vendor: fmt.Sprint(features["vendor"]),
		AddressBits: DefaultAddressBits,
	}
	for bit, name := range optionalFlags {
		if features[name] == true {
			p.Optional |= 1 << bit
		}
	}
	cpuinfo, err := os.ReadFile("/proc/cpuinfo")
	if m := addressSizes.FindSubmatch(cpuinfo); m != nil {
		p.AddressBits, err = strconv.Atoi(string(m[1]))
	}
	return p, err
}

// widestModel returns the properties of the CPU model with all features of an accelerator.
func widestModel(ctx context.Context, binary, accel string) (map[string]any, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	// Without a machine, KVM has no interrupt controller and QEMU hides the features that need one.
	cmd := exec.CommandContext(ctx, binary, "-no-user-config", "-nodefaults", "-S", "-display", "none",
		"-machine", "q35", "-accel", accel, "-cpu", "max", "-qmp", "stdio")
	commands, err := cmd.StdinPipe() // stays open, because QEMU drops the queued commands at its end
	if err != nil {
		return nil, err
	}
	_, err = io.WriteString(commands, `{"execute": "qmp_capabilities"}
		{"execute": "query-cpu-model-expansion", "arguments": {"type": "static", "model": {"name": "max"}}}
		{"execute": "quit"}`)
	output, failed := cmd.Output()
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	for messages := json.NewDecoder(bytes.NewReader(output)); ; {
		var m struct {
			Return struct {
				Model struct{ Props map[string]any }
			}
		}
		if err := messages.Decode(&m); err != nil {
			return nil, fmt.Errorf("no CPU model in %q: %w", output, err)
		}
		if m.Return.Model.Props != nil {
			return m.Return.Model.Props, nil
		}
	}
}
