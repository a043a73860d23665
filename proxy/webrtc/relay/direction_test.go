package relay

import (
	"bytes"
	"testing"
)

// The origin ignores what was offered: it takes media from any client, and sends media to any.
func TestMediaPassesOnlyInTheAdmittedDirection(t *testing.T) {
	report := append([]byte{0x80, 200}, random(50)...)

	for _, publishes := range []bool{true, false} {
		b := newFixture(t, "127.0.0.1:0", Config{})
		c := b.client(t)
		at := b.join(t, c, b.ticket(publishes))

		for _, payloadType := range []byte{0, 63, 96, 127, 128, 191, 224, 255} { // with and without the marker
			packet := append([]byte{0x80, payloadType}, random(100)...)
			toOrigin := [][]byte{packet, report}
			toClient := [][]byte{report}
			if !publishes {
				toOrigin, toClient = toClient, toOrigin
			}

			c.send(packet)
			c.send(report)
			for _, want := range toOrigin {
				if got, _ := receive(t, b.origin); !bytes.Equal(got, want) {
					t.Fatalf("publisher %t: the origin got %x; want %x", publishes, got[:2], want[:2])
				}
			}

			b.originSends(t, at, packet)
			b.originSends(t, at, report)
			for _, want := range toClient {
				if got, _ := receive(t, c.conn); !bytes.Equal(got, want) {
					t.Fatalf("publisher %t: the client got %x; want %x", publishes, got[:2], want[:2])
				}
			}
		}
	}
}
