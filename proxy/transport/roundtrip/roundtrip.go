// Package roundtrip measures how far away a host is.
package roundtrip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"srsx/proxy/inet/fence"
	"srsx/proxy/transport/uplink"
)

// Measure returns the time of a TCP handshake with an endpoint. A loopback address takes no time and gets
// no connection.
func Measure(ctx context.Context, endpoint string) (time.Duration, error) {
	endpoint = uplink.Address(endpoint)

	addr, err := netip.ParseAddrPort(endpoint)
	if err == nil && addr.Addr().IsLoopback() {
		return 0, nil
	}
	var started atomic.Pointer[time.Time] // after the lookup of a name
	dialer := net.Dialer{Control: func(network, address string, raw syscall.RawConn) error {
		started.Store(new(time.Now()))
		return fence.Check(network, address, raw)
	}}
	conn, err := dialer.DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return 0, fmt.Errorf("measure the round trip: %w", err)
	}
	elapsed := time.Since(*started.Load())
	defer conn.Close()
	if measured := byKernel(conn); measured > 0 {
		return measured, nil
	}
	return elapsed, nil
}
