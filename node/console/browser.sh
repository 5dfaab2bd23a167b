#!/usr/bin/env bash
# Prints the path of a Chromium for the tests. Debian has one as a package. Ubuntu has it as a snap only, which does not run in containers,
# so npm gets one there.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH="$PWD/.tools/node/bin:$PATH"
for name in chromium google-chrome-stable google-chrome; do
  path=$(command -v "$name") || continue
  case $(readlink -f "$path") in *snap*) continue ;; esac
  echo "$path"
  exit 0
done
kept=$PWD/.tools/browser/chromium
if [ ! -x "$kept" ]; then
  node/console/node.sh >&2
  npm install --silent --no-save --prefix .tools/browser @sparticuz/chromium@158.0.1 >&2
  (cd .tools/browser && node --input-type=module -e '
    import chromium from "@sparticuz/chromium";
    import { copyFileSync } from "node:fs";
    copyFileSync(await chromium.executablePath(), "chromium");
  ' >&2)
  chmod 755 "$kept"
fi
echo "$kept"
