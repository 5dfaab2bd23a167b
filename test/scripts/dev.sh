#!/usr/bin/env bash
# Runs a development cluster, and rebuilds and restarts it whenever a source file changes. After a failed build the
# cluster keeps running the last binary. Ctrl-C stops the cluster and keeps its data. Arguments go to `hive dev start`.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

# sources prints a checksum of the names and modification times of the files that can be part of the binary.
sources() {
  find . -ignore_readdir_race \( -name '.?*' -o -name node_modules -o -name testdata -o -name test -o -path ./bin \
    -o -path ./docs -o -path ./node/console/dist -o -path ./node/console/web/out \) -prune \
    -o -type f ! -name '*_test.go' ! -name '*.md' ! -name '*.gen.ts' -printf '%p %T@\n' | cksum
}

restart() {
  if bin/hive dev status >/dev/null 2>&1; then bin/hive dev stop; fi && bin/hive dev start "$@"
}

trap 'bin/hive dev stop; exit' INT TERM
built=
while :; do
  current=$(sources)
  if [ "$current" != "$built" ]; then
    built=$current
    if make --no-print-directory build PROGRAM=bin/hive && restart "$@"; then
      echo 'Watching for changes.'
    else
      echo 'Failed. Waiting for the next change.' >&2
    fi
  fi
  sleep 1
done
