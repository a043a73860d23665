package srt_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/proxy/srt/wire"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// Ciphers of key material.
const (
	aesCTR = 2
	aesGCM = 4
)

const bothKeys = wire.EvenKey | wire.OddKey

// wrapped returns a message with keys of AES-256, whose bytes are all mark.
func wrapped(keys, mark byte) wire.KeyMaterial {
	size := 16 + 8 + 32
	if keys == bothKeys {
		size += 32
	}

	header := []byte{0x12, 0x20, 0x29, keys, 0, 0, 0, 0, aesCTR, 0, 2, 0, 0, 0, 4, 8}

	return append(header, bytes.Repeat([]byte{mark}, size)...)
}

// startEncrypted is startMoving for a caller with a key. It is in the field publisher, even if it plays.
func startEncrypted(t *testing.T, next script, streamID string, key wire.KeyMaterial) moving {
	t.Helper()
	m := moving{old: startOrigin(t, script{}), next: startOrigin(t, next)}
	m.fixture = serve(t, "", routing.Config{}, srt.Config{JoinTime: time.Millisecond, Overlap: time.Millisecond}, m.old)

	m.publisher = call(t, m.addr, 1)
	m.publisher.plain = true
	m.publisher.key = key
	m.publisher.connect(streamID)

	err := m.Balancer.Register(t.Context(), lb.Registration{Origin: m.next.origin()})
	if err != nil {
		t.Fatal(err)
	}

	return m
}

// helloWithKey is hello, and requires the key material of the conclusion.
func (o *testOrigin) helloWithKey(want wire.KeyMaterial) (wire.Handshake, netip.AddrPort) {
	o.tb.Helper()
	a := o.conclusion()
	o.sync()

	got := wire.FirstKeyOf(a.p)
	if !bytes.Equal(got, want) {
		o.tb.Errorf("the handshake has the key %x; want %x", got, want)
	}

	h, _ := wire.ParseHandshake(a.p)

	return h, a.from
}

// nextKey skips packets until one announces keys.
func (o *testOrigin) nextKey() wire.KeyMaterial {
	for {
		key := wire.KeyMaterialOf(o.packet().p)
		if key != nil {
			return key
		}
	}
}

func TestNextOriginGetsThePublishersCurrentKeys(t *testing.T) {
	t.Parallel()
	first := wrapped(wire.EvenKey, 0)
	odd, even := wrapped(wire.OddKey, 1), wrapped(wire.EvenKey, 2)

	type keys = []wire.KeyMaterial
	for name, c := range map[string]struct {
		announced   keys
		inHandshake wire.KeyMaterial
		afterwards  keys
	}{
		"no refresh":       {inHandshake: first},
		"libsrt":           {announced: keys{wrapped(bothKeys, 1), wrapped(bothKeys, 2)}, inHandshake: wrapped(bothKeys, 2)},
		"gosrt, once":      {announced: keys{odd, odd}, inHandshake: first, afterwards: keys{first, odd}},
		"gosrt, twice":     {announced: keys{odd, even}, inHandshake: even, afterwards: keys{odd, even}},
		"a broken message": {announced: keys{even[:20], wrapped(0, 3)}, inHandshake: first},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startEncrypted(t, script{}, srttest.Publish("live/cam"), first)
			encoder := m.publisher
			for _, key := range c.announced {
				encoder.send(key.Request(0, encoder.peer))
				m.old.packet()
			}

			m.old.kill()
			encoder.send(data(encoder.peer, 5000, 'x'))

			h, _ := m.next.helloWithKey(c.inHandshake)
			if h.FirstPacket != 5001 {
				t.Errorf("the origin starts at %d; want the publisher's next number", h.FirstPacket)
			}

			for _, want := range c.afterwards {
				got := m.next.nextKey()
				if !bytes.Equal(got, want) {
					t.Errorf("the origin got the key %x; want %x", got, want)
				}
			}
		})
	}
}

