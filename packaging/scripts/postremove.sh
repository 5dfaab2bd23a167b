#!/bin/sh
# After the removal of the package. The node's data stays: a package manager never deletes it.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
case ${1:-} in remove | purge | 0) ;; *) exit 0 ;; esac
if [ -e /var/lib/hive ]; then echo "hive: the node's data remains in /var/lib/hive."; fi
