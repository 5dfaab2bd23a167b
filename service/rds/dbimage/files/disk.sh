#!/bin/sh
# Writes the directories esp and root to the raw disk $1.
set -eu
disk=$1
uuid=$(cat /proc/sys/kernel/random/uuid)
case $(uname -m) in
  aarch64) console=ttyAMA0 ;;
  *) console='ttyS0 no_timer_check' ;;
esac
echo 'timeout 0' >esp/loader/loader.conf
printf 'linux /vmlinuz\ninitrd /initrd\noptions root=UUID=%s rw quiet panic=5 net.ifnames=0 console=%s\n' \
  "$uuid" "$console" >esp/loader/entries/postgres.conf

truncate -s 2G "$disk"
sgdisk --new=1:1M:+127M --typecode=1:ef00 --new=2:128M:+1900M "$disk"
mkfs.vfat -C -F 16 esp.img $((127 << 10))
mcopy -s -i esp.img esp/* ::/
dd if=esp.img of="$disk" bs=1M seek=1 conv=notrunc,sparse status=none
mkfs.ext4 -q -F -U "$uuid" -E offset=$((128 << 20)),nodiscard,root_owner=0:0 -d root "$disk" 1900M
