package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"
)

// A remote load balancer may claim loopback in its PROXY header.
func TestClaimedLoopbackIsTrustedOnlyFromLoopback(t *testing.T) {
	for peer, want := range map[string]bool{"127.0.0.1": true, "::1": true, "10.0.0.9": false} {
		r := httptest.NewRequest(http.MethodGet, "/api/v1/origins", nil)
		r.RemoteAddr = "127.0.0.1:5000"
		r = r.WithContext(context.WithValue(r.Context(), peerKey{}, netip.MustParseAddr(peer)))
		if got := fromThisHost(r); got != want {
			t.Errorf("connected from %s, said to be 127.0.0.1: this host = %v; want %v", peer, got, want)
		}
	}
}

func TestRegistrationRatesAreLimitedInABoundedTable(t *testing.T) {
	rates := newRates()
	addr := netip.MustParseAddr("2001:db8::")
	first := rates.Of(addr)
	now := time.Now()
	if !first.AllowN(now, 1000) || first.AllowN(now, 1) {
		t.Error("want a burst of exactly 1000")
	}
	for other, n := addr.Next(), 0; n < maxTracked; other, n = other.Next(), n+1 {
		rates.Of(other)
	}
	if rates.Of(addr) == first {
		t.Errorf("the table holds more than %d addresses", maxTracked)
	}
}
