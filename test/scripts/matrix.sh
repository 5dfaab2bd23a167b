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
test/scripts/conda.sh matrix 'python=3.12' 'boto3>=1.43' 'awscli>=2.34' 'pyarrow>=24'
.tools/matrix/bin/python -c 'import botocore, pyarrow; print("botocore", botocore.__version__, "pyarrow", pyarrow.__version__)'
