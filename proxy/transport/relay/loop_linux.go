package relay

import (
	"time"

	"srsx/proxy/transport/netloop"
)

const (
	readSize = 256 << 10 // bytes
	bulkRead = 64 << 10  // bytes; after such a read more is coming, and the tick would cap throughput
)

// The sockets of a loop share one read buffer.
type (
	loop      = netloop.Loop[[]byte]
	loopGroup = netloop.Group[[]byte]
)

func newLoopGroup(tick time.Duration) *loopGroup {
	return &loopGroup{
		NewState:   func() []byte { return make([]byte, readSize) },
		Size:       func(int) int { return 1 }, // more start on overload
		Tick:       tick,
		SweepEvery: 200 * time.Millisecond,
		Move: func(h netloop.Handler, to *loop) bool {
			s, ok := h.(*loopSocket)
			return ok && s.move(to)
		},
	}
}
