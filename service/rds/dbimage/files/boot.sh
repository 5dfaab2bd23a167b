#!/bin/sh
# The first thing that init runs.
for mount in proc:/proc sysfs:/sys devtmpfs:/dev tmpfs:/dev/shm tmpfs:/run tmpfs:/tmp; do
  mkdir -p "${mount#*:}"
  mountpoint -q "${mount#*:}" || mount -t "${mount%:*}" none "${mount#*:}"
done
chmod 755 /run
modprobe -a virtio_net virtio_rng button evdev
busybox ip link set lo up
dhcpcd --quiet --timeout 0 eth0
