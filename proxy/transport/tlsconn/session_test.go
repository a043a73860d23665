package tlsconn_test

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"srsx/proxy/transport/tlsconn"
	"srsx/test/kit/tlstest"
)

// memorySocket is a non-blocking socket that moves at most limit bytes in a call.
type memorySocket struct {
	net.Conn // for the handshake

	in, out *bytes.Buffer // nil during the handshake
	limit   int
	calls   int
}

func (s *memorySocket) Read(b []byte) (int, error) {
	if s.in == nil {
		return s.Conn.Read(b)
	}
	s.calls++
	if s.in.Len() == 0 || s.limit == 0 {
		return 0, syscall.EAGAIN
	}
	return s.in.Read(b[:min(len(b), s.limit)])
}

func (s *memorySocket) Write(b []byte) (int, error) {
	if s.out == nil {
		return s.Conn.Write(b)
	}
	s.calls++
	if n, _ := s.out.Write(b[:min(len(b), s.limit)]); n < len(b) {
		return n, syscall.EAGAIN
	}
	return len(b), nil
}

const unlimited = 1 << 30

// inMemory returns a session with its socket, and the client at the other end.
func inMemory(t *testing.T) (*tlsconn.Session, *memorySocket, *tls.Conn) {
	t.Helper()
	serverConfig, clientConfig := tlstest.Configs(t)
	clientConfig.DynamicRecordSizingDisabled = true
	far, near := tcpPair(t)
	clientSocket := &memorySocket{Conn: far, limit: unlimited}
	client := tls.Client(clientSocket, clientConfig)
	done := make(chan error)
	go func() { done <- client.Handshake() }()
	conn := tlsconn.NewServer(tlsconn.Config{TLS: serverConfig}).Handshake(near, near, time.Now().Add(time.Minute))
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	socket := &memorySocket{in: new(bytes.Buffer), out: new(bytes.Buffer), limit: unlimited}
	clientSocket.in, clientSocket.out = socket.out, socket.in
	return conn.Release(), socket, client
}

func TestFrameIsOneRecordAndOneWrite(t *testing.T) {
	session, socket, _ := inMemory(t)
	for size, records := range map[int]int{100: 1, 8333: 1, 16 << 10: 1, 60_000: 4} {
		socket.out.Reset()
		socket.calls = 0
		if n, err := session.Write(socket, make([]byte, size)); n != size || err != nil {
			t.Fatalf("Write of %d bytes = %d, %v", size, n, err)
		}
		got := 0
		for b := socket.out.Bytes(); len(b) > 0; b = b[5+binary.BigEndian.Uint16(b[3:]):] {
			got++
		}
		if got != records || socket.calls != 1 {
			t.Errorf("%d bytes took %d records and %d writes; want %d and 1", size, got, socket.calls, records)
		}
	}
}

// Whenever Write has counted all bytes, the client must be able to read all of them.
func TestPartialWritesLoseAndRepeatNothing(t *testing.T) {
	session, socket, client := inMemory(t)
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		want := randomBytes(1 + random.IntN(1<<random.IntN(19)))
		for rest := want; len(rest) > 0; {
			socket.limit = random.IntN(1 << random.IntN(18))
			n, err := session.Write(socket, slices.Collect(slices.Chunk(rest, 1+random.IntN(100_000)))...)
			rest = rest[n:]
			if errors.Is(err, syscall.EAGAIN) != (len(rest) > 0) {
				t.Fatalf("Write leaves %d bytes with %v", len(rest), err)
			}
		}
		if got, err := io.ReadAll(client); !bytes.Equal(got, want) {
			t.Fatalf("the client read %d other bytes, then %v; want %d", len(got), err, len(want))
		}
	}
}

// The loop calls only while the socket has bytes or the session has asked for it.
func TestPartialReadsStrandNothing(t *testing.T) {
	session, socket, client := inMemory(t)
	random := rand.New(rand.NewPCG(3, 4))
	drain := func() (got []byte, err error) {
		for more := false; err == nil && (more || socket.in.Len() > 0); {
			var n int
			b := make([]byte, 1+random.IntN(1<<random.IntN(18)))
			socket.limit = random.IntN(1 << random.IntN(18))
			n, more, err = session.ReadAvailable(socket, b)
			got = append(got, b[:n]...)
		}
		return got, err
	}
	for range 300 {
		want := randomBytes(1 + random.IntN(1<<random.IntN(18)))
		_, _ = client.Write(want)
		if got, err := drain(); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("read %d other bytes, %v; want %d", len(got), err, len(want))
		}
	}
	_, _ = client.Write([]byte("last"))
	_ = client.CloseWrite()
	if got, err := drain(); string(got) != "last" || !errors.Is(err, io.EOF) {
		t.Errorf("before close_notify: %q, %v; want the data, then EOF", got, err)
	}
}

func TestFrameIsOneRead(t *testing.T) {
	session, socket, client := inMemory(t)
	for range 3 { // the first frame makes the buffer grow
		_, _ = client.Write(make([]byte, 8333))
		socket.calls = 0
		if n, more, err := session.ReadAvailable(socket, make([]byte, 64<<10)); n != 8333 || more || err != nil {
			t.Fatalf("ReadAvailable = %d, %t, %v", n, more, err)
		}
	}
	if socket.calls != 1 {
		t.Errorf("a frame took %d reads", socket.calls)
	}
}

func TestChangedRecordEndsTheSessionAfterTheGoodOnes(t *testing.T) {
	session, socket, client := inMemory(t)
	_, _ = client.Write([]byte("good"))
	_, _ = client.Write([]byte("changed"))
	socket.in.Bytes()[socket.in.Len()-1]++
	b := make([]byte, 100)
	if n, more, err := session.ReadAvailable(socket, b); string(b[:n]) != "good" || !more || err != nil {
		t.Fatalf("ReadAvailable = %q, %t, %v; want the good record, and more", b[:n], more, err)
	}
	if n, _, err := session.ReadAvailable(socket, b); n > 0 || err == nil || errors.Is(err, io.EOF) {
		t.Errorf("ReadAvailable = %d, %v; want an error of TLS", n, err)
	}
}
