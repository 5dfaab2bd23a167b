#!/usr/bin/env bash
# Builds Dex, the OpenID Connect provider of the single sign-on tests, as .tools/dex/dex. Neither Debian nor conda-forge
# packages it, and `go install` rejects its go.mod because of a replace directive.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
commit=20261021142137-75eb19238e10
prefix=$PWD/.tools/dex
! cmp -s - "$prefix/.installed" <<<"$commit" || exit 0

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
module=github.com/dexidp/dex@v0.0.0-$commit
source=$(go env GOMODCACHE)/$module
# Dex declares Go 1.27 but builds with 1.26, which downloads the module and then reports the declared version.
message=$(go mod download "$module" 2>&1) || [ -d "$source" ] || { echo "$message" >&2; exit 1; }
cp -r --no-preserve=mode "$source/." .
sed -i "s/^go 1.*/go 1.26.0/; /^replace/d; /^tool/d; s#api/v2 v2.4.0#api/v2 v2.4.1-0.$commit#" go.mod
CGO_ENABLED=0 go build -mod=mod -o "$prefix/dex" ./cmd/dex
echo "$commit" >"$prefix/.installed"
