#!/bin/sh
# mmdebstrap runs this script after installing the packages. $1 is the new system's root.
set -eu
root=$1
if [ -x "$root/usr/bin/dracut" ]; then
  release=$(ls "$root/lib/modules")
  chroot "$root" dracut --force --no-hostonly --add systemd --drivers 'virtio_pci virtio_blk' \
    "/boot/initrd.img-$release" "$release"
else
  chroot "$root" update-initramfs -u -k all
fi
echo localhost >"$root/etc/hostname"
: >"$root/etc/machine-id"
rm -f "$root"/etc/ssh/ssh_host_* # cloud-init makes those of the instance
chroot "$root" systemctl enable serial-getty@ttyS0.service ssh.service
chroot "$root" systemctl mask apt-daily.timer apt-daily-upgrade.timer e2scrub_all.timer e2scrub_reap.service fstrim.timer dpkg-db-backup.timer
rm -rf "$root"/var/lib/apt/lists/* "$root"/var/cache/apt/*.bin
