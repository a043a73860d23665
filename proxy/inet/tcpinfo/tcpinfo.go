// Package tcpinfo reads what the kernel knows about a TCP connection. Only Linux tells it.
package tcpinfo

import (
	"net"
	"time"
)

// ProbeAfter is the silence after which a connection gets keepalive probes; see listen.ProbeSilence.
const ProbeAfter = time.Second

// Info is a part of Linux's struct tcp_info. The counters are totals since the handshake, and wrap around.
type Info struct {
	Known bool // false: the system does not tell, or the connection has ended

	// RoundTrip is the smoothed time until our data is acknowledged. While we only receive, it keeps its
	// last value.
	RoundTrip time.Duration
	// ReceiveRoundTrip is the smoothed time from our acknowledgement to the data that echoes it (RFC 7323).
	ReceiveRoundTrip time.Duration
	// SinceAck is the time since the other end's last packet of any kind.
	SinceAck time.Duration

	Sent          uint32 // segments with data, retransmissions included
	Retransmitted uint32
	InFlight      int  // segments that are sent and not acknowledged
	Unsent        int  // bytes in the kernel that wait for the network or for the other end's window
	WindowClosed  bool // the other end has no room for them, because its application does not read
	TimedOut      bool // our data has been sent again after a timeout, and is still not acknowledged

	Received   uint32 // segments with data
	OutOfOrder uint32 // those that came after a gap. One lost segment makes up to a window of them.
	Bare       uint32 // segments without data, such as answers to keepalive probes
	Probes     int    // keepalive or window probes that have no answer yet
}

// Of reads a connection, which may be nil. listen.TCPConn finds it below TLS and a PROXY header.
func Of(conn *net.TCPConn) (info Info) {
	control(conn, func(fd uintptr) { info = Read(int32(fd)) })
	return info
}

// UnreadOf is [Unread] for a connection.
func UnreadOf(conn *net.TCPConn) (bytes int) {
	control(conn, func(fd uintptr) { bytes = Unread(int32(fd)) })
	return bytes
}

// control calls f with the connection's descriptor, if it is open.
func control(conn *net.TCPConn, f func(fd uintptr)) {
	if conn == nil {
		return
	}
	raw, err := conn.SyscallConn()
	if err == nil {
		_ = raw.Control(f) // fails only if the connection is closed
	}
}
