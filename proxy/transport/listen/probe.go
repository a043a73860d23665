package listen

import (
	"net"
	"time"

	"srsx/proxy/inet/tcpinfo"
)

// ProbeSilence makes the kernel send a keepalive probe in each second in which the other end is silent.
// The host of a frozen program answers them, and a broken link does not. The program notices nothing,
// and a dead connection still ends after the same time as with [KeepAlive].
func ProbeSilence(conn net.Conn) {
	tcp, ok := TCPConn(conn)
	if !ok {
		return
	}
	usual := KeepAlive()
	patience := usual.Idle + time.Duration(usual.Count)*usual.Interval
	often := net.KeepAliveConfig{Enable: true, Idle: tcpinfo.ProbeAfter, Interval: tcpinfo.ProbeAfter, Count: int(patience/tcpinfo.ProbeAfter) - 1}
	_ = tcp.SetKeepAliveConfig(often) // without probes, the cause of a silence stays unknown
}
