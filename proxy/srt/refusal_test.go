package srt_test

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/proxy/srt/wire"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestCallersLearnWhyTheyAreRefused(t *testing.T) {
	o := startOrigin(t, script{})
	s := serve(t, "", routing.Config{}, srt.Config{}, o)
	for name, test := range map[string]struct {
		streamID string
		change   func(p []byte) []byte
		want     wire.Reason
	}{
		"version 4":              {"live/cam", func(p []byte) []byte { p[19] = 4; return p }, wire.OldVersion},
		"no name":                {"#!::m=publish", nil, wire.BadRequest},
		"only slashes":           {"//", nil, wire.BadRequest},
		"dots":                   {"live/../cam", nil, wire.BadRequest},
		"control byte":           {"live/c\nam", nil, wire.BadRequest},
		"zero byte":              {"live/c\x00am", nil, wire.BadRequest},
		"unknown form":           {"#!:{r=live/cam}", nil, wire.BadRequest},
		"mode of both ways":      {"#!::r=live/cam,m=bidirectional", nil, wire.BadMode},
		"extension cut short":    {"live/cam", func(p []byte) []byte { return p[:len(p)-4] }, wire.Rogue},
		"bytes behind":           {"live/cam", func(p []byte) []byte { return append(p, 0) }, wire.Rogue},
		"extension of any size":  {"live/cam", func(p []byte) []byte { return append(p, 0, 5, 0xFF, 0xFF) }, wire.Rogue},
		"two bytes of extension": {"live/cam", func(p []byte) []byte { return append(p, 0, 5) }, wire.Rogue},
		"stream id too long":     {"live/" + strings.Repeat("x", 508), nil, wire.Rogue},
	} {
		t.Run(name, func(t *testing.T) {
			c := call(t, s.addr, 7)
			p := c.conclusion(c.induce(), test.streamID)
			if test.change != nil {
				p = test.change(p)
			}
			c.send(p)
			h, answer := c.await()
			if reason := c.rejected(h); reason != test.want {
				t.Errorf("refused for %s; want %s", reason, test.want)
			}
			if len(answer) > len(p) {
				t.Errorf("%d bytes are answered by %d", len(p), len(answer))
			}
		})
	}
	if len(o.asked) > 0 {
		t.Error("the origin was asked")
	}
	if log := s.Log.String(); !strings.Contains(log, "client refused") || !strings.Contains(log, "kind=srt") {
		t.Error("refusals are not logged")
	}
}

func TestRendezvousIsRefused(t *testing.T) {
	s := serve(t, "", routing.Config{}, srt.Config{})
	for _, kind := range []wire.Kind{wire.Wave, wire.Agreement, wire.Done} {
		c := call(t, s.addr, 7)
		c.send(c.hello(kind, 0).Append(nil))
		h, _ := c.await()
		if reason := c.rejected(h); reason != wire.Unimplemented {
			t.Errorf("kind %#x was refused for %s; want %s", uint32(kind), reason, wire.Unimplemented)
		}
	}
}

func TestNoOriginIsReportedBeforeCallerTimesOut(t *testing.T) {
	t.Parallel()
	s := serve(t, "", routing.Config{PlaceTimeout: time.Minute}, defaultTimeouts())
	c := call(t, s.addr, 7)
	cookie := c.induce()
	started := time.Now()
	c.send(c.conclusion(cookie, "live/cam"))
	h, _ := c.await()
	if reason := c.rejected(h); reason != wire.Down {
		t.Errorf("refused for %s; want %s", reason, wire.Down)
	}
	if waited := time.Since(started); waited > soon {
		t.Errorf("refused after %v; callers give up after 3 s", waited)
	}
}

func TestStoppingPeerRejectsCallers(t *testing.T) {
	o := startOrigin(t, script{})
	s := serve(t, "", routing.Config{}, srt.Config{}, o)
	c := call(t, s.addr, 7).connect("live/cam")
	s.Router.Close()
	if reason := c.rejected(call(t, s.addr, 8).ask("live/cam")); reason != wire.Down {
		t.Errorf("refused for %s; want %s", reason, wire.Down)
	}
	requirePasses(t, c, o)
}

func TestLimitOfSessionsIsOverload(t *testing.T) {
	o := startOrigin(t, script{})
	s := serve(t, "", routing.Config{Limits: ratelimit.Limits{Sessions: 1}}, srt.Config{}, o)
	call(t, s.addr, 7).connect("live/cam")
	if reason := call(t, s.addr, 8); reason.rejected(reason.ask("live/cam")) != wire.Overload {
		t.Error("the second session was not refused as overload")
	}
}

