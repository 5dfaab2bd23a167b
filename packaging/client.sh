#!/usr/bin/env bash
# Usage: GOOS=darwin|windows client.sh FILE VERSION. Builds the commands for a workstation.
set -euo pipefail
out=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/../cmd/hive"
CGO_ENABLED=0 go build -buildvcs=false -trimpath -ldflags="-s -w -X main.version=$2" -o "$out" \
  {main,commands_other,args,confirm,output,login,loginsso,endpointwarning}.go
