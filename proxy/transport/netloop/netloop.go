// Package netloop is the event loop that TCP relays, edge viewers and UDP sockets run on.
// Go's poller wakes a goroutine for each arrival; one loop serves thousands of sockets in a
// single wake-up. Loops exist on Linux only. Elsewhere their users fall back to goroutines.
package netloop

import "runtime"

var initialProcs = runtime.GOMAXPROCS(0) //nolint:gochecknoglobals // read before the agent raises it

// DatagramLoops returns how many loops may serve UDP: one for every two processors.
func DatagramLoops() int { return max(1, initialProcs/2) }

// Processors returns the value for GOMAXPROCS. A loop holds its processor while it sleeps
// (ADR 0027), so each UDP loop and one TCP loop get an extra one.
func Processors() int {
	if runtime.GOOS != "linux" {
		return initialProcs
	}
	return initialProcs + DatagramLoops() + 1
}
