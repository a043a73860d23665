package listen

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// listenConfig detects dead clients by keepalive while idle, and by TCP_USER_TIMEOUT (RFC 5482)
// while sending. Connections inherit these options, which saves five system calls each.
func listenConfig() net.ListenConfig {
	alive := KeepAlive()
	options := []struct{ level, name, value int }{
		{unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, int(alive.Idle.Seconds())},
		{unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, int(alive.Interval.Seconds())},
		{unix.IPPROTO_TCP, unix.TCP_KEEPCNT, alive.Count},
		{unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(WriteTimeout.Milliseconds())},
	}
	config := net.ListenConfig{KeepAlive: -1, Control: func(_, _ string, raw syscall.RawConn) error {
		var failed error
		err := raw.Control(func(fd uintptr) {
			for _, o := range options {
				failed = errors.Join(failed, unix.SetsockoptInt(int(fd), o.level, o.name, o.value))
			}
		})
		return errors.Join(err, failed)
	}}
	config.SetMultipathTCP(false) // MPTCP does not support TCP_USER_TIMEOUT
	return config
}

// QuickAck turns off TCP's delayed acknowledgements until the next write; see TCP_QUICKACK in tcp(7).
// A failure only costs time.
func QuickAck(conn net.Conn) {
	if tcp, ok := TCPConn(conn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) })
		}
	}
}
