#!/usr/bin/env bash
# make test-all: the checks for each change that need more than Go. It repeats a test of make test only
# under the race detector.
#
#   test/tools/check.sh [PART...]
set -euo pipefail
source "$(dirname "$0")/suites.sh"

# The shows come last, so that the last lines name the origins that are missing.
ALL=(tidy lint race unraced manifests e2e spellings costs fault shows)

UNIT=(./cluster/... ./cmd/... ./fsm/... ./lb/... ./proxy/...)
# These start no goroutine, and the race detector makes their generated tests ten times slower.
SERIAL=(proxy/media proxy/session/failover proxy/channel/mediafile proxy/http/hls/continuity proxy/http/hls/link)
# Its tests run whole peers. Under the race detector, four of them keep two cores busy, and more would only time out.
BUSY=cmd/srsx/agent

part_tidy() {
	go mod tidy -diff
}

part_lint() {
	.tools/bin/golangci-lint run ./...
	test/tools/js/lint.sh
}

# Fewer garbage collections save much of the time of the compiler, the linker and the tests.
# Tests on real sockets mostly wait, so more of them run at once than there are cores.
part_race() (
	export CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 GOGC=400
	local serial packages
	serial=$(IFS='|' && echo "${SERIAL[*]}")
	mapfile -t packages < <(go list -tags full "${UNIT[@]}" | grep -vE "^srsx/(($serial)(/|\$)|$BUSY\$)")

	go test -tags full -exec "$PWD/test/tools/offline.sh" -race -p 3 -parallel 8 -timeout 20m "${packages[@]}"
	go test -tags full -exec "$PWD/test/tools/offline.sh" -race -parallel 4 -timeout 20m "./$BUSY"
)

# The slow unit tests that the part race leaves out. make test has played the first 40 seeds of the simulation.
part_unraced() {
	run_tests_with full "${SERIAL[@]}" test ':!test/'{bench,chaos,e2e,kit/netns,real,spelling} -- -tags full -p 3 -parallel 8 -timeout 15m
	run_tests_with 'full && !race' . -- -tags full -parallel 8 -timeout 15m
	go test -timeout 15m -run '^Test(Seeds|Laws)$' ./test/simulation -first 41 -seeds 40 -days 160
}

part_manifests() {
	go test -C test/deploy ./...
}

part_e2e() {
	make --no-print-directory build
	run_tests_with full test/kit/netns test/e2e -- -tags full -count=1 -timeout 30m -parallel 12
}

part_spellings() {
	go test -C test/spelling -tags full -count=1 -timeout 30m -parallel 4
}

# The limits on system calls, allocations and memory. Beside other work, its sessions would take longer to set up,
# and it would count more periodic work.
part_costs() {
	go test -tags full -count=1 -parallel 3 -v ./test/bench
}

# One fault keeps the harness of test/chaos working.
part_fault() {
	local report status=0
	report=$(go test -tags full,long -count=1 -timeout 10m -run 'Faults/^SIGSTOP_of_the_leader$' ./test/chaos) || status=$?

	echo "$report"
	[[ $status == 0 && $report != *'no tests to run'* ]]
}

# The table of origins judges no pauses, so more of its checks run at once.
# Without a package argument, go test also prints the summary of a run that passes.
part_shows() {
	go test -C test/real -tags full -count=1 -timeout 20m -parallel 8 -run TableOfOrigins
	go test -C test/real -tags full -count=1 -timeout 20m -parallel 4 -busy \
		-skip "TableOfOrigins|$SHOWS_OF_THE_GATE|$SEEDED_SHOWS|$RARE_SHOWS|$ENDLESS_SHOWS"
}

(($#)) || set -- "${ALL[@]}"
for part; do
	require_part "$part"
done

for part; do
	echo "== $part; to repeat it: make test-all ONLY=$part"
	"part_$part"
done
