source "$(dirname "$0")/lib.sh"

# KVM cannot execute from the memory of the screen, where this boot sector jumps.
mkdir -p files/root
python3 -c 'open("files/root/crash.raw", "wb").write(b"\xfa\xea\0\0\0\xa0".ljust(510, b"\0") + b"\x55\xaa")'
truncate -s 1M files/root/crash.raw
create_host
power_on
install_package
on_host 'hive doctor'
set_up 1

step 'BIOS, threads, and no nested virtualization by default'
id=$(launch "$image" t3.nano)
guest=$(booted "$id")
expect hypervisor '*Hypervisor detected: KVM' "$(on "$guest" 'dmesg | grep Hypervisor')"
expect 'vhost-net threads' 2 "$(on_host 'ps -eLo comm | grep -c ^vhost-')"
expect 'CPU options' '1 2 disabled' "$(describe "$id" 'CpuOptions.[CoreCount,ThreadsPerCore,NestedVirtualization]' | xargs)"
expect 'threads of the core' 0-1 "$(on "$guest" cat /sys/devices/system/cpu/cpu0/topology/thread_siblings_list)"
expect 'CPUs with SVM' 0 "$(on "$guest" 'grep -w svm /proc/cpuinfo | wc -l')"
aws ec2 terminate-instances --instance-ids "$id"

step 'UEFI, nested virtualization and the Hyper-V enlightenments'
uefi=$(on_host hive image import tiny.qcow2 --name uefi --boot-mode uefi --windows)
id=$(launch "$uefi" t3.nano --cpu-options CoreCount=1,ThreadsPerCore=1,NestedVirtualization=enabled)
guest=$(booted "$id")
on "$guest" test -d /sys/firmware/efi
expect 'CPUs with SVM' 1 "$(on "$guest" 'grep -w svm /proc/cpuinfo | wc -l')"
expect 'the CPU' '*hv-stimer=on*' "$(qemu_of "$id" | grep -o -- '-cpu [^ ]*')"
aws ec2 terminate-instances --instance-ids "$id"

step 'RebootInstances after an internal error of KVM'
id=$(launch "$(on_host hive image import crash.raw --name crash --boot-mode legacy-bios)" t2.nano)
impaired() { aws ec2 describe-instance-status --instance-ids "$id" | grep impaired; }
await impaired
aws ec2 reboot-instances --instance-ids "$id"
await on_host "test \$(grep -c 'KVM internal error' /var/lib/hive/vm/$id/qemu.log) = 2"
expect 'the state after its second boot' running "$(describe "$id" State.Name)"
