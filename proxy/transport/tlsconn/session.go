package tlsconn

import (
	"crypto/tls"
	"errors"
	"io"
	"sync"

	"golang.org/x/sys/unix"
)

// maxBatch is how many plain bytes go into one write to the socket: four records. It also bounds
// what a session keeps for a client that has stopped reading.
const maxBatch = 64 << 10

// Session is the record layer of one connection, without a socket. One reader may work beside any
// number of writers.
type Session struct {
	tls       *tls.Conn
	transport transport

	turn    readTurn
	readErr error // it followed data, so the next ReadAvailable returns it

	writing sync.Mutex // guards what follows, and orders the writes to the socket
	owed    bool       // one byte is encrypted but was not reported as written
	closed  bool       // for writing
}

// readRecord returns the rest of one record, and reads from the socket only if it has none.
func (s *Session) readRecord(socket io.Reader, b []byte) (int, error) {
	s.transport.source = socket
	n, err := s.tls.Read(b)
	s.transport.source = nil
	return n, err
}

// ReadAvailable fills b from a socket that returns [unix.EAGAIN] instead of blocking. It returns
// io.EOF also if the client closed without close_notify, as many encoders do.
//
// If more is true, the session holds input that the socket will not announce: call again.
func (s *Session) ReadAvailable(socket io.Reader, b []byte) (n int, more bool, err error) {
	s.turn = readTurn{socket: socket, budget: len(b)}
	defer func() { s.turn.socket = nil }()
	for s.readErr == nil && n < len(b) {
		size, readErr := s.readRecord(&s.turn, b[n:])
		n += size
		switch {
		case readErr == nil:
		case errors.Is(readErr, unix.EAGAIN):
			return n, false, nil
		case errors.Is(readErr, io.ErrUnexpectedEOF):
			s.readErr = io.EOF
		default:
			s.readErr = readErr
		}
	}
	if n == 0 {
		return 0, false, s.readErr
	}
	return n, true, nil
}

// readTurn limits the reads of one [Session.ReadAvailable], since other connections are waiting. A
// short read has emptied the socket, so it ends the turn without another system call.
type readTurn struct {
	socket io.Reader
	budget int // bytes
}

func (r *readTurn) Read(b []byte) (int, error) {
	if r.budget <= 0 {
		return 0, unix.EAGAIN
	}
	n, err := r.socket.Read(b)
	r.budget -= n
	if n < len(b) {
		r.budget = 0
	}
	return n, err
}

// Write encrypts the pieces and writes them to the socket, up to 64 KiB in one call. A piece of up
// to 16 KiB is one record. The socket must return an error if it takes only a part.
//
// After a timeout or [unix.EAGAIN], continue with the bytes that n does not count, as on a plain
// socket. A record cannot be taken back, so the session keeps the rest of it, and counts its last
// byte only when all of it is written. The caller therefore always knows that output is pending.
func (s *Session) Write(socket io.Writer, pieces ...[]byte) (n int, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.closed {
		return 0, unix.EPIPE
	}
	batch := 0 // bytes that are encrypted and not counted in n
	for _, b := range pieces {
		for len(b) > 0 {
			size, sealErr := s.seal(b[:min(len(b), maxBatch-batch)])
			if sealErr != nil {
				return n, sealErr
			}
			b = b[size:]
			batch += size
			if s.owed || batch == maxBatch {
				n, err = s.send(socket, n, batch)
				if err != nil {
					return n, err
				}
				batch = 0
			}
		}
	}
	if batch == 0 {
		return n, nil
	}
	return s.send(socket, n, batch)
}

// seal queues the records for a prefix of b, and returns its length.
func (s *Session) seal(b []byte) (int, error) {
	if s.owed {
		return 1, nil // an earlier call has encrypted it
	}
	return s.tls.Write(b)
}

// send writes the queued records, which hold batch plain bytes, and adds to the count n.
func (s *Session) send(socket io.Writer, n, batch int) (int, error) {
	err := s.transport.flush(socket)
	s.owed = err != nil
	if s.owed {
		batch--
	}
	return n + batch, err
}

// CloseWrite sends close_notify (RFC 8446 section 6.1) and half-closes the socket. It never blocks,
// so a client whose buffers are full, or that has only a part of a write, gets no alert.
func (s *Session) CloseWrite(fd int) {
	if !s.writing.TryLock() { // a write is blocked
		_ = unix.Shutdown(fd, unix.SHUT_WR)
		return
	}
	defer s.writing.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	if !s.owed && s.tls.CloseWrite() == nil {
		_ = s.transport.flush(descriptor(fd))
	}
	_ = unix.Shutdown(fd, unix.SHUT_WR) // the next read reports a failure
}

// Close is CloseWrite, unless the socket is set to reset the connection: the client must not take
// that for a complete stream. The caller then closes the socket.
func (s *Session) Close(fd int) {
	if linger, err := unix.GetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER); err == nil && linger.Onoff == 0 {
		s.CloseWrite(fd)
	}
}

// descriptor is a non-blocking socket.
type descriptor int

func (fd descriptor) Write(b []byte) (int, error) {
	n, err := unix.Write(int(fd), b)
	if err == nil && n < len(b) {
		err = unix.EAGAIN
	}
	return max(n, 0), err
}
