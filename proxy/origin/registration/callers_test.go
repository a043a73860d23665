package registration

import (
	"net/netip"
	"strconv"
	"testing"

	"srsx/lb"
)

func TestOnlyCallersOfKnownOriginsAreRemembered(t *testing.T) {
	var c callers
	addr := netip.MustParseAddr("192.0.2.1")
	known := func(id lb.OriginID) bool { return id == "stays" }
	c.remember("stays", addr, known)
	for i := range 10_000 {
		c.remember(lb.OriginID(strconv.Itoa(i)), addr, known)
	}
	if n := len(c.known); n > 1000 || c.of("stays") != addr {
		t.Errorf("%d callers are remembered; want those of origins that are known", n)
	}
}
