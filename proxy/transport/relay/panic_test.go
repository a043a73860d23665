package relay_test

import (
	"io"
	"net"
	"testing"

	"srsx/proxy/panics"
	"srsx/proxy/transport/relay"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/tlstest"
)

// serialContract is [contract] for a test that causes a panic.
func serialContract(t *testing.T, test func(*fixture)) {
	t.Helper()
	for _, name := range []string{"loops", "loops with TLS", "goroutines"} {
		t.Run(name, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			s := newFixture(t, 0, func(c net.Conn) net.Conn { return c })
			switch name {
			case "loops with TLS":
				s.site = tlstest.NewSite(t)
			case "goroutines":
				s.wrap = func(c net.Conn) net.Conn { return wrappedConn{c} }
			}
			test(s)
			recorded.RequireOne(t, "panic_test.go")
		})
	}
}

func TestPanicFailsOneSocket(t *testing.T) {
	serialContract(t, func(s *fixture) {
		e := s.engine()
		neighbour := s.join(e, nil)
		defer neighbour.Stop(io.EOF)
		far, near := s.pair()
		victim := testRelay{pipe: &pipe{ended: make(chan relay.End, 2)}}
		socket := e.Attach(near, relay.SocketConfig{
			OnRead:  func([]byte) { panic("test") },
			OnError: func(end relay.End) { victim.ended <- end },
		})
		defer socket.Close()
		socket.SetReading(true)
		_, _ = far.Write([]byte("x"))
		requireEnd(s.T, victim.await(s.T), relay.End{Err: panics.ErrPanic})
		_, _ = far.Write([]byte("is not read"))
		requireEcho(s, neighbour.client, neighbour.origin, []byte("goes on"))
	})
}
