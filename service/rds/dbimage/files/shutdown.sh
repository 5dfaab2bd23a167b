#!/bin/sh
# init runs this before it kills all processes. The agent stops PostgreSQL cleanly.
busybox killall hive
while busybox pidof postgres >/dev/null; do sleep 0.2; done
sync
busybox umount -a -r
