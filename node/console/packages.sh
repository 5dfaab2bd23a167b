#!/usr/bin/env bash
# Installs the npm packages of the web console, in the versions of package-lock.json.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/web"
PATH="$PWD/../../../.tools/node/bin:$PATH"
stamp=node_modules/.installed
if [ ! -e "$stamp" ] || [ package-lock.json -nt "$stamp" ]; then
  ../../../test/scripts/progress.sh "Installing the console's packages" npm ci --silent --no-audit --no-fund --ignore-scripts
  touch "$stamp"
fi
