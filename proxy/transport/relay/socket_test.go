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

// An origin that stalls may go on, so its socket survives a write timeout.
func TestWriteGoesOnAfterATimeout(t *testing.T) {
	contract(t, func(s *fixture) {
		far, near := s.pair()
		ended := make(chan relay.End, 1)
		socket := s.engine().Attach(near, relay.SocketConfig{
			OnDrain: func() {},
			OnError: func(end relay.End) {
				select {
				case ended <- end:
				default:
				}
			},
			WriteTimeout: 100 * time.Millisecond,
		})
		defer socket.Close()
		want := bytes.Repeat(pattern(0, 1<<20), 16)
		socket.Write(want)
		requireEnd(s.T, <-ended, relay.End{Writing: true, Err: os.ErrDeadlineExceeded})
		got := make([]byte, len(want))
		if _, err := io.ReadFull(far, got); err != nil || !bytes.Equal(got, want) {
			s.Errorf("other bytes arrived, or %v", err)
		}
	})
}

// TLS reads whole records, so it may hold bytes that the socket will never announce.
func TestBytesThatCameBeforeTheLoopArrive(t *testing.T) {
	contract(t, func(s *fixture) {
		far, near := s.pair()
		_, _ = far.Write([]byte("play media"))
		if _, err := io.ReadFull(near, make([]byte, len("play "))); err != nil {
			s.Fatal(err)
		}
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
