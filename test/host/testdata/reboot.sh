source "$(dirname "$0")/lib.sh"

# The last release's package has its binary, RELEASED, and its units. The binary is named after its commit.
dpkg-deb --raw-extract "$RELEASE"/*.deb released
cp "$RELEASED" released/usr/bin/hive
for unit in hive hive-guests; do
  git -C "$repository" show "${RELEASED##*/}:packaging/$unit.service" | sed 's|@BINDIR@|/usr/bin|' \
    >released/usr/lib/systemd/system/$unit.service
done
sed -i '/^Version/s/$/~released/' released/DEBIAN/control
mkdir -p files/root
dpkg-deb -Znone --build released files/root/released.deb
create_host
power_on
on_host dpkg --install released.deb
set_up 1
id=$(launch "$image" t2.nano)
guest=$(booted "$id")
boot=$(boot_id "$guest")

step 'A package upgrade and a restart of the daemon'
install_package
on_host 'hive upgrade apply --yes && systemctl restart hive'
on "$guest" 'echo upgraded >/root/upgraded && sync'
expect "the guest's boot" "$boot" "$(boot_id "$guest")"

step 'A reboot, after which KVM is late'
write_cached "$guest" rebooted
shut_down reboot
power_on modprobe.blacklist=kvm_amd
on_host "journalctl -b -1 -o short-monotonic -u hive | tail -n 15"
await on_host "hive status | grep 'node1 is waiting for KVM'"
expect 'the state without KVM' pending "$(describe "$id" State.Name)"
on_host modprobe kvm_amd
await on "$guest" true
expect accelerator '-accel kvm' "$(qemu_of "$id" | grep -o -- '-accel [a-z]*')"
expect_clean "$guest" rebooted

step 'A power cut while the guest writes'
on "$guest" 'mkdir /root/files; for n in $(seq 500); do seq $n >/root/files/$n && sync && echo $n; done' >synced &
await grep -x 10 synced
cut_power
last=$(tail -n 1 synced)
power_on
await on "$guest" true
expect "damaged files of $last synced ones" '' \
  "$(on "$guest" "for n in \$(seq $last); do seq \$n | cmp -s - /root/files/\$n || echo \$n; done")"

step "The guest's file system"
aws ec2 stop-instances --instance-ids "$id"
await aws ec2 wait instance-stopped --instance-ids "$id"
copy=$(aws ec2 create-image --instance-id "$id" --name copy --query ImageId)
await aws ec2 wait image-available --image-ids "$copy"
on_host hive image export "$copy" copy.qcow2
on_host cat copy.qcow2 >copy.qcow2
qemu-img convert -O raw copy.qcow2 copy.raw
start=$(partx --noheadings --output START --nr 2 copy.raw)
e2fsck -f -n "copy.raw?offset=$((start * 512))"
