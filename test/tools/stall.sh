#!/usr/bin/env bash
# Runs a test binary as a stalling machine would: go test -exec test/tools/stall.sh. It needs Linux.
# At random moments it stops the binary for up to a second, with all or some of the processes that it
# has started. STALL_SEED and the binary's name decide the moments and the lengths.
set -u

"$@" &
test_pid=$!

read -r RANDOM _ < <(cksum <<<"${STALL_SEED:-1} ${1##*/}")

stopped=()
trap 'kill -CONT "${stopped[@]}" 2>/dev/null; kill "$test_pid" 2>/dev/null' EXIT

# pause MS fails if the test has ended.
pause() {
    sleep "$(($1 / 1000)).$(printf %03d $(($1 % 1000)))"
    kill -0 "$test_pid" 2>/dev/null
}

# stop PID leaves a process alone that the test itself has stopped.
stop() {
    local stat
    read -r stat 2>/dev/null <"/proc/$1/stat" || return 0
    [[ ${stat##*) } != T* ]] && kill -STOP "$1" 2>/dev/null && stopped+=("$1")
}

descendants() {
    local child
    for child in $(cat /proc/"$1"/task/*/children 2>/dev/null); do
        echo "$child"
        descendants "$child"
    done
}

# The first stops come early, because most binaries end within a second. Later they are 0.5 to 1.5 s apart,
# so that two stops do not add up to a hang, after which a peer rightly gives up an origin.
apart=20 # ms
while pause $((apart / 2 + RANDOM % apart)); do
    length=$((RANDOM % 1000))
    chosen=$((RANDOM % 2 ? -1 : RANDOM)) # a bit for each descendant
    stopped=()

    stop "$test_pid"
    place=0
    for child in $(descendants "$test_pid"); do
        ((chosen >> (place++ % 15) & 1)) && stop "$child"
    done

    pause "$length"
    kill -CONT "${stopped[@]}" 2>/dev/null
    apart=$((apart * 2 > 1000 ? 1000 : apart * 2))
done

wait "$test_pid"
