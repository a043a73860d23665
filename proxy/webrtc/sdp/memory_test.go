package sdp_test

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"srsx/proxy/webrtc/sdp"
	"srsx/test/kit/proxytest"
)

func TestTinySectionsDoNotMultiplyADescription(t *testing.T) {
	text := []byte("v=0\na=ice-ufrag:abcd\na=ice-pwd:0123456789012345678901\n" + strings.Repeat("m=\na=candidate:\n", 16_000))
	if err := sdp.Check(text); !errors.Is(err, sdp.ErrNotSDP) {
		t.Errorf("Check = %v; want a refusal", err)
	}
	ours := slices.Repeat([]sdp.Candidate{{Addr: netip.MustParseAddrPort("192.0.2.1:8000")}}, 16)
	proxytest.AllocatesAtMost(t, 4<<20, func() { sdp.WithCandidates(text, ours) })
}
