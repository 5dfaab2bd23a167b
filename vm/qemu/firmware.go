package qemu

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Reasons why this host cannot run a guest.
var (
	ErrNoEmulator = errors.New("QEMU for this architecture is not installed")
	ErrNoFirmware = errors.New("UEFI firmware is not installed")
)

// Firmware is a UEFI in two files: the code, and a template of the variables. Each guest gets its own copy of the
// variables.
type Firmware struct {
	Code, Vars string
	Secure     bool // it enforces Secure Boot once keys are enrolled
}

// firmwares lists where distributions install UEFI, the preferred ones first. Builds with Secure Boot are only for
// the guests that ask for it, because they need SMM, which not every host's KVM has.
var firmwares = map[string][]Firmware{ //nolint:gochecknoglobals // a table, never written
	X86: {
		{Code: "/usr/share/OVMF/OVMF_CODE_4M.fd", Vars: "/usr/share/OVMF/OVMF_VARS_4M.fd"}, // Debian 12, Ubuntu 22.04 and later
		{Code: "/usr/share/OVMF/OVMF_CODE.fd", Vars: "/usr/share/OVMF/OVMF_VARS.fd"},       // Debian 11, Ubuntu 20.04
		{Code: "/usr/share/edk2/ovmf/OVMF_CODE.fd", Vars: "/usr/share/edk2/ovmf/OVMF_VARS.fd"},
		{Code: "/usr/share/edk2/x64/OVMF_CODE.4m.fd", Vars: "/usr/share/edk2/x64/OVMF_VARS.4m.fd"},
		{Code: "/usr/share/qemu/ovmf-x86_64-4m-code.bin", Vars: "/usr/share/qemu/ovmf-x86_64-4m-vars.bin"}, // SUSE
		// Some releases of RHEL have only this build. It needs SMM, but boots anything with these empty variables.
		{Code: "/usr/share/edk2/ovmf/OVMF_CODE.secboot.fd", Vars: "/usr/share/edk2/ovmf/OVMF_VARS.fd", Secure: true},
	},
	ARM: {
		{Code: "/usr/share/AAVMF/AAVMF_CODE.no-secboot.fd", Vars: "/usr/share/AAVMF/AAVMF_VARS.fd"},
		{Code: "/usr/share/AAVMF/AAVMF_CODE.fd", Vars: "/usr/share/AAVMF/AAVMF_VARS.fd"},
		{Code: "/usr/share/edk2/aarch64/QEMU_EFI-pflash.raw", Vars: "/usr/share/edk2/aarch64/vars-template-pflash.raw"},
		{Code: "/usr/share/qemu/aavmf-aarch64-code.bin", Vars: "/usr/share/qemu/aavmf-aarch64-vars.bin"}, // SUSE
	},
}

// secureFirmwares are the builds with Secure Boot, with templates that have Microsoft's keys.
var secureFirmwares = map[string][]Firmware{ //nolint:gochecknoglobals // a table, never written
	X86: {
		{Code: "/usr/share/OVMF/OVMF_CODE_4M.secboot.fd", Vars: "/usr/share/OVMF/OVMF_VARS_4M.ms.fd"},
		{Code: "/usr/share/edk2/ovmf/OVMF_CODE.secboot.fd", Vars: "/usr/share/edk2/ovmf/OVMF_VARS.secboot.fd"},
		{Code: "/usr/share/qemu/ovmf-x86_64-smm-ms-code.bin", Vars: "/usr/share/qemu/ovmf-x86_64-smm-ms-vars.bin"},
	},
	ARM: {{Code: "/usr/share/AAVMF/AAVMF_CODE.ms.fd", Vars: "/usr/share/AAVMF/AAVMF_VARS.ms.fd"}},
}

// FindFirmware returns this host's UEFI for an architecture. ErrNoFirmware names the package that provides it.
func FindFirmware(arch string) (Firmware, error) { return firstOf(firmwares[arch], arch) }

// FindSecureFirmware is FindFirmware for the build with Secure Boot.
func FindSecureFirmware(arch string) (Firmware, error) {
	f, err := firstOf(secureFirmwares[arch], arch)
	if err != nil {
		return f, fmt.Errorf("for Secure Boot, %w", err)
	}
	f.Secure = true
	return f, nil
}

// SecureArchs returns the architectures for which this host has firmware with Secure Boot.
func SecureArchs() []string {
	return slices.DeleteFunc([]string{X86, ARM}, func(arch string) bool {
		_, err := FindSecureFirmware(arch)
		return err != nil
	})
}

func firstOf(list []Firmware, arch string) (Firmware, error) {
	for _, f := range list {
		// A link can lead through directories that the guest's jail lacks, such as /etc/alternatives.
		if code, err := filepath.EvalSymlinks(f.Code); err == nil && exists(f.Vars) {
			f.Code = code
			return f, nil
		}
	}
	pkg := map[string]string{X86: "ovmf or edk2-ovmf", ARM: "qemu-efi-aarch64 or edk2-aarch64"}[arch]
	return Firmware{}, fmt.Errorf("%w: install the package %s", ErrNoFirmware, pkg)
}

// Emulates returns why this host cannot emulate guests of an architecture, or nil.
func Emulates(ctx context.Context, arch string) error {
	binary, err := FindEmulator(arch)
	if err != nil || arch != ARM { // guests for x86_64 can do without UEFI
		return err
	}
	if _, err := FindFirmware(arch); err != nil {
		return err
	}
	known, err := exec.CommandContext(ctx, binary, "-machine", "virt", "-cpu", "help").Output()
	if err == nil && !slices.Contains(strings.Fields(string(known)), armCPU) {
		err = fmt.Errorf("%w: %s is older than version 7.0 and does not support %s", ErrNoEmulator, binary, armCPU)
	}
	return err
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// FindEmulator returns the path of this host's QEMU for an architecture. ErrNoEmulator names the package that
// provides it.
func FindEmulator(arch string) (string, error) { return findEmulator(arch, "/usr/libexec/qemu-kvm") }

// findEmulator falls back to native, the only QEMU of RHEL and its rebuilds, which runs the host's architecture.
func findEmulator(arch, native string) (string, error) {
	name := map[string]string{X86: "qemu-system-x86_64", ARM: "qemu-system-aarch64"}[arch]
	pkg := map[string]string{X86: "qemu-system-x86", ARM: "qemu-system-arm"}[arch]
	if name == "" {
		return "", fmt.Errorf("%w: architecture %q", ErrSpec, arch)
	}
	path, err := exec.LookPath(name)
	if err != nil && arch == HostArch() {
		path, err = exec.LookPath(native)
		pkg += " or qemu-kvm-core"
	}
	if err != nil {
		return "", fmt.Errorf("%w: %s (package %s)", ErrNoEmulator, name, pkg)
	}
	return path, nil
}
