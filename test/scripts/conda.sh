#!/usr/bin/env bash
# Usage: conda.sh NAME PACKAGE... Installs packages of conda-forge into .tools/NAME, unless they are there already.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
prefix=$PWD/.tools/${1:?usage: conda.sh NAME PACKAGE...}
shift
! cmp -s - "$prefix/.installed" <<<"$*" || exit 0
if ! command -v micromamba >/dev/null; then
  echo "This target needs $* from conda-forge: install micromamba and run it again." >&2
  exit 1
fi
rm -rf "$prefix"
test/scripts/progress.sh "Installing $*" \
  micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$@"
echo "$*" >"$prefix/.installed"
