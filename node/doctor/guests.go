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
const noInstances = "Instances cannot run on this host. Other services are not affected."

// networks tries what VPCs need of the kernel.
func networks() Finding {
	if os.Geteuid() != 0 {
		return unknown("kernel", errors.New("the networking check requires root"))
	}
	if err := dataplane.Possible(); err != nil {
		return Finding{Check: "kernel", Grade: Warning, What: err.Error(), Costs: noInstances,
			Do: "Use a standard distribution kernel and load the missing module. In a container, grant the required privileges."}
	}
	return fine("kernel", "supports instance networking: namespaces, TAP devices, VXLAN, nftables")
}

// limits judges whether each instance can have its share of this host. supported is the kernel's part and delegated the service manager's, which
// need not be done before a daemon runs.
func limits(supported, delegated error, daemon bool) Finding {
	f := Finding{Check: "limits",
		Grade: Warning, Costs: "A busy instance can slow down the others and the daemon, or exhaust memory."}
	switch {
	case supported != nil:
		f.What, f.Do = supported.Error(), "Boot with cgroup v2, the default of current distributions: "+
			"set the kernel parameter `systemd.unified_cgroup_hierarchy=1`."
	case delegated != nil && daemon:
		f.What, f.Do = delegated.Error(), "Run `systemctl start hive-guests` (installed by the packages and "+
			"`make install`). Limits apply when an instance next starts."
	default:
		return fine("limits", "per-instance cgroups are available")
	}
	return f
}

// testedQEMU is the oldest version that Hive's tests run with.
const testedQEMU = 7

func emulation(ctx context.Context) []Finding {
	binary, err := qemu.FindEmulator(qemu.HostArch())
	if err != nil {
		return []Finding{{Check: "QEMU", Grade: Warning, What: err.Error(), Costs: noInstances,
			Do: "Install it, or remove the ec2 capability from the node."}}
	}
	out := []Finding{version(ctx, binary)}
	if _, err := qemu.FindFirmware(qemu.HostArch()); err != nil {
		out = append(out, Finding{Check: "firmware", Grade: Warning, What: err.Error(), Costs: "UEFI images cannot boot.",
			Do: "Install it."})
	}
	if _, err := exec.LookPath("qemu-img"); err != nil {
		out = append(out, Finding{Check: "qemu-img", Grade: Warning, What: "qemu-img is not installed",
			Costs: "`hive image import` supports raw images only.", Do: "Install the qemu-utils or qemu-img package."})
	}
	accel, why := qemu.Probe(ctx, binary)
	if accel != qemu.KVM {
		return append(out, Finding{Check: "KVM",
			Grade: Warning, What: why, Costs: "Instances are emulated, which is at least ten times slower.",
			Do: "Enable virtualization in the firmware (nested virtualization on a virtual machine), " +
				"and load the kvm_intel or kvm_amd module."})
	}
	return append(out, fine("KVM", "%s", why))
}

// otherArchitecture judges whether an architecture can be emulated that the node's configuration permits. missing is the reason if it cannot.
func otherArchitecture(arch string, missing error) Finding {
	if missing != nil {
		return Finding{Check: arch, Grade: Warning, What: missing.Error(),
			Costs: "Instances for " + arch + " cannot run on this host, although `hive config` enables them.",
			Do:    "Install it and restart the daemon."}
	}
	return fine(arch, "emulation is available")
}

// tpm judges whether instances can have a TPM. missing is the reason if there is no swtpm.
func tpm(binary string, missing error) Finding {
	if missing != nil {
		return Finding{Check: "TPM",
			Grade: Warning, What: missing.Error(), Costs: "Instances that require a TPM cannot run on this host.",
			Do: "Install the swtpm package and restart the daemon."}
	}
	return fine("TPM", "available (%s)", binary)
}

// secureBoot judges whether instances can have Secure Boot. missing is the reason if there is no firmware for it.
func secureBoot(f qemu.Firmware, missing error) Finding {
	if missing != nil {
		return Finding{Check: "Secure Boot",
			Grade: Warning, What: missing.Error(), Costs: "Instances with UEFI variables cannot run on this host.",
			Do: "Install it and restart the daemon."}
	}
	return fine("Secure Boot", "available (%s)", f.Code)
}

var versionNumber = regexp.MustCompile(`version (\d+)\.\d+(\.\d+)?`)

func version(ctx context.Context, binary string) Finding {
	text, err := exec.CommandContext(ctx, binary, "--version").Output()
	if err != nil {
		return unknown("QEMU", fmt.Errorf("%s: %w", binary, err))
	}
	found := versionNumber.FindStringSubmatch(string(text))
	if found == nil {
		return unknown("QEMU", fmt.Errorf("%s did not report a version", binary))
	}
	f := fine("QEMU", "%s", strings.TrimPrefix(found[0], "version "))
	if major, err := strconv.Atoi(found[1]); err != nil || major < testedQEMU {
		f.Grade, f.Costs, f.Do = Warning, "Instances may not start: Hive is not tested with this version.",
			fmt.Sprintf("Install version %d or later.", testedQEMU)
	}
	return f
}
