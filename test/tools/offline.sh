#!/usr/bin/env bash
# Runs a test binary in a network of its own, and fails if it sends a packet beyond loopback.
# Without the right to make a network namespace, it runs the binary as it is.
set -euo pipefail

# watched COMMAND... runs the command with a default route for IPv4 that leads nowhere, and counts what takes it.
watched() {
	ip link set lo up
	ip link add out type veth peer name nowhere
	ip link set out arp off mtu 1200 # too small for IPv6, for which the kernel would send by itself
	ip link set nowhere up
	ip link set out up
	ip address add 198.18.0.1/32 dev out
	ip route add default dev out

	"$@"

	local sent
	sent=$(awk '$1 == "out:" { print $11 }' /proc/net/dev)
	if ((sent > 0)); then
		echo "the tests sent $sent packets beyond loopback; see test/README.md" >&2
		return 1
	fi
}

# go test caches a result only if it finds this list of the files that the test has read. With -exec,
# it does not ask for the list itself.
set -- "$1" "-test.testlogfile=$(dirname "$1")/testlog.txt" "${@:2}"

if command -v ip >/dev/null && unshare --net true 2>/dev/null; then
	exec unshare --net bash -ec "$(declare -f watched)"'; watched "$@"' bash "$@"
fi
exec "$@"
