#!/usr/bin/env bash
# Usage: compile.sh WHAT [FLAG...] PACKAGE... Compiles packages into Go's build cache, links nothing, and reports its
# progress on standard error. The flags are those of `go list`; -test includes the tests.
set -euo pipefail
what=$1
shift
exec >&2
scripts=$(dirname "${BASH_SOURCE[0]}")
source "$scripts/gc.sh"

stale=$("$scripts/progress.sh" "Downloading and reading the sources of $what" \
  go list -deps -f '{{if .Stale}}{{.ImportPath}}{{end}}' "$@")
total=$(grep -c . <<<"$stale") || exit 0

# report counts the packages that the go command names, and passes its other lines on.
report() {
  local line begun=0 current= due=$((SECONDS + 3))
  while IFS= read -rt 1 line || (($? > 128)); do
    if [[ $line =~ ^[a-z][[:alnum:]_./-]*$ ]]; then
      begun=$((begun + 1)) current=$line
    elif [ -n "$line" ]; then
      echo "$line"
    fi
    if ((begun > 0 && SECONDS >= due)); then
      echo "Compiling $what: package $begun of $total, $current ($SECONDS s)"
      due=$((SECONDS + 10))
    fi
  done
}
go list -deps -export -v "$@" 2>&1 >/dev/null | report
