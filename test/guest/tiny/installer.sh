#!/bin/busybox sh
# The init of the installer ISO. It reads the drivers ISO, waits for the pointer and for "y" on the screen's keyboard,
# copies the system to the first disk and reboots.
set -e
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
say() { echo "installer: $*" | tee /dev/tty1 >/dev/console; }
for m in /mod/*.ko; do insmod "$m" || say "module $m does not load"; done
until [ -b /dev/sr0 ] && [ -b /dev/sr1 ] && tablet=$(grep -l Tablet /sys/class/input/event*/device/name); do sleep 1; done
mkdir /drivers /esp
mount -t iso9660 -o ro /dev/sr0 /newroot
mount -t iso9660 -o ro /dev/sr1 /drivers
say "driver $(cat /drivers/driver.txt)"

exec 3<"/dev/input/$(echo "$tablet" | cut -d/ -f5)" 4</dev/tty1
say "move the pointer"
# An input event has 16 bytes of time, and then type, code and value.
set -- $(dd bs=24 count=1 <&3 2>/dev/null | od -An -j16 -tu2)
say "event type $1, axis $2, at $((($3 * 100 + 16384) / 32768))%"
say "install? [y]"
until read -r answer <&4 && [ "$answer" = y ]; do :; done

disk=/dev/vda
[ -b $disk ] || disk=/dev/sda
dd if=/newroot/disk.raw of=$disk bs=1M conv=fsync
if [ -d /sys/firmware/efi ]; then
  # Like Debian's installer, register the boot loader with the firmware and leave none at the fallback path.
  blockdev --rereadpt $disk
  mount -t vfat ${disk}1 /esp
  mv /esp/EFI/BOOT /esp/EFI/TINY
  umount /esp
  mount -t efivarfs none /sys/firmware/efi/efivars
  for d in proc sys dev; do mount -o rbind /$d /newroot/$d; done
  chroot /newroot /usr/sbin/efibootmgr --create --gpt --disk $disk --label tiny --loader '\EFI\TINY\BOOTX64.EFI'
fi
say "installed on $disk"
reboot -f