// The old origin's answer ends the publisher's own attempts.
func TestRefreshDuringAMoveIsRepeatedUntilItIsConfirmed(t *testing.T) {
	t.Parallel()
	m := startEncrypted(t, script{}, srttest.Publish("live/cam"), wrapped(wire.EvenKey, 0))
	encoder := m.publisher
	go func() { _ = m.Balancer.Move(t.Context(), cam, m.next.id()) }()
	h, from := m.next.hello()

	// answers returns when the peer has read a packet of the next origin, and what that origin has got meanwhile.
	sequence := uint32(5000)
	answers := func(p []byte) (announcements int) {
		for _, packet := range [][]byte{p, wire.AppendControl(nil, wire.ControlNak, 0, h.SocketID, sequence)} {
			m.next.send(packet, from)
		}
		encoder.awaitPacket(func(p []byte) bool { return wire.IsA(p, wire.ControlNak) })

		sequence++
		encoder.send(data(encoder.peer, sequence, 'x'))
		for !isData(m.next.packet().p) {
			announcements++
		}

		return announcements
	}
	keepalive := wire.AppendControl(nil, wire.ControlKeepalive, 0, h.SocketID, 0)
	answers(keepalive)

	refreshed := wrapped(bothKeys, 1)
	encoder.send(refreshed.Request(0, encoder.peer))
	m.next.nextKey() // this one is lost

	waittest.Eventually(t, "the peer repeats the keys", func() bool { return answers(keepalive) > 0 })

	answers(refreshed.Response(0, h.SocketID))
	answers(keepalive)
	time.Sleep(quiet)
	if answers(keepalive) > 0 {
		t.Error("the peer repeats keys that the origin has confirmed")
	}
}

// A publisher with gosrt does not look at the key in an answer.
func TestMovedPublisherGetsAnswersOnlyToItsOwnAnnouncements(t *testing.T) {
	t.Parallel()
	first, odd := wrapped(wire.EvenKey, 0), wrapped(wire.OddKey, 1)
	m := startEncrypted(t, script{}, srttest.Publish("live/cam"), first)
	encoder := m.publisher
	m.old.kill()
	encoder.send(data(encoder.peer, 5000, 'x'))
	h, from := m.next.hello()

	m.next.send(first.Response(0, h.SocketID), from)
	m.next.send(wire.AppendControl(nil, wire.ControlNak, 0, h.SocketID, 5001), from)
	isAnswer := func(p []byte) bool { return wire.KeyMaterialOf(p) != nil }
	if isAnswer(encoder.awaitPacket(func(p []byte) bool { return isAnswer(p) || wire.IsA(p, wire.ControlNak) })) {
		t.Error("the publisher got an answer without a question")
	}

	encoder.send(odd.Request(0, encoder.peer))
	got := wire.KeyMaterialOf(encoder.awaitPacket(isAnswer))
	if !bytes.Equal(got, odd) {
		t.Errorf("the answer has the key %x; want %x", got, odd)
	}
}

func TestOriginWithAnotherPassphraseFailsTheMove(t *testing.T) {
	t.Parallel()

	for name, next := range map[string]script{
		"another passphrase":   {reject: wire.BadSecret.Kind()},
		"no passphrase":        {reject: wire.Unsecure.Kind()},
		"MediaMTX":             {reject: wire.Peer.Kind()},
		"enforcedencryption=0": {flags: 0xbf},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startEncrypted(t, next, srttest.Publish("live/cam"), wrapped(wire.EvenKey, 0))

			err := m.Balancer.Move(t.Context(), cam, m.next.id())
			if !errors.Is(err, lb.ErrConflict) || !strings.Contains(fmt.Sprint(err), "SRT passphrase") {
				t.Errorf("Move = %v; want a conflict that names the passphrase", err)
			}

			p := data(m.publisher.peer, 5000, 'x')
			m.publisher.send(p)
			if !bytes.Equal(m.old.packet().p, p) {
				t.Error("the old origin did not get the packet unchanged")
			}

			m.next.sync()
			for len(m.next.packets) > 0 {
				if isData(m.next.packet().p) {
					t.Error("the origin without the passphrase got media")
				}
			}

			status, _ := m.Balancer.Origin(m.next.id())
			if !status.TakesStreams() {
				t.Errorf("the origin is %v after its refusal", status.State)
			}
		})
	}
}

