package replicated_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/replicated"
	"srsx/test/kit/proxytest"
)

func TestEveryPeerLogsAnOriginsDeathOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logs [3]proxytest.Log
		var dead atomic.Bool
		all := peers(t, len(logs), func(i int, c *replicated.Config) {
			c.Log = slog.New(slog.NewJSONHandler(&logs[i], nil))
			c.Probe = func(_ context.Context, o lb.Origin) error {
				if dead.Load() && o.ID == "o1" {
					return fmt.Errorf("probe media port: %w", syscall.ECONNREFUSED)
				}
				return nil
			}
		})
		registerOrigins(t, all[0].Balancer, "o2", "o3\x1b")
		named := fakeOrigin("o1")
		named.DeviceID = "origin-1"
		if err := all[0].Register(t.Context(), lb.Registration{Origin: named}); err != nil {
			t.Fatal(err)
		}
		dead.Store(true)
		after(2 * time.Minute)
		dead.Store(false)
		after(time.Minute)
		for i := range logs {
			for _, text := range []string{
				`"WARN","msg":"origin origin-1 down: connection refused; 2 of 3 left"`, "origin origin-1 up again; 3 of 3 up", `origin o3\\x1b up`,
			} {
				if len(logs[i].Lines(text)) != 1 {
					t.Errorf("log of peer %d:\n%s\nwant once: %s", i, &logs[i], text)
				}
			}
		}
	})
}
