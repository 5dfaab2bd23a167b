package qemu

import (
	"fmt"
	"math/bits"
	"strconv"

	"hive/vm/vfio"
)

const (
	// maxGPUs is the number of ports that fit into one device of bus 0, which is gpuPortsAt.
	maxGPUs    = 8
	gpuPortsAt = 0x14
	// usualWindow is the address space that OVMF has for the 64-bit regions of devices, in MiB.
	usualWindow = 32 << 10
)

// addGPUs adds the host's devices, each in a PCI Express slot of its own, as their drivers expect.
func (s Spec) addGPUs(a *args) {
	var regions int64
	for i, d := range s.GPUs {
		slot := MaxDisks + nicPorts + i
		a.add("-device", fmt.Sprintf("pcie-root-port,id=gpuport%d,chassis=%d,port=%d,bus=pcie.0,addr=0x%x.%d,multifunction=on,hotplug=off", i, slot+1, slot, gpuPortsAt, i))
		for function, dir := range d.Functions {
			a.add("-device", fmt.Sprintf("vfio-pci,id=gpu%d-%d,sysfsdev=%s,bus=gpuport%d,addr=0.%d,multifunction=on", i, function, comma(dir), i, function))
		}
		regions += d.Memory >> 20
	}
	// Each region is aligned to its size, which can waste as much again.
	if 2*regions > usualWindow {
		a.add("-fw_cfg", "name=opt/ovmf/X-PciMmio64Mb,string="+strconv.FormatInt(1<<bits.Len64(uint64(2*regions)), 10))
	}
}

// HostFiles returns what QEMU opens for the guest's GPUs: directories in sysfs, and devices in /dev.
func (s Spec) HostFiles() (dirs, devices []string) {
	for _, d := range s.GPUs {
		dirs, devices = append(dirs, d.Functions...), append(devices, d.Group)
	}
	if len(s.GPUs) > 0 {
		devices = append(devices, vfio.Container)
	}
	return dirs, devices
}

// Locked returns how many bytes of memory QEMU has to be able to lock. A GPU reaches the guest's memory without the host's processor, so all of
// that stays in its place, and with it the memory of the firmware and the screen.
func (s Spec) Locked() uint64 {
	if len(s.GPUs) == 0 {
		return 0
	}
	return uint64(s.Memory+256) << 20
}
