#!/usr/bin/env bash
# Usage: build.sh CACHE. Builds a Debian 13 host with QEMU but without Hive, once, and prints its directory: the file
# tree in root, the same as disk.raw, and an initrd.
set -euo pipefail
out=${1:?usage: build.sh CACHE}/kvm-host-$(sha256sum <"$0" | cut -c1-10)
mkdir -p "$out"
cd "$out"
echo "$out"
exec >&2 9>lock
flock 9
[ ! -e done ] || exit 0
rm -rf root early disk.raw

packages=(
  linux-image-amd64 tiny-initramfs busybox-static kmod systemd-sysv udev dbus apparmor procps openssh-server
  iproute2 iputils-ping nftables socat openvswitch-switch qemu-system-x86 qemu-utils ovmf seabios ipxe-qemu swtpm
)
unused=(/usr/share/{doc,locale,man} '/usr/lib/modules/*/kernel/'{sound,drivers/{gpu,media,net/ethernet,net/wireless}})
options=()
for dir in "${unused[@]}"; do options+=("--dpkgopt=path-exclude=$dir/*"); done
INITRD=No mmdebstrap --variant=apt --dpkgopt=force-unsafe-io "${options[@]}" --include="${packages[*]}" trixie root

# Debian's initrd takes a minute under emulation. This one mounts the root, and unpacks a test's files at the first boot.
release=$(ls root/usr/lib/modules)
mkdir -p early/{dev,modules,sysroot}
cp root/usr/bin/busybox early/
order=10
for module in $(chroot root modprobe --set-version "$release" --all --show-depends crc32c_generic ext4 virtio_{pci,blk} |
  awk '/^insmod/ && !seen[$2]++ { print $2 }'); do
  xzcat --force "root$module" >early/modules/$order.ko
  order=$((order + 1))
done
install /dev/stdin early/init <<'END'
#!/busybox sh
for module in /modules/*; do /busybox insmod $module; done
/busybox mount -t devtmpfs none /dev
/busybox mount -t ext4 /dev/vda /sysroot
[ -e /sysroot/root/.ssh/authorized_keys ] || /busybox tar -xf /dev/vdb -C /sysroot
exec /busybox switch_root /sysroot /sbin/init
END
(cd early && find . | cpio --create --format=newc --quiet) >initrd

echo host >root/etc/hostname
echo '127.0.0.1 localhost host' >root/etc/hosts
truncate -s 0 root/etc/resolv.conf
echo 'UsePAM no' >root/etc/ssh/sshd_config.d/test.conf
chroot root systemd-machine-id-setup
chroot root systemctl disable openvswitch-switch
chroot root systemctl mask {apt-daily,apt-daily-upgrade,dpkg-db-backup,fstrim}.timer getty.target ldconfig.service
touch root/etc/.updated root/var/.updated
mkfs.ext4 -q -E assume_storage_prezeroed=1 -d root disk.raw 60G
touch done
