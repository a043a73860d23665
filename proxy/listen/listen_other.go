//go:build !linux

package listen

import "net"

// noticing returns how to listen so that the kernel notices clients that vanish. A timeout
// of unacknowledged bytes is not portable.
func noticing() net.ListenConfig { return net.ListenConfig{KeepAliveConfig: keepAlive()} }
