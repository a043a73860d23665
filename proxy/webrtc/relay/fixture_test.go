package relay

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/meter"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/datagram"
	"srsx/test/kit/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

const testTimeout = proxytest.Timeout

var (
	key    = Key{1, 2, 3}
	stream = lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
)

// fixture is a relay whose origin is a plain socket. The test drives its clock and sweeps.
type fixture struct {
	*Relay

	lb       *fakeLB
	front    netip.AddrPort
	origin   *net.UDPConn
	asked    chan string // messages to peers, each followed by the streams that it is about
	notified chan Ticket // calls of Config.Ended

	answering sync.Mutex
	answer    func(q []byte) []byte // guarded by answering
}

// setPeers sets how the other peers answer.
func (b *fixture) setPeers(answer func(q []byte) []byte) {
	b.answering.Lock()
	defer b.answering.Unlock()
	b.answer = answer
}

// fakeLB is a balancer and router with one origin.
type fakeLB struct {
	mu       sync.Mutex
	origin   lb.Origin          // guarded by mu
	placed   map[lb.Stream]bool // guarded by mu
	sessions []*fakeSession     // guarded by mu
	refusal  error              // guarded by mu
}

type fakeSession struct {
	proxy.Follower // nil: unexpected calls panic

	request proxy.Request
	origin  lb.Origin
	ctx     context.Context //nolint:containedctx // what a session hands out
	cancel  context.CancelCauseFunc

	mu    sync.Mutex
	ended bool
	err   error
	in    int64
	out   int64
}

func (s *fakeSession) Context() context.Context                          { return s.ctx }
func (s *fakeSession) Origin() lb.Origin                                 { return s.origin }
func (*fakeSession) Dial(context.Context) (net.Conn, error)              { panic("no dial") }
func (*fakeSession) Unreachable(context.Context, lb.Origin, error) error { panic("no dial") }
func (*fakeSession) Permit() *proxy.Permit                               { return permits.Unguarded() }
func (*fakeSession) Meter() *meter.Session                               { return &meter.Session{} }
func (*fakeSession) AddLogin(context.Context, string) error              { return nil }
func (*fakeSession) NoteFailure(error)                                   {}

func (s *fakeSession) Count(in, out int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.in += in
	s.out += out
}

func (s *fakeSession) End(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.ended = true
		s.err = err
	}
	s.cancel(context.Canceled)
}

func (s *fakeSession) end() (ended bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended, s.err
}

func (f *fakeLB) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	s, err := f.open(ctx, r)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (f *fakeLB) open(ctx context.Context, r proxy.Request) (*fakeSession, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refusal != nil {
		return nil, f.refusal
	}
	s := &fakeSession{request: r, origin: f.origin}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	f.sessions = append(f.sessions, s)
	return s, nil
}

// refuse makes Open fail.
func (f *fakeLB) refuse(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.refusal = err
}

func (f *fakeLB) opened() []*fakeSession {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]*fakeSession(nil), f.sessions...)
}

func (f *fakeLB) Origin(id lb.OriginID) (lb.OriginStatus, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return lb.OriginStatus{Origin: f.origin}, id == f.origin.ID
}

func (f *fakeLB) Origins() []lb.OriginStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return []lb.OriginStatus{{Origin: f.origin}}
}

func (f *fakeLB) place(s lb.Stream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.placed[s] = true
}

// serveAt changes where the origin takes media.
func (f *fakeLB) serveAt(endpoint string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.origin.Endpoints.RTC = []string{endpoint}
}

func (f *fakeLB) Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return lb.Placement{Stream: s, Origin: f.origin.ID}, f.origin, f.placed[s]
}

func (f *fakeLB) List(q lb.ListQuery) (page []lb.Placement, total int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for s := range f.placed {
		if q.Origin == f.origin.ID {
			page = append(page, lb.Placement{Stream: s, Origin: f.origin.ID})
		}
	}
	return page, len(page)
}

// newFixture runs a relay at addr until the test ends.
func newFixture(tb testing.TB, addr string, config Config) *fixture {
	tb.Helper()
	b := &fixture{asked: make(chan string, 1000), notified: make(chan Ticket, 10)}
	origin, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		tb.Fatal(err)
	}
	b.origin = origin
	b.lb = &fakeLB{placed: map[lb.Stream]bool{stream: true}, origin: lb.Origin{
		ID: "o", Incarnation: lb.Incarnation{Server: "o", Service: "s", PID: "1"},
		Endpoints: lb.Endpoints{RTC: []string{"udp://" + origin.LocalAddr().String()}},
	}}
	config.Opener = b.lb
	config.Finder = b.lb
	config.Key = func() Key { return key }
	config.Group = b.newGroup()
	config.Ended = func(t Ticket) { b.notified <- t }
	config.Log = slog.New(slog.DiscardHandler)
	b.Relay = New(config)
	socket, err := datagram.Listen(context.Background(), addr, "rtc")
	if err != nil {
		tb.Fatal(err)
	}
	b.front = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), socket.Addr().Port())
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := b.ServeUDP(socket); err != nil {
			tb.Errorf("ServeUDP: %v", err)
		}
	})
	tb.Cleanup(func() {
		_ = socket.Close()
		serving.Wait()
		b.shutdown()
		_ = origin.Close()
	})
	return b
}

func (b *fixture) advance(d time.Duration) { b.clock.Add(int64(d)) }

