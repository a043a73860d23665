package srt

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/datagram"
)

func callerAt(n uint32) caller {
	addr := netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
	return caller{netip.AddrPortFrom(addr, 5000), 7}
}

func TestCookieIsBoundToSocketAndTime(t *testing.T) {
	c := newCookies()
	now := time.Unix(1_800_000_000, 0)
	client := callerAt(1)
	cookie := c.compute(client, period(now))
	for _, later := range []time.Duration{0, cookiePeriod / 2, cookiePeriod} {
		if !c.valid(cookie, client, now.Add(later)) {
			t.Errorf("not valid after %v", later)
		}
	}
	if c.valid(cookie, client, now.Add(2*cookiePeriod)) || c.valid(cookie, client, now.Add(-cookiePeriod)) {
		t.Error("valid in another time")
	}
	for name, other := range map[string]caller{
		"address": callerAt(2),
		"port":    {netip.AddrPortFrom(client.addr.Addr(), 5001), client.id},
		"socket":  {client.addr, 8},
	} {
		if c.valid(cookie, other, now) {
			t.Errorf("valid for another %s", name)
		}
	}
	if other := newCookies(); other.valid(cookie, client, now) {
		t.Error("valid at another peer")
	}
}

func TestOutcomesOutliveCookies(t *testing.T) {
	c := newCookies()
	now := time.Unix(1_800_000_000, 0).Truncate(cookiePeriod)
	for _, from := range []time.Duration{0, cookiePeriod / 2, cookiePeriod - 1} {
		var a outcomeCache
		client := callerAt(1)
		induced := now.Add(from)
		cookie := c.compute(client, period(induced))
		a.put(client, outcome{rejected: true, reason: wire.Down}, induced)
		for later := time.Duration(0); later < 3*cookiePeriod; later += time.Second {
			at := induced.Add(later)
			result, known := a.get(client, at)
			if c.valid(cookie, client, at) && (!known || result.reason != wire.Down) {
				t.Errorf("%v after it was answered: %+v, %v; want it known as its cookie is valid", later, result, known)
			}
			if later > 2*cookiePeriod && known {
				t.Errorf("%v after it was answered it is still known", later)
			}
		}
	}
}

func TestOutcomeCacheIsBounded(t *testing.T) {
	var a outcomeCache
	now := time.Unix(1_800_000_000, 0)
	for n := range uint32(3 * maxOutcomes) {
		a.put(callerAt(n), outcome{}, now)
	}
	if len(a.current) != maxOutcomes {
		t.Errorf("%d are remembered; want %d", len(a.current), maxOutcomes)
	}
	a.rotate(now.Add(10 * cookiePeriod))
	if len(a.current)+len(a.previous) != 0 {
		t.Errorf("%d are remembered later; want none", len(a.current)+len(a.previous))
	}
}

func TestTableSeparatesFlowsWithOneID(t *testing.T) {
	table := newTable(Config{HalfOpen: 4, HalfOpenPerClient: 1}.withDefaults())
	flows := make([]*flow, 4)
	for n := range flows {
		flows[n] = &flow{caller: callerAt(uint32(n)), originID: 99}
		if !table.beginHandshake(flows[n]) || !table.join(flows[n]) {
			t.Fatalf("flow %d was not taken", n)
		}
	}
	if table.join(&flow{caller: callerAt(2), originID: 99}) {
		t.Error("two flows of one address have one id")
	}
	for _, n := range []int{1, 3, 0, 2} { // middle, first, last, only
		for m, f := range flows {
			if got, known := table.find(99, callerAt(uint32(m)).addr); (f != nil && (got != f || !known)) || (f == nil && got != nil) {
				t.Errorf("find of flow %d = %p, %v; want %p", m, got, known, f)
			}
		}
		table.remove(flows[n], outcome{}, time.Now())
		table.endHandshake(flows[n])
		flows[n] = nil
	}
	if _, known := table.find(99, callerAt(0).addr); known || len(table.byID)+len(table.byCaller) != 0 {
		t.Errorf("left in the table: %+v", table)
	}
	for n := range uint32(len(flows)) {
		if !table.beginHandshake(&flow{caller: callerAt(n)}) {
			t.Errorf("the slot of flow %d is still taken", n)
		}
	}
}

// No packet causes a panic or a reply longer than itself.
func FuzzPort(f *testing.F) {
	port, err := datagram.Listen(f.Context(), "127.0.0.1:0", "srt")
	if err != nil {
		f.Fatal(err)
	}
	received, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(port.Addr())) // connected, so it receives only from the port
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() {
		_ = port.Close()
		_ = received.Close()
	})
	from := datagram.Path{Remote: inet.AddrPortOf(received.LocalAddr())}
	s := NewServer(port, Config{})
	hello := wire.Handshake{Version: 5, Extension: 5, FirstPacket: 1, MTU: 1500, Window: 8192, Kind: wire.Conclusion, SocketID: 7}
	valid := s.cookies.compute(caller{from.Remote, 7}, period(time.Now()))
	hello.Cookie = 1
	for _, p := range [][]byte{
		hello.InductionRequest().Append(nil), hello.Append(nil), hello.Rejection(wire.Down).Append(nil), hello.InductionResponse(3).Append(nil),
		wire.AppendShutdown(nil, 0), wire.AppendShutdown(nil, 99), make([]byte, 16),
		{0x80},
		{},
		append(hello.Append(nil), 0, 5, 0, 1, 'd', 'c', 'b', 'a'),
	} {
		f.Add(p, false)
		f.Add(p, true)
	}
	const last = 'x'
	b := make([]byte, 1<<16)
	f.Fuzz(func(t *testing.T, p []byte, proven bool) {
		if proven && len(p) >= wire.HandshakeSize && wire.IsA(p, wire.ControlHandshake) {
			// With a valid cookie, only parse: connecting would need an origin.
			p = slices.Clone(p)
			wire.SetCookie(p, valid)
			if h, bad := wire.ParseHandshake(p); bad == nil {
				_, _ = s.newFlow(p, h, from, time.Now())
			}
			return
		}
		s.packet(t.Context(), p, from, nil)
		s.send([]byte{last}, from)
		for n := 0; n != 1; { // read up to the marker
			n, err = received.Read(b)
			if err != nil {
				t.Fatal(err)
			}
			if n > 1 && n > len(p) {
				t.Errorf("%d bytes are answered by %d", len(p), n)
			}
		}
	})
}

func TestRejectionCodes(t *testing.T) {
	_, badName := identifyCaller(&Config{}, "live/../cam")
	for err, want := range map[error]wire.Reason{
		badName:              wire.BadRequest,
		errOldVersion:        wire.OldVersion,
		errBadReply:          wire.BadGateway,
		rejectedError{77}:    77,
		wire.ErrHandshake:    wire.Rogue,
		wire.ErrMode:         wire.BadMode,
		proxy.ErrForbidden:   wire.Forbidden,
		proxy.ErrLoop:        wire.Loop,
		proxy.ErrUnreachable: wire.BadGateway,
		&proxy.LimitError{}:  wire.Overload,
		lb.ErrNotFound:       wire.NotFound,
		lb.ErrNoOrigin:       wire.Down,
	} {
		if got := reasonOf(fmt.Errorf("wrapped: %w", err)); got != want {
			t.Errorf("reasonOf(%v) = %s; want %s", err, got, want)
		}
	}
}
