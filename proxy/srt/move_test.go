package srt_test

import (
	"bytes"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/proxy/srt/wire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

var cam = lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}

const nextOriginID = 0x77

// moving is a server whose stream is at one origin, with another to go to.
type moving struct {
	*fixture

	old, next *testOrigin
	publisher *testCaller
}

func (s *fixture) callPlain(t *testing.T, id uint32, streamID string) *testCaller {
	t.Helper()
	c := call(t, s.addr, id)
	c.plain = true
	return c.connect(streamID)
}

func startMoving(t *testing.T, next script, joinTime time.Duration) moving {
	t.Helper()
	m := moving{old: startOrigin(t, script{}), next: startOrigin(t, next)}
	m.fixture = serve(t, "", routing.Config{}, srt.Config{JoinTime: joinTime, Overlap: time.Millisecond}, m.old)
	m.publisher = m.callPlain(t, 1, srttest.Publish("live/cam"))
	m.old.conclusion()
	if err := m.Balancer.Register(t.Context(), lb.Registration{Origin: m.next.origin()}); err != nil {
		t.Fatal(err)
	}
	return m
}

func (o *testOrigin) kill() {
	_ = o.tcp.Close()
	_ = o.conn.Close()
}

// hello returns the next conclusion, and its sender.
func (o *testOrigin) hello() (wire.Handshake, netip.AddrPort) {
	a := o.conclusion()
	o.sync()
	h, _ := wire.ParseHandshake(a.p)
	return h, a.from
}

// sync returns when the origin has answered all that it has received.
func (o *testOrigin) sync() { call(o.tb, o.addr(), 99).induce() }

// awaitPacket skips packets until one matches.
func (c *testCaller) awaitPacket(matches func([]byte) bool) []byte {
	c.tb.Helper()
	for {
		p, _ := c.next(proxytest.Timeout)
		if p != nil && matches(p) {
			return p
		}
		if p == nil || wire.IsA(p, wire.ControlShutdown) {
			c.tb.Fatalf("client got %x", p)
		}
	}
}

func isData(p []byte) bool     { return !wire.IsControl(p) }
func isShutdown(p []byte) bool { return wire.IsA(p, wire.ControlShutdown) }

func TestPublisherOutlivesItsOrigin(t *testing.T) {
	t.Parallel()
	m := startMoving(t, script{id: nextOriginID}, 0)
	c := m.publisher
	session := m.Router.Sessions()[0].ID
	c.send(wire.AppendControl(nil, wire.ControlKeepalive, wire.Micros(time.Hour), c.peer, 0))
	m.old.packet()
	m.old.kill()
	c.send(data(c.peer, 5000, 'x'))
	h, from := m.next.hello()
	if h.FirstPacket != 5001 || h.Timestamp > wire.Micros(time.Minute) {
		t.Errorf("handshake = %+v; want the next sequence number and a new clock", h)
	}
	m.next.send(wire.AppendControl(nil, wire.ControlNak, 900, h.SocketID, 5001), from)
	c.awaitPacket(func(p []byte) bool { return wire.IsA(p, wire.ControlNak) && wire.Destination(p) == c.id })
	for sent, limit := range map[time.Duration]time.Duration{time.Hour - time.Second: 0, time.Hour + 2*time.Minute: 2 * time.Minute} {
		p := data(c.peer, 5001, 'y')
		wire.SetTimestamp(p, wire.Micros(sent))
		c.send(p)
		got := m.next.packet().p
		if at := wire.Timestamp(got); wire.Destination(got) != nextOriginID || at > wire.Micros(limit) || at < wire.Micros(limit/2) {
			t.Errorf("origin got %x; want its socket ID and a timestamp of nearly %s", got, limit)
		}
	}
	if open := m.Router.Sessions(); len(open) != 1 || open[0].ID != session {
		t.Errorf("sessions = %+v; want the same one", open)
	}
}

// libsrt can stop delivering for good if it is told to drop packets before it has missed them itself.
func TestNextOriginMustAskBeforeItIsToldWhatItMissed(t *testing.T) {
	t.Parallel()
	m := startMoving(t, script{}, 0)
	c := m.publisher

	asked := make(chan struct{})
	mayAnswer := make(chan struct{})
	answer := sync.OnceFunc(func() { close(mayAnswer) })
	defer answer()
	m.next.setScript(script{onConclusion: sync.OnceFunc(func() {
		close(asked)
		<-mayAnswer
	})})

	c.send(data(c.peer, 5000, 'x'))
	m.old.packet()
	go func() { _ = m.Balancer.Move(t.Context(), cam, m.next.id()) }()

	<-asked
	c.send(data(c.peer, 5001, 'x'))
	c.send(data(c.peer, 5002, 'x'))
	m.old.packet()
	m.old.packet()
	answer()
	h, from := m.next.hello()

	next := uint32(5003)
	waittest.Eventually(t, "the next origin gets a packet", func() bool {
		c.send(data(c.peer, next, 'x'))
		m.old.packet()
		next++

		return len(m.next.packets) > 0
	})
	first := m.next.packet().p
	if !isData(first) {
		t.Fatalf("the first packet at the next origin is %x; want media", first)
	}

	missed := wire.Range{First: h.FirstPacket, Last: wire.Sequence(first) - 1}
	m.next.send(wire.Nak(900, h.SocketID, []wire.Range{missed}), from)

	p := m.next.packet().p
	for isData(p) {
		p = m.next.packet().p
	}
	if dropped, _ := wire.ParseDrop(p); !wire.IsA(p, wire.ControlDrop) || dropped != missed {
		t.Errorf("the answer to its NAK is %x; want a request to drop %v", p, missed)
	}
}

