package netloop

import (
	"errors"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"srsx/proxy/listen"
)

// Adopt takes plain TCP connections away from Go's poller. It returns an acquired loop and
// their descriptors, which the caller must close. A wrapper around a connection may still be
// closed later. The loop is nil, and the connections are untouched, if one is encrypted or
// not TCP, or if descriptors have run out.
func (g *Group[S]) Adopt(conns ...net.Conn) (l *Loop[S], fds []int32) {
	var originals []*net.TCPConn
	for _, conn := range conns {
		tcp, ok := listen.TCPConn(conn)
		if _, encrypted := conn.(interface{ NetConn() net.Conn }); encrypted || !ok {
			break
		}
		if fd, err := Dup(tcp); err == nil {
			originals, fds = append(originals, tcp), append(fds, int32(fd))
		}
	}
	if len(fds) == len(conns) {
		l, _ = g.Acquire() // on failure the caller falls back to goroutines
	}
	if l == nil {
		for _, fd := range fds {
			_ = unix.Close(int(fd))
		}
		return nil, nil
	}
	for _, conn := range originals {
		_ = conn.Close()
	}
	return l, fds
}

// Dup returns a copy of a connection's descriptor.
func Dup(conn syscall.Conn) (fd int, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var dupErr error
	err = raw.Control(func(original uintptr) { fd, dupErr = unix.FcntlInt(original, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(err, os.NewSyscallError("dup", dupErr))
}

// ResetOnClose makes close(2) discard unsent data and reset the connection.
func ResetOnClose(fd int32) {
	_ = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
}

// IsFatal reports whether the error of a read or write ends the connection.
func IsFatal(errno unix.Errno) bool { return errno != 0 && errno != unix.EAGAIN && errno != unix.EINTR }

// Read reads into b, which must not be empty, or returns [unix.EAGAIN]. It never blocks, so it
// uses a raw system call. recvfrom skips the file layer, which saves 7 % with a cold cache.
func Read(fd int32, b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), 0, 0, 0)
	return result(n, errno)
}

// Write is the counterpart of [Read]. It may write only a part of b.
func Write(fd int32, b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_NOSIGNAL, 0, 0)
	return result(n, errno)
}

// WriteVectors is [Write] for several buffers.
func WriteVectors(fd int32, pieces []unix.Iovec) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall(unix.SYS_WRITEV, uintptr(fd), uintptr(unsafe.Pointer(&pieces[0])), uintptr(len(pieces)))
	return result(n, errno)
}

func result(n uintptr, errno unix.Errno) (int, unix.Errno) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}
