# shellcheck shell=bash
# What check.sh, gate.sh and explore.sh share. They read this file, and then run in the root of the checkout.

cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit

# The flags of the Makefile. With the same flags everywhere, all tests share what the compiler has built.
export CGO_ENABLED=${CGO_ENABLED:-0}
if [[ ${GOFLAGS:-} != *-dwarf=false* ]]; then
	export GOFLAGS="${GOFLAGS:-} -trimpath -gcflags=all=-dwarf=false"
fi

# Each test of test/real belongs to one run. make test-all has those that no list here names.
SHOWS_OF_THE_GATE='HardChanges$|ChangesOfKind|ChangesOfLowLatency|ChangesOfWHIP$|RTSPEvents|EventsInABrowser'
SEEDED_SHOWS='Seeds|DrawnLines'
RARE_SHOWS='HardLines|ChannelEvents$|KnownFailures|NamesTheCause|VerdictOfWebRTC|StrictPlayers|ReplacedInTurn|WholeHosts|FromChromium'
ENDLESS_SHOWS='Marathon|HealthyStreams'

# run_tests_with TAG FOLDER... -- FLAG... runs the tests of the files that only this build tag adds. A folder is a
# pathspec of git, and the flags are for go test.
run_tests_with() {
	local tag=$1 folders=() files tests packages
	shift
	while [[ $1 != -- ]]; do
		folders+=("$1")
		shift
	done
	shift

	files=$(git grep --untracked -lE "^//go:build (.* )?$tag( |\$)" -- "${folders[@]}" | grep '_test\.go$')
	tests=$(xargs sed -nE 's/^func ((Test|Fuzz)\w+).*/\1/p' <<<"$files" | sort -u | paste -sd '|')
	mapfile -t packages < <(xargs dirname <<<"$files" | sort -u)

	go test "$@" -run "^($tests)\$" "${packages[@]/#/./}"
}

# require_part NAME ends the script unless it has the function part_NAME. The script lists its parts in ALL.
require_part() {
	if ! declare -F "part_$1" >/dev/null; then
		echo "there is no part \"$1\"; choose from: ${ALL[*]}" >&2
		exit 2
	fi
}
