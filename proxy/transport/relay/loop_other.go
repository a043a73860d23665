//go:build !linux

package relay

import (
	"net"
	"time"
)

type loopGroup struct{}

func newLoopGroup(time.Duration) *loopGroup { return nil }

func attachToLoop(*loopGroup, net.Conn, SocketConfig) Socket { return nil }
