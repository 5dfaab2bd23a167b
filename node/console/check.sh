#!/usr/bin/env bash
# Checks the sources of the web console: types, the rules of Biome, and that the flows submit every form.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH="$PWD/.tools/node/bin:$PATH"
node/console/node.sh
node/console/packages.sh
go run -buildvcs=false ./node/console/gen
cd node/console/web
node node_modules/typescript/bin/tsc
node node_modules/@biomejs/biome/bin/biome ci --error-on-warnings .
node buildtests.mjs
node out/forms.js