func TestOriginsReasonReachesTheCaller(t *testing.T) {
	for _, kind := range []wire.Kind{1000, 1002, 1010, 1403, 2409, 3077} {
		o := startOrigin(t, script{reject: kind})
		s := serve(t, "", routing.Config{}, srt.Config{}, o)
		c := call(t, s.addr, 7)
		if h := c.ask("live/cam"); h.Kind != kind {
			t.Errorf("caller got %d; want the origin's %d", h.Kind, kind)
		}
		if s.Sessions() != 0 || len(s.Router.Ejected()) != 0 {
			t.Errorf("%d sessions, %v ejected; want none: the origin lives", s.Sessions(), s.Router.Ejected())
		}
		// A retransmission gets the same rejection without a second dial.
		c.send(c.conclusion(c.induce(), "live/cam"))
		if h, _ := c.await(); h.Kind != kind || len(o.asked) != 1 {
			t.Errorf("a copy got %d, the origin asked %d times; want %d and once", h.Kind, len(o.asked), kind)
		}
	}
}

func TestInvalidCookieIsNotAnswered(t *testing.T) {
	t.Parallel()
	o := startOrigin(t, script{})
	s := serve(t, "", routing.Config{}, srt.Config{}, o)
	c := call(t, s.addr, 7)
	cookie := c.induce()
	for name, p := range map[string][]byte{
		"none":              c.conclusion(0, "live/cam"),
		"forged":            c.conclusion(cookie+1, "live/cam"),
		"of another socket": c.other(8).conclusion(cookie, "live/cam"),
	} {
		c.send(p)
		c.requireQuiet("a conclusion with a cookie: " + name)
	}
	outsider := call(t, s.addr, 7)
	outsider.send(outsider.conclusion(cookie, "live/cam"))
	outsider.requireQuiet("a conclusion with the cookie of another address")
	waittest.Eventually(t, "four are dropped for their cookie", func() bool { return s.dropped(t, "cookie") == 4 })
	if s.Sessions() != 0 || len(o.asked) != 0 {
		t.Error("one of them got further")
	}
	c.send(c.conclusion(cookie, "live/cam"))
	if h, _ := c.await(); h.Kind != wire.Conclusion {
		t.Errorf("with the right one: %+v", h)
	}
}

func TestHalfOpenLimits(t *testing.T) {
	t.Parallel()
	o := startOrigin(t, script{hangs: true})
	s := serve(t, "", routing.Config{}, srt.Config{HalfOpen: 5, HalfOpenPerClient: 3, HandshakeTimeout: soon}, o)
	second := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), s.addr.Port())
	waiting := 0.0
	open := func(from string, taken, refused uint32) {
		t.Helper()
		for id := range taken + refused {
			conn, err := net.DialUDP("udp", &net.UDPAddr{IP: net.ParseIP(from)}, net.UDPAddrFromAddrPort(second))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			c := &testCaller{udp: udp{t, conn}, id: 1 + id}
			c.send(c.conclusion(c.induce(), "live/cam"))
			if id < taken {
				waiting++
				waittest.Eventually(t, "one more is half-open", func() bool { return s.count(t, "srsx_srt_half_open", "") == waiting })
				continue
			}
			if h, _ := c.await(); c.rejected(h) != wire.Backlog {
				t.Errorf("%s is refused by %+v; want the backlog for a reason", from, h)
			}
		}
	}
	open("127.0.0.1", 3, 2)
	open("127.0.0.2", 2, 1) // there are five in all
	if got := s.count(t, "srsx_srt_half_open", ""); got != waiting {
		t.Errorf("%v are half-open; want %v", got, waiting)
	}
	waittest.Eventually(t, "they end", func() bool { return s.count(t, "srsx_srt_half_open", "") == 0 && s.Sessions() == 0 })
	o.setScript(script{})
	call(t, s.addr, 77).connect("live/cam")
}

// answers returns the replies to everything sent so far. The port replies in order.
func (c *testCaller) answers() (all [][]byte) {
	c.tb.Helper()
	last := c.other(0x7fffffff)
	last.send(last.hello(wire.Induction, 0).InductionRequest().Append(nil))
	for {
		p, _ := c.next(proxytest.Timeout)
		if p == nil {
			c.tb.Fatal("no answer to the induction")
		}
		if wire.Destination(p) == last.id {
			return all
		}
		all = append(all, p)
	}
}

