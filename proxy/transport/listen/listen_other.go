//go:build !linux

package listen

import "net"

// listenConfig detects dead clients by keepalive only: TCP_USER_TIMEOUT is not portable.
func listenConfig() net.ListenConfig { return net.ListenConfig{KeepAliveConfig: KeepAlive()} }

// QuickAck does nothing: only Linux has TCP_QUICKACK.
func QuickAck(net.Conn) {}

// ReserveDescriptors does nothing: only Linux is known to need it.
func ReserveDescriptors() {}
