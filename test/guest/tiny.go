package guest

import (
	"bytes"
	"context"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// tinyModules must be built into the kernel or loadable: disk, network, root file system, and the power button. PCI
// hot plug is always built in.
var tinyModules = []string{"virtio_pci", "virtio_blk", "virtio_net", "ext4", "evdev", "button"}

// tinyExtras are optional modules: entropy, and the device that reports a panic to the host.
var tinyExtras = []string{"virtio_rng", "pvpanic_mmio", "pvpanic_pci"}

// tinyShortcuts save a quarter of an emulated boot. They give up the kernel's hardening, which an image for tests does not need.
const tinyShortcuts = " mitigations=off cryptomgr.notests init_on_alloc=0 nokaslr audit=0"

// tinyPackages includes the libraries of dropbear. busybox is static.
func tinyPackages(ctx context.Context, apt packager) ([]string, error) {
	names, err := apt.kernel(ctx)
	if err != nil {
		return nil, err
	}
	programs, err := apt.depends(ctx, append([]string{"dropbear-bin"}, apt.packages...)...)
	if err != nil {
		return nil, err
	}
	return slices.Concat(names, programs, apt.bootPackages(), []string{"busybox-static"}), nil
}

func buildTiny(ctx context.Context, w *workshop, out string) error {
	names, err := tinyPackages(ctx, w.apt)
	if err != nil {
		return err
	}
	if err := w.unpack(ctx, names); err != nil {
		return err
	}
	busybox, err := w.unpacked("bin/busybox", "usr/bin/busybox")
	if err != nil {
		return err
	}
	vmlinuz, err := w.unpacked("boot/vmlinuz-*")
	if err != nil {
		return err
	}
	if err := tinyInitrd(ctx, w, busybox); err != nil {
		return err
	}
	if err := tinyRoot(ctx, w, busybox); err != nil {
		return err
	}
	size, err := sizeOf(vmlinuz, w.path("initrd"))
	if err != nil {
		return err
	}
	d := disk{kernel: vmlinuz, initrd: w.path("initrd"), cmdline: w.apt.cmdline() + tinyShortcuts, root: w.path("root"), espMiB: mibFor(size, 8) + 2, rootMiB: 32}
	if w.apt.signed {
		d.espMiB += 6
	}
	return d.write(ctx, w, out)
}

// tinyInitrd creates the file initrd: busybox, the modules, and the script that loads them.
func tinyInitrd(ctx context.Context, w *workshop, busybox string) error {
	for _, dir := range []string{"bin", "proc", "sys", "dev", "newroot", "mod"} {
		if err := os.MkdirAll(w.path("initramfs", dir), 0o755); err != nil {
			return err
		}
	}
	if err := w.place("initramfs/init", "tiny/initramfs.sh", 0o755); err != nil {
		return err
	}
	if err := w.run(ctx, "cp", busybox, w.path("initramfs/bin/busybox")); err != nil {
		return err
	}
	dir, err := w.unpacked("lib/modules/*", "usr/lib/modules/*")
	if err != nil {
		return err
	}
	known, err := readModules(dir)
	if err != nil {
		return err
	}
	l := &loader{modules: known, w: w, into: w.path("initramfs/mod"), done: map[string]bool{}}
	for _, name := range tinyModules {
		if err := l.add(ctx, name); err != nil {
			return err
		}
	}
	for _, name := range slices.Concat(tinyExtras, w.apt.modules) {
		if _, ok := known.files[name]; !ok {
			continue
		}
		if err := l.add(ctx, name); err != nil {
			return err
		}
	}
	return w.sh(ctx, `cd initramfs && find . | LC_ALL=C sort | cpio --quiet -o -H newc -R 0:0 | gzip -n -9 >../initrd`)
}

// tinyRoot creates the directory root: busybox with all of its command names, dropbear with its libraries, and the
// recipe's scripts.
func tinyRoot(ctx context.Context, w *workshop, busybox string) error {
	for _, dir := range []string{"bin", "sbin", "usr/bin", "usr/sbin", "etc/dropbear", "etc/acpi/PWRF", "root/.ssh", "home/ec2-user/.ssh",
		"proc", "sys", "dev", "run", "tmp", "mnt", "var/lib", "var/log"} {
		if err := os.MkdirAll(w.path("root", dir), 0o755); err != nil {
			return err
		}
	}
	for _, dir := range []string{"root", "root/.ssh", "home/ec2-user", "home/ec2-user/.ssh"} {
		if err := os.Chmod(w.path("root", dir), 0o700); err != nil {
			return err
		}
	}
	for path, from := range map[string]string{"sbin/init": "init.sh", "etc/udhcpc.sh": "udhcpc.sh", "etc/acpi/PWRF/00000080": "power.sh"} {
		if err := w.place("root/"+path, "tiny/"+from, 0o755); err != nil {
			return err
		}
	}
	for _, name := range []string{"passwd", "group", "shadow"} {
		if err := w.place("root/etc/"+name, "tiny/"+name, 0o644); err != nil {
			return err
		}
	}
	names, err := applets(busybox)
	if err != nil {
		return err
	}
	err = w.sh(ctx, `echo /bin/sh >root/etc/shells; echo tiny >root/etc/hostname; chmod 600 root/etc/shadow
		cp "$1" root/bin/busybox; shift
		for name; do [ "$name" = busybox ] || ln -s busybox "root/bin/$name"; done`, append([]string{busybox}, names...)...)
	if err != nil {
		return err
	}
	for _, name := range append([]string{"dropbear", "dropbearkey"}, w.apt.programs...) {
		if err := w.install(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// applets returns the names of busybox's commands. It reads them from the program, which this host may be unable to run: they are there in
// order, each with a zero byte after it, and begin with the two names of test.
func applets(busybox string) ([]string, error) {
	raw, err := os.ReadFile(busybox)
	if err != nil {
		return nil, err
	}
	const first = "[\x00[[\x00"
	_, rest, found := bytes.Cut(raw, []byte("\x00"+first))
	names, _, ended := bytes.Cut(rest, []byte("\x00\x00"))
	if !found || !ended {
		return nil, fmt.Errorf("%s has no list of its commands", busybox)
	}
	return strings.Split(first+string(names), "\x00"), nil
}

// install copies a program from the packages to root, with its libraries and loader.
func (w *workshop) install(ctx context.Context, name string) error {
	file, err := w.unpacked("usr/*bin/"+name, "*bin/"+name)
	if err != nil {
		return err
	}
	if err := w.run(ctx, "cp", file, w.path("root/usr/sbin")); err != nil {
		return err
	}
	return w.libraries(ctx, file)
}

func (w *workshop) libraries(ctx context.Context, file string) error {
	f, err := elf.Open(file)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	defer f.Close()
	names, err := f.ImportedLibraries()
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	loader, dir := w.apt.loader, "lib/"+w.apt.triplet+"/"
	for _, name := range append(names, filepath.Base(loader)) {
		to := "root/" + dir + name
		if name == filepath.Base(loader) {
			to = "root" + loader
		}
		if _, err := os.Stat(w.path(to)); err == nil {
			continue
		}
		from, err := w.unpacked(dir+name, "usr/"+dir+name, loader[1:])
		if err != nil {
			return fmt.Errorf("%s needs it: %w", strings.TrimPrefix(file, w.path("x")), err)
		}
		if err := w.sh(ctx, `mkdir -p "$(dirname "$2")" && cp -L "$1" "$2"`, from, w.path(to)); err != nil {
			return err
		}
		if err := w.libraries(ctx, from); err != nil {
			return err
		}
	}
	return nil
}
