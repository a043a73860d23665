package roundtrip

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// byKernel returns the round trip that TCP has measured, or 0. Unlike a clock around the dial, it does not
// include the time that a busy peer takes to wake up.
func byKernel(conn net.Conn) (roundTrip time.Duration) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return 0
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // after a failure the result stays 0
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			roundTrip = time.Duration(info.Rtt) * time.Microsecond
		}
	})
	return roundTrip
}
