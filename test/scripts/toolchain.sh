#!/usr/bin/env bash
# Provides a Go that can build this module. Go 1.21 and later download the right version themselves (GOTOOLCHAIN=auto).
# Older versions, such as 1.19 of Debian 12, can download that toolchain as a Go module. This script unpacks it to
# .tools/go/, which is first in the Makefile's PATH.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH="$PWD/.tools/go/bin:$PATH"

progress=$PWD/test/scripts/progress.sh
"$progress" 'Downloading Go' bash -c 'go list -m >/dev/null 2>&1' && exit 0

want=$(sed -n 's/^toolchain go//p' go.mod)
[ -n "$want" ] || want=$(sed -n 's/^go //p' go.mod)
module="golang.org/toolchain@v0.0.1-go$want.$(go env GOOS)-$(go env GOARCH)"
echo "$(go version) cannot build this module, which needs Go $want: downloading $module into .tools/go/"

cache=$(mktemp -d)
trap 'rm -rf "$cache"' EXIT
( # outside of the module, whose go.mod an old Go does not understand
  cd "$cache"
  GOMODCACHE=$cache GOFLAGS=-modcacherw "$progress" 'Downloading Go' go mod download "$module"
)
rm -rf .tools/go
mkdir -p .tools
cp -r "$cache/$module" .tools/go
chmod -R u+w .tools/go
# Files in modules are not executable, and go.mod files below the root have another name.
chmod 755 .tools/go/bin/* && find .tools/go/pkg/tool -type f -exec chmod 755 {} +
find .tools/go -name _go.mod -execdir mv _go.mod go.mod \;
go list -m >/dev/null
go version
