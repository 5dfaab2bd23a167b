//go:build system

package qemu

import (
	"errors"
	"strings"
	"testing"
)

func TestMissingPartsAreNamedWithTheirPackage(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := FindEmulator(ARM); !errors.Is(err, ErrNoEmulator) || !strings.Contains(err.Error(), "qemu-system-arm") {
		t.Errorf("emulator: %v", err)
	}
	if err := Emulates(t.Context(), ARM); !errors.Is(err, ErrNoEmulator) {
		t.Errorf("emulation without the emulator: %v", err)
	}
	if _, err := FindEmulator("vax"); !errors.Is(err, ErrSpec) {
		t.Errorf("architecture: %v", err)
	}
	if _, err := FindFirmware("vax"); !errors.Is(err, ErrNoFirmware) {
		t.Errorf("firmware: %v", err)
	}
	if f, err := FindFirmware(X86); err != nil || f.Code == f.Vars {
		t.Errorf("%+v, %v", f, err)
	}
}
