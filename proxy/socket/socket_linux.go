package socket

import (
	"errors"
	"net"
	"unsafe"

	"golang.org/x/sys/unix"

	"srsx/proxy/listen"
)

// Detach returns the descriptors of TCP connections, which belong to the caller. Whoever
// wrapped one may still close the wrapper, to give back what belongs to that. ok is false,
// and nothing has happened, when one of them is none or is encrypted, or when the system
// has no descriptors left.
func Detach(conns ...net.Conn) (fds []int32, ok bool) {
	tcp := make([]*net.TCPConn, len(conns))
	for i, conn := range conns {
		if _, encrypted := conn.(interface{ NetConn() net.Conn }); encrypted {
			return nil, false
		}
		if tcp[i], ok = listen.TCPConn(conn); !ok {
			return nil, false
		}
	}
	for _, conn := range tcp {
		fd, err := duplicate(conn)
		if err != nil {
			for _, before := range fds {
				_ = unix.Close(int(before))
			}
			return nil, false
		}
		fds = append(fds, fd)
	}
	for _, conn := range tcp {
		_ = conn.Close() // the duplicate stays open
	}
	return fds, true
}

func duplicate(conn *net.TCPConn) (fd int32, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var n int
	var dupErr error
	err = raw.Control(func(original uintptr) { n, dupErr = unix.FcntlInt(original, unix.F_DUPFD_CLOEXEC, 0) })
	return int32(n), errors.Join(err, dupErr) //nolint:gosec // a descriptor
}

// Read reads what is there, or returns [unix.EAGAIN]. It does not tell the runtime, which
// would lend the processor to others after some microseconds, for it waits for nothing. b
// must not be empty. It calls recvfrom, which looks at less of a file than read does: a
// fifteenth of the time where nothing is in the processor's cache.
func Read(fd int32, b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), 0, 0, 0) //nolint:gosec // a descriptor
	return result(n, errno)
}

// Write writes what the socket takes, as [Read] reads. sendto saves a twentieth in the same way.
func Write(fd int32, b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_NOSIGNAL, 0, 0) //nolint:gosec // a descriptor
	return result(n, errno)
}

// WriteVectors is [Write] of several pieces in one go.
func WriteVectors(fd int32, pieces []unix.Iovec) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall(unix.SYS_WRITEV, uintptr(fd), uintptr(unsafe.Pointer(&pieces[0])), uintptr(len(pieces))) //nolint:gosec // a descriptor
	return result(n, errno)
}

func result(n uintptr, errno unix.Errno) (int, unix.Errno) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0 //nolint:gosec // no more than was given
}
