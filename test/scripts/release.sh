#!/usr/bin/env bash
# Usage: release.sh VERSION [PROGRAM.go]. Builds a released version from the repository's history, once, and prints the
# binary's path. With PROGRAM.go, it builds that program with the packages of the release instead.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
flags=()
case ${1:-} in
  0.1.0) commit=173bd45 ;;
  0.2.0) commit=8814bf77 ;;
  0.3.0 | last) commit=9205250f flags=('-gcflags=hive/...=-dwarf=false -l') ;; # inlining its tables takes minutes
  *) echo 'usage: release.sh 0.1.0|0.2.0|0.3.0|last' >&2; exit 2 ;;
esac
binary=$PWD/.tools/releases/$commit
program=${2:-./cmd/hive}
[ -z "${2:-}" ] || binary+=-$(sha256sum "$program" | cut -c1-12)
if [ ! -x "$binary" ]; then
  git cat-file -e "$commit" || { echo "Commit $commit is missing: run git fetch --unshallow." >&2; exit 1; }
  source=$(mktemp -d)
  trap 'rm -rf "$source"' EXIT
  git archive "$commit" | tar -x -C "$source"
  [ -z "${2:-}" ] || cp --parents "$program" "$source"
  export CGO_ENABLED=0
  flags+=(-buildvcs=false -trimpath)
  env -C "$source" "$PWD/test/scripts/compile.sh" "release $1" "${flags[@]}" "$program"
  go build -C "$source" "${flags[@]}" -ldflags='-s -w' -o "$binary" "$program"
fi
echo "$binary"
