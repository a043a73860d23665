//go:build full

package e2e

import (
	"sync"
	"testing"
)

// These hold a token for each test of their kind that runs.
var (
	heavyTests = make(chan struct{}, 2)
	largeTests = make(chan struct{}, 1)
)

// heavy makes a parallel test wait until fewer than two other heavy ones run. Call it first in a
// test that keeps a core busy, as a browser, OBS or a crowd does. Other tests mostly wait, and only
// -parallel limits them. A test that only waits from some point on calls done there.
func heavy(t *testing.T) (done func()) {
	t.Helper()

	heavyTests <- struct{}{}
	done = sync.OnceFunc(func() { <-heavyTests })
	t.Cleanup(done)

	return done
}

// large lets the tests with many idle peers run one after another.
func large(t *testing.T) {
	t.Helper()

	largeTests <- struct{}{}
	t.Cleanup(func() { <-largeTests })
}