func (b *fixture) sweepNow() { b.sweep(time.Unix(0, b.clock.Load())) }

// ticket makes a session with a routing ufrag.
func (b *fixture) ticket(publish bool) Ticket {
	print := fingerprint.Of(b.lb.origin.ID, b.lb.origin.Incarnation)
	name, password := key.Make(Route{Origin: print.Short(), Stream: HashStream(stream), Publish: publish}, time.Now().Add(time.Hour))
	return Ticket{
		ID: name, Ufrag: name, Password: password, Origin: "o", Incarnation: print,
		Stream: stream, Publish: publish, Kind: "whip", Resource: "/rtc/v1/whip/?session=x",
	}
}

// client is one address of a client.
type client struct {
	tb   testing.TB
	conn *net.UDPConn
	to   netip.AddrPort
}

func (b *fixture) client(tb testing.TB) *client {
	tb.Helper()
	return newClient(tb, "127.0.0.1", b.front)
}

func newClient(tb testing.TB, ip string, to netip.AddrPort) *client {
	tb.Helper()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip)})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() })
	return &client{tb: tb, conn: conn, to: to}
}

func (c *client) send(b []byte) {
	c.tb.Helper()
	if _, err := c.conn.WriteToUDPAddrPort(b, c.to); err != nil {
		c.tb.Fatal(err)
	}
}

// receive returns the next datagram and its source.
func receive(tb testing.TB, conn *net.UDPConn) ([]byte, netip.AddrPort) {
	tb.Helper()
	b := make([]byte, 65536)
	_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
	n, from, err := conn.ReadFromUDPAddrPort(b)
	if err != nil {
		tb.Fatalf("receive: %v", err)
	}
	return b[:n], netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
}

type useCandidate struct{}

func (useCandidate) AddTo(m *stun.Message) error {
	m.Add(stun.AttrUseCandidate, nil)
	return nil
}

// check is a client's connectivity check.
func check(tb testing.TB, t Ticket, more ...stun.Setter) []byte {
	tb.Helper()
	setters := append([]stun.Setter{stun.TransactionID, stun.BindingRequest, stun.NewUsername(t.Ufrag + ":client")}, more...)
	m, err := stun.Build(append(setters, stun.NewShortTermIntegrity(t.Password), stun.Fingerprint)...)
	if err != nil {
		tb.Fatal(err)
	}
	return m.Raw
}

// success is the origin's answer to a check.
func success(tb testing.TB, request []byte) []byte {
	tb.Helper()
	m := &stun.Message{Raw: request}
	if err := m.Decode(); err != nil {
		tb.Fatal(err)
	}
	answer, err := stun.Build(m, stun.BindingSuccess, stun.Fingerprint)
	if err != nil {
		tb.Fatal(err)
	}
	return answer.Raw
}

// media is something that looks like RTCP, which passes in both directions.
func media(n int) []byte {
	b := make([]byte, 100)
	b[0] = 0x80
	b[1] = 204
	binary.BigEndian.PutUint32(b[4:], uint32(n))
	return b
}

// join authenticates a client and returns the flow's address as the origin sees it.
func (b *fixture) join(tb testing.TB, c *client, t Ticket, more ...stun.Setter) netip.AddrPort {
	tb.Helper()
	request := check(tb, t, more...)
	c.send(request)
	got, from := receive(tb, b.origin)
	if !bytes.Equal(got, request) {
		tb.Fatalf("the origin got %x; want the check %x", got, request)
	}
	b.originSends(tb, from, success(tb, request))
	if got, _ := receive(tb, c.conn); !bytes.Equal(got, success(tb, request)) {
		tb.Fatalf("the client got %x; want the answer to its check", got)
	}
	return from
}

func (b *fixture) originSends(tb testing.TB, to netip.AddrPort, what []byte) {
	tb.Helper()
	if _, err := b.origin.WriteToUDPAddrPort(what, to); err != nil {
		tb.Fatal(err)
	}
}

func addrOf(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

func (b *fixture) dropped(reason dropReason) int64 { return b.drops[reason].Load() }

// newGroup returns a large group, in which only the peer "0" holds streams and answers.
func (b *fixture) newGroup() *group.Group {
	var about atomic.Pointer[[]lb.Stream] // of the question that is being sent

	g := group.New("self", "self")
	g.Connect(group.Backend{
		Live: func() (live []group.Member) {
			about.Store(new([]lb.Stream))
			for i := range group.MaxBroadcast {
				live = append(live, group.Member{ID: strconv.Itoa(i)})
			}
			return live
		},
		Holders: func(_ time.Duration, streams ...lb.Stream) ([]string, bool) {
			about.Store(&streams)
			return []string{"0"}, true
		},
		AskPeer: func(_ context.Context, id string, q []byte) ([]byte, error) {
			if id != "0" {
				return nil, nil
			}
			b.asked <- fmt.Sprint(strings.Replace(string(q), `,"topic":"webrtc"`, "", 1), *about.Load())

			b.answering.Lock()
			defer b.answering.Unlock()
			if b.answer == nil {
				return nil, nil
			}
			return b.answer(q), nil
		},
	})

	return g
}

// Answer returns what another peer gets for a message.
func (b *fixture) Answer(message []byte) []byte {
	answer, _ := b.config.Group.Answer(message)

	return answer
}
