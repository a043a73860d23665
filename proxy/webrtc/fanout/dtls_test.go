package fanout

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/pion/dtls/v3"

	"srsx/proxy/transport/datagram"
)

// FuzzHandshake damages one datagram of a real client. pion reads it on a goroutine of its own, where a panic would
// end the edge.
func FuzzHandshake(f *testing.F) {
	identity, err := NewIdentity()
	if err != nil {
		f.Fatal(err)
	}

	const flights = 3 // of a client
	f.Add(uint8(0), uint16(0), []byte{}, uint16(0))
	for n := range uint16(60) {
		f.Add(uint8(n%flights), 7*n, []byte{0xff}, n%2*n)
	}

	f.Fuzz(func(t *testing.T, which uint8, at uint16, patch []byte, cut uint16) {
		synctest.Test(t, func(t *testing.T) {
			v := &Viewer{stream: newStream(), identity: identity, fingerprint: "sha-256 " + identity.fingerprint, handshake: make(chan []byte, maxHandshake)}
			v.ctx, v.end = context.WithCancelCause(t.Context())

			var sent uint8
			client := &Viewer{handshake: make(chan []byte, maxHandshake), send: func(b []byte, _ *datagram.Sender) {
				b = slices.Clone(b)
				if sent == which%(flights+1) {
					copy(b[int(at)%len(b):], patch)
					b = b[:len(b)-int(cut)%len(b)]
				}
				sent++
				v.Receive(b, nil)
			}}

			var running sync.WaitGroup
			running.Go(func() { _ = v.Run(client.Receive) }) // it may refuse

			refusal := shakeHands(t, client, identity)
			v.Close()
			running.Wait()

			if refusal != nil && len(patch) == 0 && cut == 0 {
				t.Errorf("without damage: %v", refusal)
			}
		})
	})
}

// shakeHands uses a viewer only as the socket of a client.
func shakeHands(t *testing.T, socket *Viewer, identity *Identity) error {
	t.Helper()

	packets := &packetConn{viewer: socket, closed: make(chan struct{})}
	conn, err := dtls.ClientWithOptions(packets, placeholderAddr, dtls.WithCertificates(identity.certificate), dtls.WithInsecureSkipVerify(true),
		dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()

	ctx, cancel := context.WithTimeout(t.Context(), handshakeTimeout)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = packets.Close() })

	return conn.HandshakeContext(ctx)
}
