#!/usr/bin/env bash
# Usage: build.sh [--if-possible]. Builds the web console into node/console/dist, from where the program embeds it. It does nothing if that is
# newer than its sources. With --if-possible, a missing Node.js is told and is no error: the program is then built without the console.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH="$PWD/.tools/node/bin:$PATH"

built=node/console/dist/index.html.gz
if [ -e "$built" ] && { [ ! -e node/console/web/package.json ] || [ -z "$(find node/console/web -newer "$built" -type f \
  -not -path '*/node_modules/*' -not -path 'node/console/web/out/*' -not -path 'node/console/web/test/*' -not -name 'api.gen.ts' -print -quit)" ]; }; then
  exit 0
fi
if ! node/console/node.sh; then
  [ "${1:-}" = --if-possible ] || exit 1
  echo 'Building without the web console. Release archives include it.' >&2
  exit 0
fi
node/console/packages.sh
cd node/console/web
node build.mjs
