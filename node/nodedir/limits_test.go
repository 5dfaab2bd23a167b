package nodedir

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"hive/node/cluster"
	"hive/vm/qemu"
)

// other returns the architecture that this host has to emulate.
func other() string {
	if qemu.HostArch() == qemu.X86 {
		return qemu.ARM
	}
	return qemu.X86
}

func TestANodeTellsNoArchitectureThatItCannotEmulate(t *testing.T) {
	if got, err := (Limits{}).Archs(t.Context()); err != nil || (got == nil) != (qemu.HostArch() == qemu.X86) {
		t.Errorf("without emulation: %v, %v", got, err) // x86_64 alone needs no words
	}
	t.Setenv("PATH", t.TempDir())
	if got, err := (Limits{Emulate: []string{other()}}).Archs(t.Context()); !errors.Is(err, qemu.ErrNoEmulator) || slices.Contains(got, other()) {
		t.Errorf("without the emulator: %v, %v", got, err)
	}
}

func TestOnlyAnotherArchitectureIsEmulated(t *testing.T) {
	for _, arch := range []string{qemu.HostArch(), "vax", ""} {
		if err := (Limits{Emulate: []string{arch}}).Validate(); !errors.Is(err, cluster.ErrBadInput) {
			t.Errorf("%q: %v", arch, err)
		}
	}
	if err := (Limits{Emulate: []string{other()}}).Validate(); err != nil {
		t.Error(err)
	}
}

// TestAChoiceAgainstEmulationIsKept tells the node.json of this version from that of earlier ones, whose arm64 nodes had guests of x86_64.
func TestAChoiceAgainstEmulationIsKept(t *testing.T) {
	raw, err := json.Marshal(Limits{}.ForNewNode())
	if err != nil {
		t.Fatal(err)
	}
	var now, earlier Limits
	if err := errors.Join(json.Unmarshal(raw, &now), json.Unmarshal([]byte(`{"vcpus":4}`), &earlier)); err != nil {
		t.Fatal(err)
	}
	if now.Emulate == nil || earlier.Emulate != nil {
		t.Errorf("%s becomes %#v", raw, now)
	}
}
