package qemu

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestRHELsQEMUIsFoundForTheHostsArchitectureOnly(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	native := filepath.Join(t.TempDir(), "qemu-kvm")
	if err := os.WriteFile(native, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, arch := range []string{X86, ARM} {
		path, err := findEmulator(arch, native)
		if own := arch == HostArch(); own != (path == native) || own == errors.Is(err, ErrNoEmulator) {
			t.Errorf("%s: %q, %v", arch, path, err)
		}
	}
}

func TestFirmwareOfRPMHostsIsFound(t *testing.T) {
	for code, vars := range map[string]string{
		"OVMF/OVMF_CODE.fd":              "OVMF/OVMF_VARS.fd",
		"edk2/ovmf/OVMF_CODE.secboot.fd": "edk2/ovmf/OVMF_VARS.fd",
		"qemu/ovmf-x86_64-4m-code.bin":   "qemu/ovmf-x86_64-4m-vars.bin",
	} {
		root := t.TempDir()
		share, target := root+"/usr/share/", root+"/target"
		err := errors.Join(os.MkdirAll(filepath.Dir(share+code), 0o755), os.WriteFile(target, nil, 0o644),
			os.Symlink(target, share+code), os.Symlink(target, share+vars))
		if err != nil {
			t.Fatal(err)
		}
		list := slices.Clone(firmwares[X86])
		for i, f := range list {
			list[i].Code, list[i].Vars = root+f.Code, root+f.Vars
		}
		f, err := firstOf(list, X86)
		if err != nil || filepath.Base(f.Code) != "target" || f.Secure != strings.Contains(code, "secboot") {
			t.Errorf("%s: %+v, %v", code, f, err)
		}
	}
}

// RHEL builds QEMU with few devices. Look for a new one in configs/devices/*/*-rh-devices.mak of its qemu-kvm
// sources before you add it here.
func TestGuestsUseOnlyDevicesThatRHELHas(t *testing.T) {
	const both = "pcie-root-port vfio-pci virtio-blk-pci virtio-net-pci virtio-rng-pci virtio-serial-pci virtserialport "
	known := map[string]string{
		X86: both + "VGA e1000 ich9-ahci ide-cd ide-hd isa-debug-exit pvpanic qemu-xhci tpm-crb usb-tablet",
		ARM: both + "pvpanic-pci tpm-tis-device",
	}
	driver := regexp.MustCompile(`-device\n(?:\{.*"driver":")?([\w-]+)`)
	for name, spec := range specs() {
		args, err := spec.Args()
		found := driver.FindAllStringSubmatch(strings.Join(append(args, trialOf(spec.Arch).args...), "\n"), -1)
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: %d devices, %v", name, len(found), err)
		}
		for _, match := range found {
			if !slices.Contains(strings.Fields(known[spec.Arch]), match[1]) {
				t.Errorf("%s uses %s", name, match[1])
			}
		}
	}
}

func TestADeprecationDoesNotHideTheProblem(t *testing.T) {
	if got := firstProblem("warning: CPU model qemu64-x86_64-cpu is deprecated\nno avx2\nfailed\n"); got != "no avx2" {
		t.Error(got)
	}
}
