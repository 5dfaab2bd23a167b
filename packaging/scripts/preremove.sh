#!/bin/sh
# Before the removal of the package, or of the older one in an upgrade. dpkg says "remove" or "upgrade", rpm how many
# versions stay.
set -e
case ${1:-} in remove | 0) ;; *) exit 0 ;; esac
[ -d /run/systemd/system ] || exit 0
systemctl disable --now hive.service
systemctl stop hive-guests.service # running instances are not affected
