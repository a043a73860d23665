package srt

import (
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"srsx/proxy"
	"srsx/proxy/meter"
	"srsx/proxy/session/sessions"
	"srsx/proxy/srt/wire"
)

// meteredSession is a session that has only a meter.
type meteredSession struct {
	proxy.Session

	entry sessions.Entry
}

func (s *meteredSession) Meter() *meter.Session { return s.entry.Meter() }

// observedFlow is a flow without sockets. Its sequence numbers wrap around soon.
type observedFlow struct {
	*flow

	began time.Time
	acks  uint32
}

const (
	testFirst  = 1<<31 - 20
	testBuffer = 8192 // packets
)

func newObservedFlow(request proxy.Request, latency time.Duration) *observedFlow {
	f := newIdleFlow(request, latency)
	f.startMeasuring()
	return f
}

func newIdleFlow(request proxy.Request, latency time.Duration) *observedFlow {
	const response, words = 2, 3
	ms := uint32(latency.Milliseconds())
	f := &flow{session: &meteredSession{}, next: testFirst}
	f.request = request
	f.legs = []*leg{{flow: f, state: relaying}}
	f.reply = wire.Handshake{Version: 5, Kind: wire.Conclusion}.Append(nil)
	for _, word := range []uint32{response<<16 | words, 0, 0, ms<<16 | ms} {
		f.reply = binary.BigEndian.AppendUint32(f.reply, word)
	}
	return &observedFlow{flow: f, began: time.Now()}
}

func numbered(n int) uint32 { return uint32(testFirst+n) & (1<<31 - 1) }

func (f *observedFlow) data(n int, payload []byte) []byte {
	p := make([]byte, wire.HeaderSize)
	binary.BigEndian.PutUint32(p, numbered(n))
	wire.SetTimestamp(p, wire.Micros(time.Since(f.began)))
	return slices.Concat(p, payload)
}

func (f *observedFlow) ack(next, unread int) []byte {
	f.acks++
	p := wire.AppendControl(nil, wire.ControlAck, 0, 0, numbered(next), 50_000, 0, uint32(testBuffer-unread))
	binary.BigEndian.PutUint32(p[4:], f.acks)
	return p
}

func (f *observedFlow) ackAck() []byte {
	p := wire.AppendControl(nil, wire.ControlAckAck, 0, 0)
	binary.BigEndian.PutUint32(p[4:], f.acks)
	return p
}

func nakOf(first, last int) []byte {
	return wire.AppendControl(nil, wire.ControlNak, 0, 0, numbered(first)|1<<31, numbered(last))
}

func (f *observedFlow) originSends(p []byte) { f.legs[0].noteFromOrigin(p) }

func TestPublishersLegsAreToldApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newObservedFlow(proxy.Request{Publish: true}, 120*time.Millisecond)
		publisher, _ := f.session.Meter().Get()
		for n := range 100 {
			if n < 18 || n > 22 {
				f.noteFromClient(f.data(n, make([]byte, payloadSize)))
			}
		}
		f.originSends(nakOf(18, 25)) // three of them have passed this peer
		f.originSends(nakOf(18, 25))
		f.originSends(nakOf(90, 1<<20)) // never sent
		f.originSends(f.ack(18, 0))
		time.Sleep(30 * time.Millisecond)
		f.noteFromClient(f.ackAck())
		time.Sleep(time.Second)
		encoder, origin := publisher.Links()
		if want := (meter.Link{Datagrams: true, RoundTrip: 30 * time.Millisecond, Packets: 100, Lost: 5, Replies: 1}); encoder != want {
			t.Errorf("encoder = %+v; want %+v", encoder, want)
		}
		if want := (meter.Link{Datagrams: true, RoundTrip: 20 * time.Millisecond, Packets: 95, Lost: 3}); origin != want {
			t.Errorf("origin = %+v; want %+v", origin, want)
		}

		for n := 18; n <= 22; n++ {
			f.noteFromClient(f.data(n, make([]byte, payloadSize)))
		}
		time.Sleep(2 * time.Second)
		_, origin = publisher.Links()
		if origin.Unanswered < time.Second || origin.Backlog < 60*payloadSize {
			t.Errorf("a silent origin = %+v; want it overdue, with a backlog", origin)
		}
		f.originSends(f.ack(100, 0))
		_, origin = publisher.Links()
		if origin.Unanswered != 0 || origin.Backlog != 0 {
			t.Errorf("after an ACK: %+v; want nothing to wait", origin)
		}
	})
}

func TestLossOnALongLineIsNotTheOriginsBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const packets = 2400 // a second of 25 Mbit/s, in which a repair over 300 ms may fail twice

		f := newObservedFlow(proxy.Request{Publish: true}, 120*time.Millisecond)
		publisher, _ := f.session.Meter().Get()
		payload := make([]byte, payloadSize)

		for n := 1; n < packets; n++ {
			f.noteFromClient(f.data(n, payload))
		}

		time.Sleep(time.Second)

		if _, origin := publisher.Links(); origin.Backlog != 0 {
			t.Errorf("%d bytes wait for the origin; want none, since it waits for the encoder", origin.Backlog)
		}

		f.noteFromClient(f.data(0, payload))

		if got := publisher.Take(time.Now()).Bytes; got != packets*payloadSize {
			t.Errorf("%d bytes; want %d, with the repair", got, packets*payloadSize)
		}
	})
}

func TestPacketThatTheOriginGivesUpOnIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		arrivals []int
		want     bool
	}{"repaired": {[]int{0, 2, 1, 4}, false}, "given up": {[]int{0, 2, 4}, true}, "with parity": {[]int{0, 2, 2}, false}} {
		f := newObservedFlow(proxy.Request{Publish: true}, 0)
		for _, n := range c.arrivals {
			f.noteFromClient(f.data(n, nil))
		}

		f.originSends(f.ack(3, 0))

		publisher, _ := f.session.Meter().Get()
		if encoder, _ := publisher.Links(); encoder.Unrepaired != c.want {
			t.Errorf("%s: unrepaired = %t; want %t", name, encoder.Unrepaired, c.want)
		}
	}
}

func TestPlayersLatencyIsNoBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate = 100 // packets a second
		f := newObservedFlow(proxy.Request{}, 2*time.Second)
		_, probe := f.session.Meter().Get()
		f.noteFromClient(f.ack(0, 0))
		sent := 0
		play := func(unread int) meter.Link {
			for range rate {
				f.originSends(f.data(sent, make([]byte, payloadSize)))
				sent++
			}
			time.Sleep(time.Second)
			f.noteFromClient(f.ack(sent, min(unread, sent)))
			link, _ := probe.ViewerLink()
			return link
		}
		for range 5 {
			if link := play(2 * rate); link.Backlog != 0 || link.RoundTrip != 50*time.Millisecond {
				t.Errorf("link = %+v; want no backlog, and the round trip of the ACK", link)
			}
		}
		if link := play(5 * rate); link.Backlog < 290*payloadSize || link.Backlog > 300*payloadSize {
			t.Errorf("backlog = %d; want 3 s of packets", link.Backlog)
		}
		time.Sleep(time.Second)
		if link, _ := probe.ViewerLink(); link.Backlog != 0 {
			t.Errorf("backlog = %d a second after the last ACK; want none", link.Backlog)
		}
		for n := range 9 {
			f.originSends(f.data(sent+n, make([]byte, payloadSize)))
		}
		f.originSends(f.data(sent+1000, nil)) // after an outage of the origin's line
		f.noteFromClient(nakOf(sent, sent+999))
		if link, _ := probe.ViewerLink(); link.Lost != 9 || link.Backlog != 0 {
			t.Errorf("link = %+v; want only the 9 packets lost that have passed this peer", link)
		}
	})
}

func TestBurstWithinALongLatencyIsNoBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const latency = 4 // seconds

		f := newObservedFlow(proxy.Request{}, latency*time.Second)
		_, probe := f.session.Meter().Get()
		f.noteFromClient(f.ack(0, 0))

		sent := 0
		sentBy := make(map[int]int) // by second
		for second, count := range []int{0, 0, 0, 100, 400, 100, 100, 0, 0, 300, 100, 100} {
			for range count {
				f.originSends(f.data(sent, make([]byte, payloadSize)))
				sent++
			}

			sentBy[second] = sent
			time.Sleep(time.Second)
			f.noteFromClient(f.ack(sent, sent-sentBy[second-latency]))

			if link, _ := probe.ViewerLink(); link.Backlog != 0 {
				t.Errorf("backlog = %d after %d s; want none", link.Backlog, second+1)
			}
		}
	})
}

func TestMeasuringAPlayerTakesLittleMemory(t *testing.T) {
	if size := unsafe.Sizeof(playerObserver{}) + unsafe.Sizeof(flow{}.observer) + unsafe.Sizeof(meter.Session{}); size > 200 {
		t.Errorf("a player takes %d bytes; want at most 200", size)
	}
}

func FuzzFeedback(f *testing.F) {
	flow := newObservedFlow(proxy.Request{}, 0)
	f.Add(nakOf(1, 1<<29), flow.ack(5, 3))
	f.Add(flow.data(1<<29, nil), nakOf(0, 1<<29))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if min(len(a), len(b)) < wire.HeaderSize {
			return
		}
		for _, publish := range []bool{true, false} {
			flow := newObservedFlow(proxy.Request{Publish: publish}, time.Second)
			for _, p := range [][]byte{a, b} {
				flow.noteFromClient(slices.Clone(p))
				flow.originSends(slices.Clone(p))
			}
			var link meter.Link
			if publisher, viewer := flow.session.Meter().Get(); publish {
				_, link = publisher.Links()
			} else {
				link, _ = viewer.ViewerLink()
			}
			if link.Backlog < 0 || link.RoundTrip < 0 {
				t.Errorf("link = %+v", link)
			}
		}
	})
}
