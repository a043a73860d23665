//go:build full

package redislog_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"srsx/cluster/redislog"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

// A peer reads the members with each heartbeat. Its clock alone causes at most one a second, on any machine.
func TestNewPeerIsNoticedBeforeTheNextHeartbeat(t *testing.T) {
	t.Parallel()
	server := redislog.At(redistest.Start(t).Addr, "", 0)

	var heartbeats atomic.Int64
	first := config(server, "first", nil)
	first.Self = func() redislog.Peer {
		heartbeats.Add(1)
		return redislog.Peer{Name: "first"}
	}

	began := time.Now()
	joinWith(t, first).awaitReady(t)

	joined := 0
	waittest.Eventually(t, "new peers cause heartbeats", func() bool {
		joined++
		newcomer := join(t, server, fmt.Sprint("new", joined))
		waittest.Eventually(t, "the new peer has a lease", func() bool { return len(newcomer.Peers()) > 0 })
		_ = newcomer.Close()

		const atStart = 2 // the first one, and that for its own arrival

		return heartbeats.Load() > atStart+int64(time.Since(began)/time.Second)
	})
}
