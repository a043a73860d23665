package relay_test

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"srsx/proxy/transport/relay"
	"srsx/test/tlstest"
)

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

// requireEcho writes want to one connection and reads it from another.
func requireEcho(s *fixture, to, from net.Conn, want []byte) {
	s.Helper()
	go func() { _, _ = to.Write(want) }()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(from, got); err != nil || !bytes.Equal(got, want) {
		s.Fatalf("other bytes came back, or %v", err)
	}
}

func TestSocketEchoesWithBackPressure(t *testing.T) {
	contract(t, func(s *fixture) {
		far, near := s.pair()
		ended := make(chan relay.End, 2)
		var socket relay.Socket
		socket = s.engine().Attach(near, relay.SocketConfig{
			OnRead: func(b []byte) {
				socket.SetReading(false)
				socket.Write(b)
				if socket.Backlog() == 0 {
					socket.SetReading(true)
				}
			},
			OnDrain: func() { socket.SetReading(true) },
			OnError: func(end relay.End) { ended <- end },
		})
		socket.SetReading(true)
		requireEcho(s, far, far, randomBytes(4<<20))
		_ = far.CloseWrite()
		requireEnd(s.T, <-ended, relay.End{Err: io.EOF})
		conn, _, err := socket.Detach()
		if err != nil {
			s.Fatal(err)
		}
		defer conn.Close()
		requireEcho(s, conn, far, []byte("last"))
	})
}

func TestSocketTimesOut(t *testing.T) {
	contract(t, func(s *fixture) {
		_, near := s.pair()
		ended := make(chan relay.End, 2)
		socket := s.engine().Attach(near, relay.SocketConfig{
			OnError: func(end relay.End) { ended <- end }, ReadTimeout: time.Millisecond, WriteTimeout: time.Millisecond,
		})
		defer socket.Close()
		socket.Write(make([]byte, 16<<20))
		requireEnd(s.T, <-ended, relay.End{Writing: true, Err: os.ErrDeadlineExceeded})
		socket.SetReading(true)
		requireEnd(s.T, <-ended, relay.End{Err: os.ErrDeadlineExceeded})
	})
}

func TestFilterMayHoldLargeFrames(t *testing.T) {
	contract(t, func(s *fixture) {
		const frame = 700_001
		j := s.join(s.engine(), func(_, origin *relay.Side) {
			origin.MaxHeld = frame
			origin.Filter = func(b []byte) (int, error) { return len(b) / frame * frame, nil }
		}, nil)
		requireEcho(s, j.origin, j.client, randomBytes(3*frame))
		j.Pause(io.ErrNoProgress)
		requireEnd(s.T, j.await(s.T), relay.End{Side: relay.Origin, Err: io.ErrNoProgress})
	})
}

// TLS reads whole records, so it may hold bytes that the socket will never announce.
func TestBytesThatCameBeforeTheLoopArrive(t *testing.T) {
	contract(t, func(s *fixture) {
		readAhead := func() (far tlstest.Socket, near net.Conn) {
			far, near = s.pair()
			_, _ = far.Write([]byte("play media"))
			if _, err := io.ReadFull(near, make([]byte, len("play "))); err != nil {
				s.Fatal(err)
			}
			return far, near
		}
		_, near := readAhead()
		origin, upstream := s.pair()
		ended := make(chan relay.End, 1)
		r := s.engine().Join(relay.Side{Conn: near}, relay.Side{Conn: upstream}, func(end relay.End) { ended <- end })
		got := make([]byte, len("media"))
		if _, err := io.ReadFull(origin, got); string(got) != "media" {
			s.Errorf("the origin read %q, %v", got, err)
		}
		r.Stop(io.EOF)
		<-ended

		_, near = readAhead()
		read := make(chan string, 2)
		socket := s.engine().Attach(near, relay.SocketConfig{
			OnRead: func(b []byte) { read <- string(b) }, OnError: func(end relay.End) { read <- end.Err.Error() }, ReadTimeout: testTimeout,
		})
		defer socket.Close()
		socket.SetReading(true)
		if <-read != "media" {
			s.Error("the socket did not get the rest of the record")
		}
	})
}
