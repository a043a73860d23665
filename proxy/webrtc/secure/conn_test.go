package secure

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// side is one end of an association without a network.
type side struct {
	*Conn

	keys Keys
	err  error
}

// shakeHands lets damage change each datagram. Its sides are the client and the server.
func shakeHands(t *testing.T, identity *Identity, fingerprints [2]string, damage func(b []byte) []byte) (sides [2]side) {
	t.Helper()

	sides[0].Conn = NewConn(identity, Partner{Fingerprint: fingerprints[0], IsPassive: true})
	sides[1].Conn = NewConn(identity, Partner{Fingerprint: fingerprints[1]})

	var mu sync.Mutex
	var shaking sync.WaitGroup
	for i := range sides {
		s, other := &sides[i], sides[1-i].Conn
		t.Cleanup(s.Close)

		shaking.Go(func() {
			s.keys, s.err = s.Handshake(t.Context(), func(b []byte) {
				mu.Lock()
				defer mu.Unlock()
				other.Receive(damage(slices.Clone(b)))
			})
		})
	}
	shaking.Wait()

	return sides
}

func newIdentity(tb testing.TB) *Identity {
	tb.Helper()

	identity, err := NewIdentity()
	if err != nil {
		tb.Fatal(err)
	}

	return identity
}

func intact(b []byte) []byte { return b }

// FuzzHandshake damages one datagram of either side. pion reads it on a goroutine of its own, where a panic would
// end the peer.
func FuzzHandshake(f *testing.F) {
	identity := newIdentity(f)

	const flights = 6
	f.Add(uint8(0), uint16(0), []byte{}, uint16(0))
	for n := range uint16(60) {
		f.Add(uint8(n%flights), 7*n, []byte{0xff}, n/flights%2*n)
	}

	f.Fuzz(func(t *testing.T, which uint8, at uint16, patch []byte, cut uint16) {
		synctest.Test(t, func(t *testing.T) {
			var sent uint8
			sides := shakeHands(t, identity, [2]string{identity.Fingerprint, identity.Fingerprint}, func(b []byte) []byte {
				if sent == which%(flights+2) {
					copy(b[int(at)%len(b):], patch)
					b = b[:len(b)-int(cut)%len(b)]
				}
				sent++

				return b
			})

			for _, s := range sides {
				if s.err == nil {
					s.Receive(patch)
					s.Close()
					s.Wait()
				} else if len(patch) == 0 && cut == 0 {
					t.Errorf("without damage: %v", s.err)
				}
			}
		})
	})
}

func TestEachRoleChecksTheFingerprint(t *testing.T) {
	identity := newIdentity(t)

	for i := range 2 {
		synctest.Test(t, func(t *testing.T) {
			fingerprints := [2]string{identity.Fingerprint, identity.Fingerprint}
			fingerprints[i] = newIdentity(t).Fingerprint

			if shakeHands(t, identity, fingerprints, intact)[i].err == nil {
				t.Errorf("side %d accepts another certificate", i)
			}
		})
	}
}

func TestOnlyACloseEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		identity := newIdentity(t)
		sides := shakeHands(t, identity, [2]string{identity.Fingerprint, identity.Fingerprint}, intact)

		ended := make(chan struct{}, 1)
		go func() {
			sides[1].Wait()
			ended <- struct{}{}
		}()

		_, _ = sides[0].established.Load().Write([]byte("data"))
		sides[1].Receive([]byte{22, 254, 253, 0, 0})
		synctest.Wait()
		if len(ended) > 0 {
			t.Fatal("data or a damaged record ends the association")
		}

		sides[0].Close()
		<-ended
	})
}

func TestSourcesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		identity := newIdentity(t)
		sides := shakeHands(t, identity, [2]string{identity.Fingerprint, identity.Fingerprint}, intact)

		isRead := func(source uint32) bool {
			plain, _ := (&rtp.Packet{Version: 2, SSRC: source}).Marshal()
			sealed, _ := sides[0].keys.Out.EncryptRTP(nil, plain, nil)
			report := sides[0].keys.EncryptRTCP(&rtcp.ReceiverReport{SSRC: source})

			return sides[1].keys.DecryptRTP(sealed, nil) != nil || sides[1].keys.DecryptRTCP(report) != nil
		}

		for source := range uint32(2 * maxSources) {
			if got := isRead(source); got != (source < maxSources) {
				t.Fatalf("source %d is read: %t", source, got)
			}
		}
		if !isRead(0) {
			t.Error("a known source is no longer read")
		}
	})
}

func TestPartnerThatWouldHangGetsNoAlert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		identity := newIdentity(t)
		sent := 0
		sides := shakeHands(t, identity, [2]string{identity.Fingerprint, identity.Fingerprint}, func(b []byte) []byte {
			sent++
			return b
		})
		synctest.Wait()

		sent = 0
		sides[0].partner.HangsAtAlert = true
		sides[0].Close()
		synctest.Wait()
		if sent > 0 {
			t.Errorf("Close sent %d datagrams; want none", sent)
		}
	})
}
