package e2e

import "testing"

// heavyTests holds a token for each heavy test that runs.
var heavyTests = make(chan struct{}, 2)

// heavy makes a parallel test wait until fewer than two other heavy ones run. Call it first in a
// test that keeps a core busy, as a browser, OBS or a crowd does. Other tests mostly wait, and only
// -parallel limits them.
func heavy(t *testing.T) {
	t.Helper()
	heavyTests <- struct{}{}
	t.Cleanup(func() { <-heavyTests })
}
