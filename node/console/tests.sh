#!/usr/bin/env bash
# Builds the tests of the web console into node/console/web/out. They run against a cluster: see node/console/web/test/lab.ts.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/web"
PATH="$PWD/../../../.tools/node/bin:$PATH"
../node.sh
../packages.sh
node buildtests.mjs
