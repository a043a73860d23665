#!/usr/bin/env bash
# Runs test/simulation so that a seed repeats. The first run compiles Go's own packages again.
#
#   test/tools/simulate.sh -run TestLaws -seed 42                             one seed, with its trace
#   test/tools/simulate.sh -run 'TestSeeds|TestLaws' -seeds 1000 -days 1000   many seeds
set -euo pipefail
source "$(dirname "$0")/suites.sh"

overlay=.tools/repeatable
flags=(-tags repeatable -overlay "$overlay/overlay.json")
if ! test/tools/repeatable.sh "$overlay"; then
	echo 'Going on without the overlay: two runs of a seed may differ.'
	flags=()
fi

exec go test -vet=off "${flags[@]}" -count=1 -timeout 0 ./test/simulation -v "$@"
