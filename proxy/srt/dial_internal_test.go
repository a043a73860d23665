package srt

import (
	"errors"
	"net/netip"
	"testing"

	"srsx/proxy"
)

// A name often has an IPv6 address at which the origin does not listen.
func TestAddressesAreDialedUntilOneAnswers(t *testing.T) {
	for _, answer := range []error{nil, proxy.ErrNotServed} {
		results := []error{proxy.ErrUnreachable, answer, proxy.ErrUnreachable}
		dials := 0

		err := dialEach(t.Context(), make([]netip.AddrPort, len(results)), func(netip.AddrPort) error {
			dials++
			return results[dials-1]
		})
		if !errors.Is(err, answer) || dials != 2 {
			t.Errorf("got %v after %d dials, want %v after 2", err, dials, answer)
		}
	}
}
