// Package waittest lets a test wait for a condition. It works on the real clock and inside
// testing/synctest, and imports nothing of srsx, so that the tests of every package can use it.
package waittest

import (
	"testing"
	"time"
)

// Timeout bounds a wait that has no limit of its own. It is long, so that tests pass on a busy machine.
const Timeout = 30 * time.Second

// Short is the shortest timeout to configure on the real clock, if a step of the test must succeed within it.
const Short = 3 * time.Second

// RaftMultiplier is for clusters on the real clock, unless the time of an election is the test's subject. A
// leader then stays in office through a stall of two seconds.
const RaftMultiplier = 10

// The time between two checks doubles within these bounds, because a check may cost an API call.
const (
	firstInterval = time.Millisecond
	lastInterval  = 20 * time.Millisecond
)

// Eventually ends the test with a failure unless holds returns true within [Timeout].
func Eventually(tb testing.TB, what string, holds func() bool) {
	tb.Helper()
	Within(tb, Timeout, what, holds)
}

// Within is [Eventually] with the given timeout.
func Within(tb testing.TB, timeout time.Duration, what string, holds func() bool) {
	tb.Helper()
	if !Poll(timeout, holds) {
		tb.Fatalf("not within %s: %s", timeout, what)
	}
}

// Poll reports whether holds returns true within the timeout. It is for callers that handle a
// timeout themselves.
func Poll(timeout time.Duration, holds func() bool) bool {
	deadline := time.Now().Add(timeout)
	for interval := firstInterval; !holds(); interval = min(2*interval, lastInterval) {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(interval)
	}
	return true
}
