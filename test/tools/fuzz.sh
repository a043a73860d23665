#!/usr/bin/env bash
# Runs every fuzz target for a fixed number of executions (default 500000x).
# A time limit can cause spurious failures before Go 1.27 (go.dev/issue/75804).
# go test fuzzes only one target at a time, so the targets are listed first.
set -euo pipefail
cd "$(dirname "$0")/../.."
count=${1:-500000x}
found=0
while IFS=: read -r file target; do
	found=$((found + 1))
	go test "./$(dirname "$file")" -run '^$' -fuzz "^${target}\$" -fuzztime "$count" -fuzzminimizetime 1x -timeout 30m
done < <(git grep -oE '^func Fuzz[A-Za-z0-9_]+' -- '*_test.go' | sed 's/func //')
echo "fuzzed $found targets for $count each"
[ "$found" -gt 0 ]
