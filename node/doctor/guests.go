package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"hive/net/dataplane"
	"hive/vm/qemu"
)

// noInstances is what a host costs that lacks a part for instances.
const noInstances = "No instance can run here. S3 and all else work."

// networks tries what VPCs need of the kernel.
func networks() Finding {
	if os.Geteuid() != 0 {
		return unknown("kernel", errors.New("networks can be tried by root only"))
	}
	if err := dataplane.Possible(); err != nil {
		return Finding{Check: "kernel", Grade: Warning, What: err.Error(), Costs: noInstances,
			Do: "Use a distribution's usual kernel, and load the module that is named. In a container, give it the rights."}
	}
	return fine("kernel", "has what networks of instances need: namespaces, taps, VXLAN, nftables")
}

// limits judges whether each instance can have its share of this host. supported is the kernel's part and delegated the service manager's, which
// need not be done before a daemon runs.
func limits(supported, delegated error, daemon bool) Finding {
	f := Finding{Check: "limits", Grade: Warning, Costs: "A busy instance can slow down the others and the daemon, or take all memory."}
	switch {
	case supported != nil:
		f.What, f.Do = supported.Error(), "Boot with cgroup v2, the default of current distributions: the kernel's parameter `systemd.unified_cgroup_hierarchy=1`."
	case delegated != nil && daemon:
		f.What, f.Do = delegated.Error(), "`systemctl start hive-guests`, which packages and `make install` bring. Instances get their limits at their next start."
	default:
		return fine("limits", "each instance can have a cgroup of its own")
	}
	return f
}

// testedQEMU is the oldest version that Hive's tests run with.
const testedQEMU = 7

func emulation(ctx context.Context) []Finding {
	binary, err := qemu.FindEmulator(qemu.HostArch())
	if err != nil {
		return []Finding{{Check: "QEMU", Grade: Warning, What: err.Error(), Costs: noInstances, Do: "Install it, or take the capability ec2 from the node."}}
	}
	out := []Finding{version(ctx, binary)}
	if _, err := qemu.FindFirmware(qemu.HostArch()); err != nil {
		out = append(out, Finding{Check: "firmware", Grade: Warning, What: err.Error(), Costs: "Images that boot by UEFI do not start.", Do: "Install it."})
	}
	if _, err := exec.LookPath("qemu-img"); err != nil {
		out = append(out, Finding{Check: "qemu-img", Grade: Warning, What: "qemu-img is not installed", Costs: "`hive image import` takes raw images only.", Do: "Install the package qemu-utils, or qemu-img."})
	}
	accel, why := qemu.Probe(ctx, binary)
	if accel != qemu.KVM {
		return append(out, Finding{Check: "KVM", Grade: Warning, What: why, Costs: "Instances are emulated, which is ten times slower or more.",
			Do: "Turn on virtualisation in the firmware, or nested virtualisation if this is a virtual machine, and load the module kvm_intel or kvm_amd."})
	}
	return append(out, fine("KVM", "%s", why))
}

// otherArchitecture judges whether an architecture can be emulated that the node's configuration permits. missing is the reason if it cannot.
func otherArchitecture(arch string, missing error) Finding {
	if missing != nil {
		return Finding{Check: arch, Grade: Warning, What: missing.Error(), Costs: "Instances for " + arch + " do not run here, though `hive config` permits them.",
			Do: "Install it, and start the daemon again."}
	}
	return fine(arch, "instances for it can be emulated")
}

// tpm judges whether instances can have a TPM. missing is the reason if there is no swtpm.
func tpm(binary string, missing error) Finding {
	if missing != nil {
		return Finding{Check: "TPM", Grade: Warning, What: missing.Error(), Costs: "Instances of images with a TPM do not run here.",
			Do: "Install the package swtpm, and start the daemon again."}
	}
	return fine("TPM", "instances can have one, by %s", binary)
}

// secureBoot judges whether instances can have Secure Boot. missing is the reason if there is no firmware for it.
func secureBoot(f qemu.Firmware, missing error) Finding {
	if missing != nil {
		return Finding{Check: "Secure Boot", Grade: Warning, What: missing.Error(), Costs: "Instances of images with UEFI variables do not run here.",
			Do: "Install it, and start the daemon again."}
	}
	return fine("Secure Boot", "instances can have it, by %s", f.Code)
}

var versionNumber = regexp.MustCompile(`version (\d+)\.\d+(\.\d+)?`)

func version(ctx context.Context, binary string) Finding {
	text, err := exec.CommandContext(ctx, binary, "--version").Output()
	if err != nil {
		return unknown("QEMU", fmt.Errorf("%s: %w", binary, err))
	}
	found := versionNumber.FindStringSubmatch(string(text))
	if found == nil {
		return unknown("QEMU", fmt.Errorf("%s tells no version", binary))
	}
	f := fine("QEMU", "%s", strings.TrimPrefix(found[0], "version "))
	if major, err := strconv.Atoi(found[1]); err != nil || major < testedQEMU {
		f.Grade, f.Costs, f.Do = Warning, "Instances may not start: Hive is not tested with it.", fmt.Sprintf("Install version %d or later.", testedQEMU)
	}
	return f
}
