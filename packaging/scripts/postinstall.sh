#!/bin/sh
# After the installation of the package, or of a newer one.
set -e
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
if systemctl is-active --quiet hive.service; then
  echo "hive: the daemon runs the old version until \`systemctl restart hive\`. Restart one node at a time."
fi
