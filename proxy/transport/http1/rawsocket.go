package http1

import (
	"io"
	"syscall"
)

// rawSocket reads and writes a socket without waiting. It returns [syscall.EAGAIN] instead.
type rawSocket struct {
	fd        uintptr
	drained   bool // a short read has emptied it, so the next needs no system call
	sendsMore bool // at once after the next write
}

func (s *rawSocket) Read(b []byte) (int, error) {
	if s.drained {
		return 0, syscall.EAGAIN
	}

	n, err := readNow(s.fd, b)
	if err != nil {
		return 0, err
	}
	if n == 0 {
		return 0, io.EOF
	}

	s.drained = n < len(b)
	return n, nil
}

func (s *rawSocket) Write(b []byte) (int, error) {
	write := writeNow
	if s.sendsMore {
		write = writeStart
	}

	n, err := write(s.fd, b)
	if err == nil && n < len(b) {
		err = syscall.EAGAIN
	}
	return max(n, 0), err
}
