//go:build !linux

package roundtrip

import (
	"net"
	"time"
)

// byKernel returns 0, so the caller uses its own clock.
func byKernel(net.Conn) time.Duration { return 0 }