// redialWait outlasts a stall. If the verdict is late, a session first calls its silent origin again.
const redialWait = 3 * time.Second

func TestPublisherLeavesAnOriginWhoseOtherPortsWork(t *testing.T) {
	t.Parallel()

	for name, fail := range map[string]func(*testOrigin){
		"silent": func(o *testOrigin) { o.setScript(script{silent: true}) },
		"closed": func(o *testOrigin) { _ = o.conn.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, next := startOrigin(t, script{}), startOrigin(t, script{})
			s := serve(t, "", routing.Config{ProbeSRT: srt.Probe, PlaceTimeout: 10 * time.Second}, srt.Config{OriginTimeout: redialWait}, old)
			c := s.callPlain(t, 1, srttest.Publish("live/cam"))
			if err := s.Balancer.Register(t.Context(), lb.Registration{Origin: next.origin()}); err != nil {
				t.Fatal(err)
			}

			fail(old)
			waittest.Eventually(t, "the next origin gets media", func() bool {
				c.send(data(c.peer, 5000, 'x'))
				return len(next.packets) > 0 || s.Sessions() == 0
			})

			if s.Sessions() == 0 {
				t.Error("the encoder was cut")
			}
		})
	}
}

// A firewall drops only what goes to the origin, which repeats its last ACK until it gives up.
func TestPublisherLeavesAnOriginThatHearsNothing(t *testing.T) {
	t.Parallel()
	old, next := startOrigin(t, script{}), startOrigin(t, script{})
	s := serve(t, "", routing.Config{ProbeSRT: srt.Probe, PlaceTimeout: 10 * time.Second}, srt.Config{OriginTimeout: redialWait}, old)
	c := s.callPlain(t, 1, srttest.Publish("live/cam"))
	if err := s.Balancer.Register(t.Context(), lb.Registration{Origin: next.origin()}); err != nil {
		t.Fatal(err)
	}

	from := old.conclusion().from
	old.setScript(script{silent: true})
	for range 50 {
		c.send(data(c.peer, c.first+10, 'x'))
		old.send(wire.Ack(0, c.id, c.first, 1), from)
		time.Sleep(100 * time.Millisecond)
	}

	old.send(wire.AppendShutdown(nil, c.id), from)
	waittest.Eventually(t, "the next origin gets media", func() bool {
		c.send(data(c.peer, c.first+11, 'x'))
		return len(next.packets) > 0 || s.Sessions() == 0
	})

	if s.Sessions() == 0 {
		t.Error("the encoder was cut")
	}
}

func TestCallerThatCannotMoveCountsAsCut(t *testing.T) {
	t.Parallel()
	o := startOrigin(t, script{})
	ledger := outcome.NewLedger()
	s := serve(t, "", routing.Config{Outcomes: ledger}, srt.Config{}, o)
	c := call(t, s.addr, 1).connect(srttest.Publish("live/cam"))
	requirePasses(t, c, o)

	_ = o.conn.Close()
	c.send(data(c.peer, 2, 'x'))
	waittest.Eventually(t, "its session ends", func() bool { return s.Sessions() == 0 })

	cuts, _ := s.Router.Cuts(o.id(), time.Hour)
	if clients := outcome.Sum(0, ledger.Failures()); len(cuts) != 1 || clients.Cut != 1 {
		t.Errorf("cuts = %+v, and status has %+v; want the encoder in both", cuts, clients)
	}
}

func TestPlayerOutlivesItsOrigin(t *testing.T) {
	t.Parallel()
	m := startMoving(t, script{}, 0)
	m.publisher.send(wire.AppendShutdown(nil, m.publisher.peer))
	c := m.callPlain(t, 2, "live/cam")
	m.old.send(data(c.id, 7000, 'x'), m.old.conclusion().from)
	c.awaitPacket(isData)
	m.old.kill()
	c.send(wire.Ack(0, c.peer, 7001, 1))
	h, from := m.next.hello()
	m.next.send(wire.AppendShutdown(nil, h.SocketID), from) // it has no publisher yet
	h, from = m.next.hello()
	m.next.send(data(h.SocketID, h.FirstPacket, 'y'), from)
	if p := c.awaitPacket(isData); wire.Sequence(p) != 7001 || wire.Destination(p) != c.id || wire.Timestamp(p) <= 1000*h.FirstPacket {
		t.Errorf("player got %x; want the next packet, on the clock of the first origin", p)
	}
	m.next.send(wire.Ack(0, h.SocketID, h.FirstPacket, 1), from)
	ack := c.awaitPacket(func(p []byte) bool { return wire.IsA(p, wire.ControlAck) })
	if wire.Sequence(ack[wire.HeaderSize:]) != c.first {
		t.Errorf("player got %x, an ACK of packets that it never sent", ack)
	}
}

