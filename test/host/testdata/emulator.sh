#!/usr/bin/env bash
# Usage: emulator.sh CACHE. Builds the emulator of the host from Debian 13's QEMU, once, and prints its path.
#
# QEMU's VMRUN leaves an injected interrupt in exception_index, and delivers it again at the emulator's next timer, even
# while the guest has interrupts disabled. Guests of the emulated KVM then deadlock on their spinlocks. This build clears
# the index. The QEMU that Hive runs inside the host is Debian's own.
set -euo pipefail
out=${1:?usage: emulator.sh CACHE}/kvm-emulator-$(sha256sum <"$0" | cut -c1-10)
echo "$out"
exec >&2 9>"$out.lock"
flock 9
[ ! -e "$out" ] || exit 0
root=$out.build
rm -rf "$root"
mmdebstrap --variant=apt --dpkgopt=force-unsafe-io \
  --include='gcc libc6-dev bzip2 xz-utils make meson pkgconf python3-venv python3-pycotap python3-wheel libglib2.0-dev' \
  --chrooted-customize-hook='sed -i "s/^deb /deb-src /" /etc/apt/sources.list' \
  --customize-hook='cd "$1" && export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG && apt-get update && apt-get source -d qemu' \
  trixie "$root"
chroot "$root" env -i PATH=/usr/bin bash -eu -s "$(nproc)" <<'END'
mkdir qemu && cd qemu
tar -x --strip-components=1 -f ../qemu_*.orig.tar.xz
helper=target/i386/tcg/system/svm_helper.c
sed -i 's/do_interrupt_x86_hardirq(env, vector, 1);/& cs->exception_index = -1;/' $helper
grep 'vector, 1); cs->exception_index' $helper
sed -i -E "/subdir\('(tests|pc-bios)'\)/d" meson.build # they need files that Debian omits
printf 'CONFIG_%s=y\n' Q35 SERIAL_ISA VIRTIO_{PCI,BLK,NET,RNG} >configs/devices/x86_64-softmmu/host.mak
./configure --target-list=x86_64-softmmu --without-default-{features,devices} --with-devices-x86_64=host \
  --disable-{download,install-blobs,debug-info,qom-cast-debug,stack-protector} --enable-trace-backends=nop
ninja -C build -j "$1" qemu-system-x86_64
END
mv "$root/qemu/build/qemu-system-x86_64" "$out"
rm -rf "$root"
