// Package fence keeps the dialers of a test process on loopback. Tests register origins at addresses
// such as 10.0.0.1, which may be real hosts of the developer's network, and a peer probes its origins.
package fence

import (
	"net/netip"
	"sync/atomic"
	"syscall"
)

var isClosed atomic.Bool //nolint:gochecknoglobals // holds for the whole process

// Close makes [Check] refuse other hosts until the process ends. Only tests call it.
func Close() { isClosed.Store(true) }

// Check is the Control of a [net.Dialer]. After [Close], it returns ENETUNREACH for each IP address
// beyond loopback, as a host without a network does.
func Check(_, address string, _ syscall.RawConn) error {
	if !isClosed.Load() {
		return nil
	}

	to, _ := netip.ParseAddrPort(address) // invalid for ":1935", which means this host
	if !to.IsValid() || to.Addr().IsLoopback() || to.Addr().IsUnspecified() {
		return nil
	}

	return syscall.ENETUNREACH
}
