package stun_test

import (
	"net/netip"
	"testing"

	pion "github.com/pion/stun/v4"

	"srsx/proxy/webrtc/stun"
)

func TestBindingResponseIsValid(t *testing.T) {
	b := check(t)
	m, err := stun.Parse(b)
	if err != nil {
		t.Fatal(err)
	}
	for _, from := range []string{"203.0.113.9:5000", "[2001:db8::9]:65000", "[::ffff:203.0.113.9]:5000"} {
		want := netip.MustParseAddrPort(from)
		answer := &pion.Message{Raw: stun.NewVerifier(password).Answer(&m, want)}
		if err := answer.Decode(); err != nil {
			t.Fatalf("%s: %v", from, err)
		}
		if answer.Type != pion.BindingSuccess || answer.TransactionID != m.Transaction {
			t.Errorf("%s: answer is %s; want the success of the request", from, answer)
		}
		if err := answer.Check(pion.Fingerprint, pion.NewShortTermIntegrity(password)); err != nil {
			t.Errorf("%s: %v", from, err)
		}
		var mapped pion.XORMappedAddress
		if err := mapped.GetFrom(answer); err != nil || !mapped.IP.Equal(want.Addr().Unmap().AsSlice()) || mapped.Port != int(want.Port()) {
			t.Errorf("mapped address = %v, %v; want %s", mapped, err, from)
		}
	}
}