func TestNoReplyIsLongerThanItsRequest(t *testing.T) {
	o := startOrigin(t, script{})
	s := serve(t, "", routing.Config{}, srt.Config{}, o)
	connected := call(t, s.addr, 7).connect("live/cam")
	c := call(t, s.addr, 8)
	var requests [][]byte
	for _, kind := range []wire.Kind{wire.Wave, wire.Induction, wire.Conclusion, wire.Agreement, wire.Done, 5, 999, 1000, 1004, 2403} {
		whole := c.hello(kind, 1).Append(nil)
		requests = append(requests, whole, append(whole, make([]byte, 400)...), whole[:63], whole[:17], whole[:16])
	}
	requests = append(requests, nil, []byte{0}, make([]byte, 15), make([]byte, 16), make([]byte, 1400),
		wire.AppendShutdown(nil, 0), wire.AppendShutdown(nil, connected.peer), data(connected.peer, 1, make([]byte, 1000)...))
	sent := 0
	answered := 0
	for _, q := range requests {
		c.send(q)
		sent += len(q)
		for _, p := range c.answers() {
			answered += len(p)
			if len(p) > len(q) || len(q) < wire.HandshakeSize {
				t.Errorf("%x is answered by %x", q, p)
			}
		}
	}
	if answered == 0 || answered > sent {
		t.Errorf("%d bytes were answered by %d; want some, and no more", sent, answered)
	}
	requirePasses(t, connected, o)
}

func TestPacketFromAnotherAddressIsDroppedAndCounted(t *testing.T) {
	t.Parallel()
	o := startOrigin(t, script{})
	s := serve(t, "", routing.Config{}, srt.Config{}, o)
	c := call(t, s.addr, 7).connect("live/cam")
	outsider := call(t, s.addr, 8)
	outsider.send(data(c.peer, 1, 'x'))
	outsider.send(wire.AppendShutdown(nil, c.peer))
	outsider.send(data(c.peer+1, 1, 'x'))
	outsider.requireQuiet("a packet for a flow of another address")
	waittest.Eventually(t, "two are dropped for their address, one for its id", func() bool {
		return s.dropped(t, "foreign_address") == 2 && s.dropped(t, "unknown_id") == 1
	})
	requirePasses(t, c, o)
	// The upstream socket ignores other addresses too.
	from := o.conclusion().from
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(from))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, err = conn.Write(data(c.id, 1, 'x'))
	if err != nil {
		t.Fatal(err)
	}
	c.requireQuiet("a packet to the socket towards the origin")
}

func TestRetransmittedConclusionOpensNoFlow(t *testing.T) {
	t.Parallel()
	o := startOrigin(t, script{})
	s := serve(t, "", routing.Config{}, srt.Config{}, o)
	c := call(t, s.addr, 7)
	p := c.conclusion(c.induce(), "live/cam")
	c.send(p)
	h, first := c.await()
	c.peer = h.SocketID
	time.Sleep(50 * time.Millisecond) // must show in the second reply's timestamp
	c.send(p)
	_, again := c.await()
	before := binary.BigEndian.Uint32(first[8:])
	after := binary.BigEndian.Uint32(again[8:])
	if after-before < 50_000 || after-before > 5_000_000 {
		t.Errorf("a later copy has the timestamp %d; want some 50 ms after %d", after, before)
	}
	copy(again[8:12], first[8:12])
	if string(again) != string(first) {
		t.Errorf("copy answered by\n%x; want\n%x", again, first)
	}
	// A different initial sequence number makes it another handshake.
	other := &testCaller{udp: c.udp, id: c.id, first: c.first + 1}
	other.send(other.conclusion(c.induce(), "live/cam"))
	c.requireQuiet("another handshake of a connected socket")
	if s.Sessions() != 1 || len(o.asked) != 1 {
		t.Errorf("%d sessions, the origin asked %d times; want one each", s.Sessions(), len(o.asked))
	}
	requirePasses(t, c, o)
	c.send(wire.AppendShutdown(nil, c.peer))
	waittest.Eventually(t, "the session ends", func() bool { return s.Sessions() == 0 })
	c.send(p)
	c.requireQuiet("a copy that comes after the end")
	if len(o.asked) != 1 {
		t.Error("the origin was dialled again")
	}
}

// slowChannel is a channel on demand whose origin rejects players until it is started.
type slowChannel struct{ origin *testOrigin }

func (slowChannel) IsOnDemand(stream lb.Stream) bool { return stream.Name == "cam" }

func (c slowChannel) Start(context.Context, lb.Stream) {
	c.origin.mu.Lock()
	defer c.origin.mu.Unlock()

	c.origin.script = script{}
}

func TestEarlyPlayerOfAChannelOnDemandWaits(t *testing.T) {
	o := startOrigin(t, script{reject: 1002})
	s := serve(t, "", routing.Config{}, srt.Config{Channels: slowChannel{o}}, o)

	if h := call(t, s.addr, 7).ask("#!::r=live/other,m=request"); h.Kind != 1002 {
		t.Errorf("the player of another stream got %d; want the rejection", h.Kind)
	}
	if h := call(t, s.addr, 8).ask("#!::r=live/cam,m=request"); h.Kind != wire.Conclusion {
		t.Errorf("the player of the channel got %d; want to be connected", h.Kind)
	}
}
