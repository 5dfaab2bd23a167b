package vm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"hive/fsm"
	"hive/vm/qemu"
)

func TestTheCPUOfAStartingGuest(t *testing.T) {
	const v2 = "qemu64,svm=off,cx16=on,lahf-lm=on,popcnt=on,pni=on,sse4.1=on,sse4.2=on,ssse3=on,enforce=on"
	const shared = v2 + ",host-phys-bits=on,host-phys-bits-limit=%d,kvm-pv-unhalt=on,pcid=on,topoext=on"
	for name, c := range map[string]struct {
		baseline string
		edit     func(*record)
		cpu      string
		threads  int
	}{
		"an older instance": {"", func(*record) {}, "host,topoext=on", 2},
		"no nesting":        {"", func(r *record) { r.Nested = new(false) }, "host,svm=off,topoext=on,vmx=off", 2},
		"one thread":        {"", func(r *record) { r.CPU = fsm.CPUOptions{Cores: 2, Threads: 1} }, "host", 1},
		"a baseline":        {"x86-64-v2", func(*record) {}, fmt.Sprintf(shared, 39), 2},
		"1 TiB":             {"x86-64-v2", func(r *record) { r.Memory = 1 << 20 }, fmt.Sprintf(shared, 42), 2},
		"nesting":           {"x86-64-v2", func(r *record) { r.Nested = new(true) }, "host,topoext=on", 2},
		"during an upgrade": {"x86-64-v2", func(r *record) { r.newCPU = false }, v2, 1},
	} {
		a := &Agent{host: host{processor: qemu.Processor{Nests: true, Vendor: qemu.AMD, Optional: 0b111, AddressBits: 48}}}
		a.cfg.Baseline, a.cfg.Threads = func() string { return c.baseline }, func(string) int { return 2 }
		a.cfg.Processors = func() []qemu.Processor {
			return []qemu.Processor{{Vendor: qemu.AMD, Optional: 0b1011, AddressBits: 39}, {Vendor: "GenuineIntel"}}
		}
		r := record{Instance: fsm.Instance{Arch: qemu.X86, VCPUs: 4, Memory: 512}, newCPU: true}
		c.edit(&r)
		cpu, err := a.chooseCPU(r, qemu.KVM)
		if err != nil {
			t.Fatal(err)
		}
		args, err := qemu.Spec{Arch: r.Arch, Accel: qemu.KVM, VCPUs: r.GuestVCPUs(), Memory: r.Memory, CPU: cpu}.Args()
		if err != nil {
			t.Fatal(err)
		}
		model, smp := args[slices.Index(args, "-cpu")+1], args[slices.Index(args, "-smp")+1]
		if model != c.cpu || !strings.HasSuffix(smp, fmt.Sprint("threads=", c.threads)) {
			t.Errorf("%s: -cpu %s -smp %s, want %s with %d threads", name, model, smp, c.cpu, c.threads)
		}
	}
}

func TestAGuestDoesNotMigrateToFewerAddressBits(t *testing.T) {
	for guest, want := range map[int]error{0: nil, 39: nil, 46: ErrImmovable} {
		if err := compareCPUs(qemu.CPU{AddressBits: 39}, qemu.CPU{AddressBits: guest}); !errors.Is(err, want) {
			t.Errorf("%d bits: %v, want %v", guest, err, want)
		}
	}
}