func TestMoveKeepsPlainCallersAndEndsOthers(t *testing.T) {
	t.Parallel()
	m := startMoving(t, script{}, time.Millisecond)
	fixed := call(t, m.addr, 2).connect("live/cam")
	if err := m.Balancer.Move(t.Context(), cam, m.next.id()); err != nil {
		t.Fatal(err)
	}
	fixed.requireShutdown()
	waittest.Eventually(t, "the publisher leaves the old origin", func() bool {
		m.publisher.send(data(m.publisher.peer, 4999, 'x')) // without pictures, any packet can end the overlap
		m.next.packet()
		return bytes.Equal(m.old.packet().p, wire.AppendShutdown(nil, m.publisher.peer))
	})
	m.publisher.send(data(m.publisher.peer, 5000, 'x'))
	waittest.Eventually(t, "the next origin goes on", func() bool { return wire.Sequence(m.next.packet().p) == 5000 })
}

func TestPlayerMustReconnectIfThePicturesChangeTheirPID(t *testing.T) {
	t.Parallel()
	tables := func(to, sequence uint32, videoPID uint16) []byte {
		return append(data(to, sequence, 0)[:wire.HeaderSize], mediatest.TSTables(videoPID)...)
	}
	m := startMoving(t, script{}, 0)
	m.publisher.send(wire.AppendShutdown(nil, m.publisher.peer))
	c := m.callPlain(t, 2, "live/cam")
	m.old.send(tables(c.id, 7000, 256), m.old.conclusion().from)
	c.awaitPacket(isData)
	m.old.kill()
	c.send(wire.Ack(0, c.peer, 7001, 1))
	h, from := m.next.hello()
	m.next.send(tables(h.SocketID, h.FirstPacket, 257), from)
	waittest.Eventually(t, "the session ends for its tracks", func() bool { return strings.Contains(m.Log.String(), "another track") })
}

// SRS accepts the handshake, asks on_publish, and then closes.
func TestRefusedMoveLeavesThePublisherWhereItIs(t *testing.T) {
	t.Parallel()
	m := startMoving(t, script{earlyMedia: [][]byte{wire.AppendShutdown(nil, 0)}}, time.Hour)
	if err := m.Balancer.Move(t.Context(), cam, m.next.id()); err == nil {
		t.Error("the move succeeded")
	}
	p := data(m.publisher.peer, 5000, 'x')
	m.publisher.send(p)
	if !bytes.Equal(m.old.packet().p, p) {
		t.Error("the old origin did not get the packet unchanged")
	}
}

func TestDismissedPublisherIsNotCarriedOn(t *testing.T) {
	t.Parallel()
	m := startMoving(t, script{}, 0)
	m.publisher.send(data(m.publisher.peer, 5000, 'x'))
	m.old.send(wire.AppendShutdown(nil, m.publisher.id), m.old.packet().from)
	m.publisher.awaitPacket(isShutdown)
	if n := len(m.old.asked) + len(m.next.asked); n != 0 {
		t.Errorf("%d further handshakes", n)
	}
}

func TestCallerIsToldWhenNoOriginIsLeft(t *testing.T) {
	t.Parallel()
	o := startOrigin(t, script{})
	c := serve(t, "", routing.Config{PlaceTimeout: 2 * time.Second}, srt.Config{}, o).callPlain(t, 1, "live/cam")
	o.kill()
	c.send(wire.Ack(0, c.peer, c.first, 1))
	c.awaitPacket(isShutdown)
}

// An encoder that uses gosrt sends ACKs although it receives nothing. libsrt closes a connection
// that acknowledges more than it has sent.
func TestEachOriginOfAMoveGetsItsOwnAckNumber(t *testing.T) {
	t.Parallel()
	m := startMoving(t, script{}, time.Hour)
	c := m.publisher
	c.send(data(c.peer, 5000, 'x'))
	m.old.packet()
	go func() { _ = m.Balancer.Move(t.Context(), cam, m.next.id()) }()
	h, from := m.next.hello()
	m.next.send(wire.AppendControl(nil, wire.ControlNak, 900, h.SocketID, 5001), from)
	c.awaitPacket(func(p []byte) bool { return wire.IsA(p, wire.ControlNak) })

	c.send(wire.Ack(0, c.peer, c.first, 1))
	for origin, want := range map[*testOrigin]uint32{m.old: c.first, m.next: h.FirstPacket} {
		if got := wire.Sequence(origin.packet().p[wire.HeaderSize:]); got != want {
			t.Errorf("an origin got an ACK of %d; want %d, its first sequence number", got, want)
		}
	}
}
