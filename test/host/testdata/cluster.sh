source "$(dirname "$0")/lib.sh"

create_host
power_on
install_package
set_up 3
on_host 'hive cluster settings instances.cpu-baseline=x86-64-v2 && hive node cordon node1'
id=$(launch "$image" t2.nano)
guest=$(booted "$id")
boot=$(boot_id "$guest")
expect 'the CPU' '*phys-bits*kvm-pv-unhalt=on*' "$(qemu_of "$id" | grep -o -- '-cpu [^ ]*')"

step 'Live migration'
from=$(node_of "$id")
on_host hive instance migrate "$id"
to=$(node_of "$id")
[ "$to" != "$from" ]
on "$guest" 'for n in $(seq 15); do echo $n >/root/migrated && sync && sleep 1; done'
expect "the guest's boot" "$boot" "$(boot_id "$guest")"

step 'Failover'
n=${to#node}
on_host "ip -n switch link set port$n down; kill -9 \$(ip netns pids $to)"
moved() { [ "$(node_of "$id")" = "$from" ]; }
await moved
await on "$guest" true
expect 'the synced file' 15 "$(on "$guest" cat /root/migrated)"
on_host "ip -n switch link set port$n up"
await on_host hive status

step 'All nodes shut down at once'
write_cached "$guest" together
shut_down poweroff
power_on
on_host "journalctl -b -1 -o short-monotonic -u 'hive*' | grep -i 'stop\|shut'"
await on "$guest" true
expect_clean "$guest" together
