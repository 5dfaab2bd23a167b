package guest

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

// Installer returns an ISO that boots by BIOS and by UEFI and installs Generic; see tiny/installer.sh.
func Installer(t testing.TB) string { return file(t, InstallerImage) }

// Generic returns a raw disk of Tiny with qemu-ga and with drivers for SATA, e1000, USB and CD-ROMs.
func Generic(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	_, err := output(t.Context(), dir, "xorriso", "-osirrox", "on", "-indev", Installer(t),
		"-extract", "/disk.raw", "disk.raw")
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "disk.raw")
}

// Drivers returns an ISO that does not boot. Its file driver.txt has the content.
func Drivers(t testing.TB, content string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "driver.txt"), []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := output(t.Context(), dir, "xorriso", "-as", "mkisofs", "-r", "-o", "drivers.iso", "driver.txt"); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "drivers.iso")
}

// generic is amd64 with the kernel for physical machines, because the cloud kernel lacks their drivers.
func generic() platform {
	p := amd64()
	p.kernels = []string{"linux-image-amd64", "linux-image-virtual"}
	p.modules = []string{
		"crc32c_generic", "crct10dif_generic", "crc64_rocksoft_generic", "ahci", "sd_mod", "sr_mod", "isofs", "e1000",
		"xhci_pci", "usbhid", "hid_generic", "virtio_console", "efivarfs", "vfat", "nls_cp437", "nls_ascii",
	}
	p.packages = []string{"qemu-guest-agent", "efibootmgr", "isolinux"}
	p.programs = []string{"qemu-ga", "efibootmgr"}
	return p
}

// buildInstaller builds the disk, and then an ISO from the parts that remain in the workshop.
func buildInstaller(ctx context.Context, w *workshop, out string) error {
	if err := buildTiny(ctx, w, w.path("disk.qcow2")); err != nil {
		return err
	}
	if err := w.place("initramfs/init", "tiny/installer.sh", 0o755); err != nil {
		return err
	}
	return w.sh(ctx, `mv root iso
		(cd initramfs && find . | cpio --quiet -o -H newc -R 0:0 | gzip -n -1) >iso/initrd
		mcopy -o -i esp.img iso/initrd ::/initrd
		mv esp.img disk.raw iso/
		cp x/boot/vmlinuz-* iso/vmlinuz
		cp boot/syslinux.cfg x/usr/lib/ISOLINUX/isolinux.bin x/usr/lib/syslinux/modules/bios/ldlinux.c32 iso/
		xorriso -as mkisofs -r -o "$1" -b isolinux.bin -no-emul-boot -boot-load-size 4 -boot-info-table \
			-eltorito-alt-boot -e esp.img -no-emul-boot iso`, out)
}
