#!/bin/sh
# mmdebstrap runs this script in the build's directory, after it has installed the packages in $1.
set -eu
root=$1

install -m 755 "$HIVE_AGENT" "$root/usr/local/bin/hive"
install -m 755 files/boot.sh "$root/etc/boot"
install -m 755 files/shutdown.sh "$root/etc/shutdown"
install -m 644 files/inittab "$root/etc/inittab"
ln -s ../bin/busybox "$root/usr/sbin/init"
mkdir -p "$root/etc/acpi/PWRF"
printf '#!/bin/sh\nexec busybox poweroff\n' >"$root/etc/acpi/PWRF/00000080"
chmod 755 "$root/etc/acpi/PWRF/00000080"

# The addresses are fixed, so backups and time do not depend on the VPC's DNS settings.
printf '127.0.0.1 localhost\n169.254.169.252 aws.internal\n' >"$root/etc/hosts"
printf 'server 169.254.169.123 iburst\nmakestep 1 3\n' >"$root/etc/chrony/chrony.conf"
printf 'ipv4only\nnoarp\nnodelay\noption interface_mtu, classless_static_routes, domain_name_servers\n' >"$root/etc/dhcpcd.conf"
echo localhost >"$root/etc/hostname"
: >"$root/etc/resolv.conf"

chroot "$root" localedef -i en_US -f UTF-8 en_US.UTF-8
major=$(ls "$root/usr/lib/postgresql")
if [ "$major" -lt 17 ]; then
  echo "this suite has PostgreSQL $major, but 17 or later is required" >&2
  exit 1
fi
chroot "$root" pg_dropcluster "$major" main
chroot "$root" "/usr/lib/postgresql/$major/bin/postgres" --version | cut -d' ' -f3 >version
# The master user is no superuser, and can create only trusted extensions.
echo 'trusted = true' >>"$root/usr/share/postgresql/$major/extension/pg_stat_statements.control"
# Every image would share this key.
rm -f "$root/etc/ssl/private/ssl-cert-snakeoil.key"

kernel=$(ls "$root/usr/lib/modules")
chroot "$root" mktirfs -o /boot/initrd -m no -M no --include-modules=virtio_blk "$kernel"
mkdir -p esp/EFI/BOOT esp/loader/entries
mv "$root/boot/vmlinuz-$kernel" esp/vmlinuz
mv "$root/boot/initrd" esp/initrd
loader=$(basename "$root"/usr/lib/systemd/boot/efi/systemd-boot*.efi)
cp "$root/usr/lib/systemd/boot/efi/$loader" "esp/EFI/BOOT/${loader#systemd-}"
