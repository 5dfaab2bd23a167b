//go:build system && nightly

package test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"hive/test/guest"
)

// hostInit is the first process of the emulated host. It binds two devices to vfio-pci as an operator does,
// and runs tests of package vm.
const hostInit = `#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin:/usr/bin
for device in 0000:00:08.0 0000:00:09.0; do
  echo vfio-pci >/sys/bus/pci/devices/$device/driver_override
  echo $device >/sys/bus/pci/drivers_probe
done
/usr/bin/vm.test -test.v \
  -test.run '^TestAGuest(GetsADeviceOfItsHostAndNoOther|MigratesBetweenHostsWithAndWithoutVhost)$'
echo "ENDED WITH $?"
poweroff -f
`

// TestDevicesGoToGuestsOfAnEmulatedHost runs the agent for instances on a distribution's kernel with an emulated IOMMU, because the host of the tests
// may have none, and has no device to spare. The kernel also has vhost-net.
// The guest's root has this host's QEMU.
//
//hive:test guests 15m
func TestDevicesGoToGuestsOfAnEmulatedHost(t *testing.T) {
	dir := shortDir(t)
	must(t, os.WriteFile(dir+"/init", []byte(hostInit), 0o755))
	sh(t, dir, `mkdir -p root/bin root/sbin root/proc root/sys root/dev root/tmp root/usr/bin
		CGO_ENABLED=0 go test -C "$REPO" -c -vet=off -tags=system,iommu -trimpath -ldflags="-s -w" -o "$PWD/root/usr/bin/vm.test" ./vm
		qemu-img convert -O raw "`+guest.Host(t)+`" disk
		mcopy -i disk@@1M ::/vmlinuz ::/initrd . && rm disk
		gzip -dc initrd | cpio --quiet -i -D root bin/busybox
		mv init root/sbin/
		programs="/usr/bin/qemu-system-x86_64 /usr/bin/qemu-nbd $(find /usr/lib/x86_64-linux-gnu/qemu -name 'accel-tcg-x86_64.so')"
		cp -L --parents $programs $(ldd $programs | grep -o '/[^ :]*' | sort -u) /usr/share/qemu/{kvmvapic.bin,keymaps/en-us} /usr/share/seabios/*.bin root
		/usr/sbin/mkfs.ext4 -q -L cloudroot -d root disk 512M`)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "qemu-system-x86_64", "-nodefaults", "-no-user-config", "-nic", "none", "-display", "none", "-no-reboot", "-m", "1536",
		"-machine", "q35,smm=off", "-accel", "tcg,tb-size=256", "-cpu", "max,la57=off", "-serial", "stdio",
		"-icount", "shift=0", // its clock counts instructions, so the agent's time limits hold however slow the emulation is
		"-device", "intel-iommu,intremap=on", "-device", "edu,addr=0x8", "-device", "edu,addr=0x9",
		"-drive", "if=none,id=root,format=raw,file="+dir+"/disk", "-device", "virtio-blk-pci,drive=root,addr=0x7",
		"-kernel", dir+"/vmlinuz", "-initrd", dir+"/initrd", "-append", "console=ttyS0 quiet panic=-1 tsc=reliable no_timer_check intel_iommu=on").CombinedOutput()
	t.Logf("%s", out)
	if !strings.Contains(string(out), "--- PASS") || !strings.Contains(string(out), "ENDED WITH 0") {
		t.Errorf("the test on the emulated host has not passed: %v", err)
	}
}
