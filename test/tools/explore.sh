#!/usr/bin/env bash
# make explore: looks for new faults until its time is over. The parts take turns, and each turn has a new seed.
# A failure does not end the search. The last lines list each find, with its command and its log.
#
#   [FOR=1h] [SEED=N] test/tools/explore.sh [PART...]
set -euo pipefail
source "$(dirname "$0")/suites.sh"

ALL=(simulation fuzz shows chaos mutations spellings model tickets rare stalls e2e soak)

# Each part is one turn of a few minutes. It draws from $seed, and runs its tests through try.

part_simulation() {
	try test/tools/simulate.sh -run '^Test(Seeds|Laws)$' -first $((seed * 500)) -seeds 500 -days 500
}

part_fuzz() {
	local targets
	mapfile -t targets < <(git grep -hoE '^func Fuzz\w+' -- '*_test.go' | cut -c6- | sort -u)

	for _ in 1 2 3 4; do
		draw "${targets[@]}"
		try test/tools/fuzz.sh 500000x "$drawn"
	done
}

part_shows() {
	try go test -C test/real -tags full -count=1 -timeout 0 -v -parallel 4 -run "$SEEDED_SHOWS" -seed $((seed * 3)) -seeds 3
}

part_chaos() {
	try go test -tags full,long -count=1 -timeout 0 -v -parallel 2 -run Faults ./test/chaos -seed "$seed"
}

part_mutations() {
	draw MutationsAreDetected{,,} ChaosDetectsMutation
	try go test -tags full,long -count=1 -timeout 0 -v -run "$drawn" ./test/mutation -seed "$seed"
}

part_spellings() {
	try go test -C test/spelling -tags full -count=1 -timeout 0 -v -parallel 4 -seed "$seed"
}

# The access model, and adopt on drawn configurations.
part_model() {
	try go test -tags full -count=1 -timeout 0 -v ./test/e2e -run 'TheModelRefuses|NoVerdict' \
		-model-seed $((seed * 2)) -model-seeds 2 -model-clocks -adopt-seed $((seed * 2)) -adopt-seeds 2
}

part_tickets() {
	try go test -tags full -count=1 -timeout 0 -v ./test/e2e -run OnlyValidTickets -ticket-seed $((seed * 24)) -ticket-seeds 24
}

# One of the fixed tests on real origins that take too long for the gate.
part_rare() {
	local tests
	mapfile -t tests < <(git grep -hoE '^func Test\w+' -- test/real | cut -c6- | grep -E "$RARE_SHOWS")

	draw "${tests[@]}"
	try go test -C test/real -tags full -count=1 -timeout 0 -v -parallel 4 -run "^$drawn\$"
}

# The tests of make test in one folder, while their processes are stopped at random moments.
part_stalls() {
	draw ./cluster/... ./cmd/... ./lb/... ./proxy/... ./test/e2e
	try env STALL_SEED="$seed" go test -vet=off -p 6 -count=1 -timeout 0 -exec "$PWD/test/tools/stall.sh" "$drawn"
}

# End-to-end tests once more: with full crowds and time limits, or with another value of -relay-tick.
part_e2e() {
	local crowds='InTime$|Many(Streams|Viewers|Names)|(UDP|SRT)Flows|OfEveryNetwork'
	local media='PlaysByEveryProtocol|BytesAreThoseOfTheOrigin|RelayedMessageForMessage|PublishedAgainOnItsConnection'
	media+='|LeaderIsKilledWhileStreamsFlow|ConnectedClientsAreServed'

	draw crowds crowds 0 20ms
	if [[ $drawn == crowds ]]; then
		try go test -tags full,long -count=1 -timeout 0 -v -parallel 1 -run "$crowds" ./test/e2e -timed
	else
		try env TEST_PROXY_RELAY_TICK="$drawn" go test -tags full -count=1 -timeout 0 -v -parallel 4 -run "$media" ./test/e2e
	fi
}

# One of three endurance runs. It gets a quarter of the whole time, but the soak needs six minutes to show a trend.
part_soak() {
	local length=$((limit / 4 > 360 ? limit / 4 : 360))s

	draw cluster channel verdicts
	case $drawn in
	cluster) try go test -tags full,long -count=1 -timeout 0 -v -run TimeGoesBy ./test/chaos -soak "$length" ;;
	channel) try go test -C test/real -tags full -count=1 -timeout 0 -v -run Marathon -duration "$length" ;;
	verdicts) try go test -C test/real -tags full -count=1 -timeout 0 -v -run HealthyStreams -healthy "$length" ;;
	esac
}

# draw CHOICE... sets $drawn.
draw() {
	drawn=${*:RANDOM % $# + 1:1}
}

# quoted WORD... prints a command so that a shell reads the same words again.
quoted() {
	local word words=()
	for word; do
		[[ $word =~ ^[[:alnum:]./,=_-]+$ ]] || word=${word@Q}
		words+=("$word")
	done

	echo "${words[*]}"
}

# try COMMAND... runs a command in the time that is left, and notes it if it fails. A command that runs out of
# time is a find only if one of its tests has failed before.
try() {
	local left=$((limit - SECONDS)) status=0
	((left > 0)) || return 0

	local log=$logs/$((++tried))-$part.log command
	command=$(quoted "$@")
	echo "$part: $command"

	# timeout ends all processes of the command. The tests then leave their temporary files in $scratch.
	TMPDIR=$scratch timeout --kill-after 10 "$left" "$@" >"$log" 2>&1 </dev/null &
	wait $! || status=$?

	if ((status == 0)); then
		passed=$((passed + 1))
	elif ((SECONDS < limit)) || grep -qE '^ *--- FAIL' "$log"; then
		finds+=("$command"$'\n'"    its log: $log")
		echo "  failed; see $log"
	else
		echo '  stopped, because the time is over'
	fi
}

# report also runs after Ctrl-C.
report() {
	jobs -p | xargs -r kill 2>/dev/null || true
	wait
	rm -rf "$scratch"

	echo
	echo "From the seed $first on, $passed of $tried runs passed, and ${#finds[@]} failed."
	((${#finds[@]})) || return 0

	printf '  %s\n' "${finds[@]}"
	echo 'A find blocks a release only if it is a regression, a leak, a loss of data or a crash.'
	exit 1
}

if [[ ! ${FOR:=1h} =~ ^([1-9][0-9]{0,5})([smh])$ ]]; then
	echo "FOR=$FOR is no time; write it as 90s, 20m or 8h" >&2
	exit 2
fi
declare -A seconds=([s]=1 [m]=60 [h]=3600)
limit=$((BASH_REMATCH[1] * seconds[${BASH_REMATCH[2]}]))

first=${SEED:-$((1000 + SRANDOM % 1000000))}
if [[ ! $first =~ ^[1-9][0-9]{0,8}$ ]]; then
	echo "SEED=$first is no whole number from 1 to 999999999" >&2
	exit 2
fi

(($#)) || set -- "${ALL[@]}"
for part; do
	require_part "$part"
done

# Some tests run make, which must not get the variables of this one.
unset FOR SEED ONLY MAKEFLAGS

logs=test/artifacts/explore-$first
mkdir -p "$logs"
scratch=$(mktemp -d)
chmod 1777 "$scratch" # some tests run programs as other users

tried=0
passed=0
finds=()
trap report EXIT

# The seed also chooses the first part, so that short searches do not all try the same parts.
for ((seed = first; SECONDS < limit; seed++)); do
	RANDOM=$seed
	part=${*:seed % $# + 1:1}
	"part_$part"
done
