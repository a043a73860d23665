package proxy_test

import (
	"testing"

	"srsx/proxy"
)

// Released peers send and store these reasons only as text, so their words are a format.
func TestReasonsOfReleasedPeersAreUnderstood(t *testing.T) {
	for _, reason := range []string{"no origin available", "placement undecided", "limit reached"} {
		if proxy.ParseRefusal(reason) == nil {
			t.Errorf("the refusal %q is not recognised", reason)
		}
	}
}
