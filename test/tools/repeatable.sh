#!/bin/bash
# Writes DIR/overlay.json for `go test -overlay`. With it, a bubble of testing/synctest makes the same
# choices in each run, if it has one processor and no garbage collection.
#
# The overlay has edited copies of a few files of the installed Go. It fails if an edit no longer fits.
# One choice stays random: the order of a map that has pointers as keys, and more than eight of them.
set -euo pipefail

mkdir -p "${1:?usage: repeatable.sh DIR}"
dir=$(cd "$1" && pwd)
source=$(go env GOROOT)/src
replaced=

if [[ $source == "$(go env GOMODCACHE)"/* ]]; then
	echo "Go allows no overlay for a toolchain that it has downloaded. Install $(go env GOVERSION) itself." >&2
	exit 1
fi

# edit FILE OLD NEW [OLD NEW]... copies a file of Go, and replaces each OLD in it.
edit() {
	local file=$source/$1 copy=$dir/${1//\//_}.txt text
	text=$(<"$file")
	shift

	while (($#)); do
		if [[ $text != *"$1"* ]]; then
			echo "$0 does not fit $(go env GOVERSION): $file has no \"$1\"" >&2
			exit 1
		fi

		text=${text//"$1"/$2}
		shift 2
	done

	printf '%s\n' "$text" >"$copy"
	replaced+="${replaced:+,}\"$file\":\"$copy\""
}

# Each bubble draws from the same sequence: for select, for timers of the same moment, and for math/rand.
edit runtime/synctest.go 'type synctestBubble struct {' 'type synctestBubble struct { draws uint64' \
	'var bubbleGen ' '
//go:linkname bubbleRand
func bubbleRand() uint64 {
	b := getg().bubble
	if b == nil { return rand() }
	b.draws++
	return scramble(b.draws + uint64(b.now))
}

//go:nosplit
func scramble(x uint64) uint64 {
	for range 3 { x = (x ^ x>>31) * 0x9e3779b97f4a7c15 }
	return x ^ x>>31
}

var bubbleGen '
edit runtime/select.go 'cheaprandn(uint32(norder + 1))' 'bubbleRand() % uint64(norder+1)'
edit runtime/time.go 't.rand = cheaprand()' 't.rand = uint32(bubbleRand())'
edit math/rand/rand.go 'runtime_rand runtime.rand' 'runtime_rand runtime.bubbleRand'
edit math/rand/v2/rand.go 'runtime_rand runtime.rand' 'runtime_rand runtime.bubbleRand'

# The order of a map depends only on the fake time. So a cache that only the first bubble fills shifts no draw.
edit runtime/rand.go 'func rand() uint64 {' 'func rand() uint64 { if b := getg().bubble; b != nil { return scramble(uint64(b.now)) }'
edit internal/runtime/maps/runtime_alg.go 'bootstrapRand()' '(uint64(i+1) * 0x9e3779b97f4a7c15)'

# Neither real time nor earlier bubbles decide which goroutine runs next.
edit runtime/proc.go 'const forcePreemptNS = ' 'const forcePreemptNS = 6000 * ' 'pp.schedtick%61 == 0' 'false'
edit internal/sync/mutex.go 'starvationThresholdNs = 1e6' 'starvationThresholdNs = 1e12'

# A context cancels its children in the order of their creation.
edit context/context.go 'import (' 'import ( "maps"; "slices"' \
	'type cancelCtx struct {' 'type cancelCtx struct { born int' \
	'map[canceler]struct{}' 'map[canceler]int' \
	'p.children[child] = struct{}{}' 'p.born++; p.children[child] = p.born' \
	'for child := range c.children {' \
	'for _, child := range slices.SortedFunc(maps.Keys(c.children), func(a, b canceler) int { return c.children[a] - c.children[b] }) {'

echo "{\"Replace\":{$replaced}}" >"$dir/overlay.json"
