package node_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// slowRPC delays each call by more than the default timeouts allow.
type slowRPC struct{ node.RPC }

func (r slowRPC) Call(ctx context.Context, to string, kind byte, request []byte) ([]byte, error) {
	select {
	case <-time.After(400 * time.Millisecond):
		return r.RPC.Call(ctx, to, kind, request)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Config.Multiplier must also stretch the RPCs of leadership transfer and fast failover.
func TestMultiplierCoversTransferAndFailover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := &proxytest.Log{}
		c := start(t, clustertest.Config{Voters: 3, Tune: func(p *clustertest.Peer, c *node.Config) {
			longTimeouts(p, c)
			c.RPC = slowRPC{c.RPC}
			c.Log = slog.New(slog.NewTextHandler(log, nil))
		}})
		old := c.Leader()
		if err := old.Node.TransferLeadership(testContext(t), ""); err != nil {
			t.Fatalf("TransferLeadership = %v", err)
		}
		waittest.Eventually(t, "another peer leads", func() bool { l := c.Leader(); return l != nil && l != old })
		c.WaitLeader().Kill()
		c.WaitLeader()
		if len(log.Lines("leader's process has died, starting an election")) == 0 {
			t.Error("no peer started a fast election")
		}
	})
}