func TestFailoverGoesPastAnOriginWithAnotherPassphrase(t *testing.T) {
	t.Parallel()
	key := wrapped(wire.EvenKey, 0)
	m := startEncrypted(t, script{}, srttest.Publish("live/cam"), key)

	last := startOrigin(t, script{})
	addLast := sync.OnceFunc(func() { _ = m.Balancer.Register(t.Context(), lb.Registration{Origin: last.origin()}) })
	m.next.setScript(script{reject: wire.BadSecret.Kind(), onConclusion: addLast})

	m.old.kill()
	m.publisher.send(data(m.publisher.peer, 5000, 'x'))

	m.next.conclusion()
	last.helloWithKey(key)
	waittest.Eventually(t, "the log names the cause", func() bool { return strings.Contains(m.Log.String(), "SRT passphrase") })
}

func TestPlayerThatIsRefusedForItsPassphraseEndsWithThatReason(t *testing.T) {
	t.Parallel()
	m := startEncrypted(t, script{reject: wire.BadSecret.Kind()}, "live/cam", wrapped(wire.EvenKey, 0))
	player := m.publisher

	m.old.kill()
	player.send(wire.Ack(0, player.peer, player.first, 1))

	player.awaitPacket(isShutdown)
	waittest.Eventually(t, "the log names the cause", func() bool { return strings.Contains(m.Log.String(), "SRT passphrase") })
}

// It would wait for ever for the numbers that a move skips.
func TestEncryptedPlayerThatDropsNothingMustReconnect(t *testing.T) {
	t.Parallel()
	m := startMoving(t, script{}, time.Millisecond)
	player := call(t, m.addr, 2)
	player.plain = true
	player.waits = true
	player.key = wrapped(wire.EvenKey, 0)
	player.connect("live/cam")

	err := m.Balancer.Move(t.Context(), cam, m.next.id())
	if err != nil {
		t.Fatal(err)
	}

	player.requireShutdown()
}

// Ciphertext has no pictures. A plain stream without them is left after a second.
func TestEncryptedPublisherFeedsTheOldOriginUntilAKeyFrameIsSure(t *testing.T) {
	t.Parallel()
	m := startEncrypted(t, script{}, srttest.Publish("live/cam"), wrapped(wire.EvenKey, 0))

	err := m.Balancer.Move(t.Context(), cam, m.next.id())
	if err != nil {
		t.Fatal(err)
	}

	h, from := m.next.hello()
	old := m.old.conclusion().from
	for range 16 {
		m.publisher.send(data(m.publisher.peer, 5000, 'x'))
		m.old.send(wire.Ack(0, m.publisher.id, 5001, 1), old)
		m.next.send(wire.Ack(0, h.SocketID, 5001, 1), from)

		if isShutdown(m.old.packet().p) {
			t.Fatal("the publisher has left the old origin")
		}
		time.Sleep(quiet)
	}
}

func TestEncryptedPlayerKeepsTheNumbersAndTheKeyOfItsOrigin(t *testing.T) {
	t.Parallel()
	m := startEncrypted(t, script{}, "live/cam", wrapped(wire.EvenKey, 0))
	player := m.publisher
	old := m.old.conclusion().from

	refreshed := wrapped(bothKeys, 1)
	player.send(refreshed.Response(0, player.peer))
	m.old.packet()
	m.old.send(data(player.id, 7000, 'x'), old)
	player.awaitPacket(isData)

	m.old.kill()
	player.send(wire.Ack(0, player.peer, 7001, 1))

	h, from := m.next.helloWithKey(refreshed)
	if h.FirstPacket < 7500 {
		t.Errorf("the origin starts at %d; the old one may have used that number with the same key", h.FirstPacket)
	}

	m.next.send(data(h.SocketID, h.FirstPacket, 'y'), from)
	got := wire.Sequence(player.awaitPacket(isData))
	if got != h.FirstPacket {
		t.Errorf("the player got the number %d, but the origin has encrypted with %d", got, h.FirstPacket)
	}
}

func TestCallerWithAESGCMMustReconnect(t *testing.T) {
	t.Parallel()
	key := wrapped(wire.EvenKey, 0)
	key[8] = aesGCM
	m := startEncrypted(t, script{}, srttest.Publish("live/cam"), key)

	err := m.Balancer.Move(t.Context(), cam, m.next.id())
	if err != nil {
		t.Fatal(err)
	}

	p, _ := m.publisher.next(proxytest.Timeout)
	if p == nil || !isShutdown(p) || len(m.next.asked) > 0 {
		t.Errorf("the caller got %x, and the next origin %d handshakes; want a shutdown and none", p, len(m.next.asked))
	}
}
