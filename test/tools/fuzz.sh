#!/usr/bin/env bash
# Runs fuzz targets for a fixed number of executions each, and names those that fail.
#
#   test/tools/fuzz.sh [COUNT [TARGET]]    the default is 500000x, for every target
set -euo pipefail
cd "$(dirname "$0")/../.."
count=${1:-500000x}
wanted=${2:-Fuzz[A-Za-z0-9_]+}

# fuzz FOLDER TARGET measures the coverage of our own packages only. "go test -fuzz" would measure all
# libraries too, and then spend most of each execution on reading their counters. The corpus is the same.
fuzz() {
	go test -tags full "./$1" -gcflags='srsx/...=-d=libfuzzer' -run '^$' -timeout 1h -parallel "$(getconf _NPROCESSORS_ONLN)" -args -test.fuzz="^$2\$" \
		-test.fuzztime="$count" -test.fuzzminimizetime=1x -test.fuzzcachedir="$(go env GOCACHE)/fuzz/srsx/$1"
}

found=0
failed=()
while IFS=: read -r file target; do
	found=$((found + 1))
	echo -n "$target: "
	fuzz "$(dirname "$file")" "$target" || failed+=("$file:$target")
done < <(git grep -woE "^func $wanted" -- '*_test.go' | sed 's/func //')

echo "fuzzed $found targets for $count each; failed: ${failed[*]:-none}"
[ "$found" -gt 0 ] && [ "${#failed[@]}" -eq 0 ]
