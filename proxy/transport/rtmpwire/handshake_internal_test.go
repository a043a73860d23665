package rtmpwire

import (
	"bytes"
	"testing"
)

// Flash players put the digest in one of two places and look for the server's
// in the same.
func TestServersDigestIsWhereTheClientPutItsOwn(t *testing.T) {
	for _, base := range []int{firstDigest, secondDigest} {
		h, c1, _ := newHandshake()
		copy(digestAt(h.player, c1, base))
		_, found := findDigest(h.player, c1)
		if found == nil {
			t.Fatalf("base %d: the client's own digest is not found", base)
		}
		conn := bytes.NewBuffer(h.b[:]) // the reply is left in it
		if err := Accept(conn); err != nil {
			t.Fatal(err)
		}
		s1 := conn.Bytes()[1 : 1+handshakeSize]
		s2 := conn.Bytes()[1+handshakeSize:]
		if at, digest := findDigest(h.server, s1); digest == nil || at != base {
			t.Errorf("base %d: the server's digest is at %d, %x", base, at, digest)
		}
		signed := bytes.Clone(s2)
		signEcho(signed, found)
		if !bytes.Equal(signed, s2) {
			t.Errorf("base %d: S2 does not answer the client's digest", base)
		}
	}
}
