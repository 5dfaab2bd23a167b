#!/usr/bin/env bash
# Usage: progress.sh TEXT COMMAND... Runs a command, and prints TEXT and its time to standard error every ten seconds.
text=$1
shift
# The ticker waits on a pipe that closes when this script ends.
exec {running}> >(
  exec >&2
  while read -rt 10; (($? > 128)); do echo "$text ($SECONDS s)"; done
)
"$@" {running}>&-
