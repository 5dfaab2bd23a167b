#!/bin/sh
# Runs at the host's boot. It puts a switch behind the host's adapter, and connects node1 (the host itself) and the
# namespaces node2 and node3, each by an interface named lan. Separate emulated hosts would not do, because their clocks
# run at different rates, which leases do not allow.
set -eu
modprobe virtio_net
ip netns add switch
ip -n switch link add switch up type bridge
ip link set eth0 netns switch
ip -n switch link set eth0 master switch up
for n in 1 2 3; do
  at=
  if [ $n != 1 ]; then ip netns add node$n && at="-n node$n"; fi
  ip $at -batch - <<END
link add lan address 02:00:00:00:00:0$n type veth peer name port$n netns switch
address add 192.0.2.1$n/24 dev lan
link set lo up
link set lan up
route add default via 192.0.2.1
END
  ip -n switch link set port$n master switch up
done
