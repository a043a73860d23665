#!/usr/bin/env bash
# make gate: the run that decides a release. Its seeds are fixed, and no test is in two of its parts.
# All parts together must fit into 100 minutes on two cores. A test that does not fit belongs in explore.sh.
#
#   [FROM=PART] test/tools/gate.sh [PART...]
set -euo pipefail
source "$(dirname "$0")/suites.sh"

ALL=(ci origins package endurance faults simulation platforms)

part_ci() {
	.ci/run
}

part_origins() {
	go test -C test/real -tags full -count=1 -timeout 30m -parallel 4 -run "$SHOWS_OF_THE_GATE"
}

# Packages, the rolling upgrade from the last release, the guides, and the other slow tests of the binary.
part_package() {
	make --no-print-directory build
	run_tests_with long test/e2e -- -tags full,long -count=1 -timeout 30m -parallel 6
}

part_endurance() {
	mkdir -p test/artifacts
	go test -tags full,long -count=1 -timeout 30m -run TimeGoesBy ./test/chaos -v -artifacts -outputdir test/artifacts -soak 8m
}

# Clusters under faults, and units under floods.
part_faults() {
	run_tests_with long test/chaos -- -tags full,long -count=1 -timeout 30m -parallel 2 -skip 'TimeGoesBy|Faults/^SIGSTOP_of_the_leader$'
	run_tests_with long . ':!test' -- -tags full,long -count=1 -timeout 30m -parallel 4
}

# The part ci has played the first 200 seeds.
part_simulation() {
	test/tools/simulate.sh -run '^Test(Seeds|Laws|RunsRepeat)$' -first 201 -seeds 500 -days 500
}

# The other platforms of a release must compile, and the tests of make test too on macOS.
part_platforms() {
	GOOS=linux GOARCH=arm64 go build -o /dev/null ./cmd/srsx
	GOOS=darwin GOARCH=arm64 go build -o /dev/null ./cmd/srsx
	GOOS=darwin GOARCH=arm64 go vet ./...
}

# report prints the time of each part that has passed, and how to go on after a failure.
report() {
	local status=$?

	printf '\n%s' "$passed"
	if [[ -z ${SRS_BIN:-}${SRS_BINS:-} ]]; then
		echo 'SRS was not tested. For a release, set SRS_BIN.'
	fi

	if [[ -n $running ]]; then
		echo "The gate stopped in the part $running. To go on from there: make gate FROM=$running"
		exit $((status ? status : 1))
	fi
	echo "These parts of the gate have passed, in $(((SECONDS + 30) / 60)) minutes."
}

(($#)) || set -- "${ALL[@]}"
for part in "$@" ${FROM:+"$FROM"}; do
	require_part "$part"
done

if [[ -n ${FROM:-} && " $* " != *" $FROM "* ]]; then
	echo "FROM=$FROM is not among the chosen parts: $*" >&2
	exit 2
fi
while [[ $1 != "${FROM:-$1}" ]]; do
	shift
done

# make passes its variables on, and the make in .ci/run must not get ONLY.
unset FROM ONLY MAKEFLAGS

passed=
running=
trap report EXIT

for running; do
	echo "== gate: $running"
	began=$SECONDS
	"part_$running"
	passed+=$(printf '%-12s passed in %2d min %02d s' "$running" $(((SECONDS - began) / 60)) $(((SECONDS - began) % 60)))$'\n'
done
running=
