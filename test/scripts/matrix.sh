#!/usr/bin/env bash
# Usage: matrix.sh [javascript]. Installs the clients of `make matrix`, or only the JavaScript SDK, whose driver it
# type-checks and compiles. If they are installed, it needs no network.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH="$PWD/.tools/node/bin:$PATH"

node/console/node.sh
(
  cd test/matrix/js
  if ! cmp -s package-lock.json node_modules/.installed; then
    npm ci --loglevel=error --no-audit --no-fund --ignore-scripts
    cp package-lock.json node_modules/.installed
  fi
  node node_modules/typescript/bin/tsc
)
[ "${1:-}" != javascript ] || exit 0

# Distributions ship clients that are years old. These are lower bounds, so that a new machine tests current ones.
packages=('python=3.12' 'boto3>=1.43' 'awscli>=2.34' 'pyarrow>=24')
prefix=$PWD/.tools/matrix
if ! cmp -s - "$prefix/.installed" <<<"${packages[*]}"; then
  if ! command -v micromamba >/dev/null; then
    echo 'make matrix gets boto3, the aws CLI and pyarrow from conda-forge: install micromamba and run it again.' >&2
    exit 1
  fi
  rm -rf "$prefix"
  micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "${packages[@]}"
  echo "${packages[*]}" >"$prefix/.installed"
fi
"$prefix/bin/python" -c 'import botocore, pyarrow; print("botocore", botocore.__version__, "pyarrow", pyarrow.__version__)'
