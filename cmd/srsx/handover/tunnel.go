package handover

import (
	"encoding"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"

	"srsx/lb/jobs"
	"srsx/proxy/transport/datagram"
)

// sharedSocket is a UDP socket that several processes have open. Each process keeps its own flows.
// A datagram of an unknown flow travels from process to process towards the oldest. If none knows
// it, it travels back, and the newest process treats it as a new flow.
type sharedSocket struct {
	*datagram.Socket

	predecessor, successor atomic.Pointer[tunnel] // nil if there is none
}

func (s *sharedSocket) inherit(port, tunnelFile *os.File) error {
	packets, err := net.FilePacketConn(port)
	if err != nil {
		return err
	}
	udp, ok := packets.(*net.UDPConn)
	if !ok {
		return errors.Join(fmt.Errorf("%s is not a UDP port", port.Name()), packets.Close())
	}
	s.Socket, err = datagram.New(udp, nil)
	if err != nil {
		return err
	}
	conn, err := net.FileConn(tunnelFile)
	if err != nil {
		return errors.Join(err, s.Close())
	}
	s.predecessor.Store(newTunnel(conn, s.Done()))
	s.SetFallback(s.forward)
	go func() {
		defer s.predecessor.Store(nil)
		select {
		case <-s.Started():
			s.receive(conn, s.toSuccessor)
		case <-s.Done():
		}
	}()
	return nil
}

// share connects the successor. Both processes may then read the port, until this one calls Stop.
func (s *sharedSocket) share(conn net.Conn) {
	s.successor.Store(newTunnel(conn, s.Done()))
	s.SetFallback(s.forward)
	go s.receive(conn, s.forward)
}

func (s *sharedSocket) forward(b []byte, from datagram.Path) bool {
	return s.predecessor.Load().send(b, from) || s.toSuccessor(b, from)
}

func (s *sharedSocket) toSuccessor(b []byte, from datagram.Path) bool {
	return s.successor.Load().send(b, from)
}

// receive injects the datagrams from a tunnel, one batch per read, until the tunnel closes.
func (s *sharedSocket) receive(conn net.Conn, fallback datagram.Fallback) {
	const bufferSize = 256 << 10 // about four of the largest datagrams
	buf := make([]byte, bufferSize)
	out := new(datagram.Sender)
	for filled := 0; filled < len(buf); { // a full buffer means a corrupt length
		n, err := conn.Read(buf[filled:])
		if err != nil {
			return
		}
		frame, rest := cutFrame(buf[:filled+n])
		s.Inject(func(yield func([]byte, datagram.Path) bool) {
			for ; frame != nil; frame, rest = cutFrame(rest) {
				if b, from, err := parseFrame(frame); err == nil && !yield(b, from) {
					return
				}
			}
		}, out, fallback)
		filled = copy(buf, rest)
	}
}

// tunnel sends datagrams to another process over a stream socket. A frame has a 4-byte length, the
// local and the remote address, each after a 1-byte length, and the datagram.
type tunnel struct {
	conn net.Conn
	wake chan struct{}

	mu     sync.Mutex
	frames []byte // guarded by mu; about datagram.SocketBuffer at most
}

func newTunnel(conn net.Conn, done <-chan struct{}) *tunnel {
	t := &tunnel{conn: conn, wake: make(chan struct{}, 1)}
	go t.writeLoop(done)
	go func() {
		<-done
		_ = conn.Close()
	}()
	return t
}

// send queues a datagram, or drops it if the queue is full. It reports false only for a nil tunnel.
func (t *tunnel) send(b []byte, from datagram.Path) bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	start := len(t.frames)
	if start+len(b) > datagram.SocketBuffer {
		return true
	}
	t.frames = append(t.frames, 0, 0, 0, 0)
	for _, part := range []encoding.BinaryAppender{from.Local, from.Remote} {
		at := len(t.frames)
		t.frames, _ = part.AppendBinary(append(t.frames, 0)) // never fails
		t.frames[at] = byte(len(t.frames) - at - 1)
	}
	t.frames = append(t.frames, b...)
	binary.BigEndian.PutUint32(t.frames[start:], uint32(len(t.frames)-start-4))
	jobs.Signal(t.wake)
	return true
}

func (t *tunnel) writeLoop(done <-chan struct{}) {
	var frames []byte
	for {
		select {
		case <-done:
			return
		case <-t.wake:
		}
		t.mu.Lock()
		frames, t.frames = t.frames, frames[:0]
		t.mu.Unlock()
		if _, err := t.conn.Write(frames); err != nil {
			return
		}
	}
}

// cutFrame splits off the first frame, or returns a nil frame if it is incomplete.
func cutFrame(b []byte) (frame, rest []byte) {
	if len(b) < 4 || uint32(len(b)-4) < binary.BigEndian.Uint32(b) {
		return nil, b
	}
	end := 4 + binary.BigEndian.Uint32(b)
	return b[4:end:end], b[end:]
}

func parseFrame(frame []byte) (b []byte, from datagram.Path, err error) {
	for _, part := range []encoding.BinaryUnmarshaler{&from.Local, &from.Remote} {
		if len(frame) == 0 || len(frame) <= int(frame[0]) {
			return nil, from, errors.New("truncated frame")
		}

		end := 1 + int(frame[0])
		err = errors.Join(err, part.UnmarshalBinary(frame[1:end]))
		frame = frame[end:]
	}
	return frame, from, err
}
