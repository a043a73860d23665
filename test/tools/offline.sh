#!/usr/bin/env bash
# Runs a test binary in a network of its own, which has only loopback. Some tests register origins at
# other addresses, and a peer probes its origins. Packages then also cannot take each other's ports.
# Without the right to make a network namespace, it runs the binary as it is.
set -euo pipefail

# go test caches a result only if it finds this list of the files that the test has read. With -exec,
# it does not ask for the list itself.
set -- "$1" "-test.testlogfile=$(dirname "$1")/testlog.txt" "${@:2}"

if command -v ip >/dev/null && unshare --net true 2>/dev/null; then
	exec unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$@"
fi
exec "$@"
