package rtmp_test

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"srsx/proxy/transport/hop"
	"srsx/test/kit/mediatest"
)

// The origin must receive the same messages with and without a peer in between.
func TestClientsAreRelayedMessageForMessage(t *testing.T) {
	t.Parallel()
	for name, script := range clientShapes() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			direct := record(t, nil)
			replay(t, direct.Addr, script)
			straight := direct.Next(t)
			origin := record(t, nil)
			p := startPeer(t, nil, origin.origin())
			replay(t, p.addr, script)
			requireSame(t, straight, origin.Next(t))
			p.awaitNoSessions(t)
		})
	}
}

// The same holds for a player.
func TestOriginsAreRelayedMessageForMessage(t *testing.T) {
	t.Parallel()
	for name, script := range originShapes() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			straight := playAll(t, showOnce(t, script).Addr)
			p := startPeer(t, nil, showOnce(t, script).origin())
			requireSame(t, straight, playAll(t, p.addr))
			p.awaitNoSessions(t)
		})
	}
}

// showOnce starts an origin that sends a script to its first player. A peer may ask again after the end, and
// would take a repetition for the publisher's return.
func showOnce(t *testing.T, script []byte) recorder {
	t.Helper()

	var once sync.Once

	return record(t, func(conn net.Conn, _ string) {
		once.Do(func() { _, _ = conn.Write(script) })
		_ = conn.(*net.TCPConn).CloseWrite() //nolint:errcheck // always TCP
	})
}

// playAll plays a stream and returns what came after the stream was created.
func playAll(t *testing.T, addr string) []mediatest.Message {
	t.Helper()
	s := newSession()
	s.command(3, 0, "connect", 1.0, connectObject())
	s.command(3, 0, "createStream", 2.0, nil)
	s.command(8, 1, "play", 3.0, nil, "s", -2000.0)
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	if err := clientHandshake(conn); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(s.Bytes()); err != nil {
		t.Fatal(err)
	}
	reader := mediatest.NewChunkReader(conn)
	var all []mediatest.Message
	for {
		m, err := reader.Next()
		if err != nil {
			if !errors.Is(err, io.EOF) {
				t.Errorf("play: %v", err)
			}
			return mediatest.Relayed(all)
		}
		if answer, err := m.Command(); err == nil && answer.Transaction == 2 {
			all = nil
			continue
		}
		all = append(all, m)
	}
}

// requireSame compares two sessions. A peer marks the connect that it passes on.
func requireSame(t *testing.T, straight, through []mediatest.Message) {
	t.Helper()
	if err := mediatest.Compare(straight, through, hop.Property); err != nil {
		t.Error(err)
	}
}
