#!/usr/bin/env bash
# `make lint` runs these checks, the fastest first. It runs all of them and lists the failed ones at the end.
# The argument `code` or `vulnerabilities` selects a part. Neither has the import rules, which `make test` runs too.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
source test/scripts/gc.sh
failed=()
# `go tool` would compile the standard library once more, with settings of its own.
tool=(go run -modfile=.ci/tools.mod)
staticcheck=honnef.co/go/tools/cmd/staticcheck

check() { # check NAME COMMAND...
  local name=$1
  shift
  printf -- '--- %s\n' "$name"
  "$@" || failed+=("$name")
}

formatted() {
  local files
  files=$(git ls-files -z '*.go' | xargs -0 -r gofmt -l) || return 1
  [ -z "$files" ] || { printf 'gofmt would change:\n%s\n' "$files"; return 1; }
}

shell_parses() {
  local file
  for file in .ci/run install.sh node/console/*.sh packaging/*.sh test/*.sh test/scripts/*.sh; do bash -n "$file" || return 1; done
}

# The vulnerability database needs the network. If it cannot be reached, the check is reported as skipped and does not fail.
vulnerabilities() {
  local out
  if out=$(timeout 120 "${tool[@]}" golang.org/x/vuln/cmd/govulncheck ./cmd/hive 2>&1); then
    printf '%s\n' "$out"
  elif grep -qE 'fetching vulnerabilities|no such host|dial tcp|context deadline' <<<"$out"; then
    printf '!!! govulncheck did NOT run: its database cannot be reached from here. Known vulnerabilities are unchecked.\n'
  else
    printf '%s\n' "${out:-govulncheck did not end within two minutes}"
    return 1
  fi
}

code() {
  check gofmt formatted
  check 'shell scripts parse' shell_parses
  check 'generated code is up to date' go run ./awsd/gen -check
  check 'the lists of tables are up to date' go run ./fsm/gen -check
  check 'docs/api.md is up to date' go run ./test/apidoc -check
  check 'the web console' node/console/check.sh
  check 'the types of the JavaScript client' test/scripts/matrix.sh javascript
  # These tags only add tests. The tag `faults` replaces a file.
  local tests=-tags=system,upgrade,nightly,iommu,clients,matrix
  check 'go vet' go vet $tests,faults ./...
  check 'go vet without fault injection' go vet cmd/hive/systemclock.go # for its package, go vet would go through all others again
  check 'the workstation client builds' packaging/client.sh /dev/null lint
  check staticcheck "${tool[@]}" $staticcheck $tests ./...
  check 'staticcheck with fault injection' "${tool[@]}" $staticcheck -tags=faults ./cmd/hive
}

case ${1:-all} in
  all) check 'import rules' go test -count=1 .; code; check govulncheck vulnerabilities ;;
  code) code ;;
  vulnerabilities) check govulncheck vulnerabilities ;;
  *) echo "lint: there is no part '$1': use code or vulnerabilities" >&2; exit 2 ;;
esac

if ((${#failed[@]})); then
  printf 'lint failed: %s\n' "$(IFS=,; echo "${failed[*]}")"
  exit 1
fi
echo 'lint: all checks passed'
