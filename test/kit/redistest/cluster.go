//go:build full

package redistest

import (
	"context"
	"net"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// StartCluster runs a Redis Cluster with evenly divided slots until the test ends.
func StartCluster(tb testing.TB, masters int, flags ...string) []*Server {
	tb.Helper()
	const slots = 16384
	ctx := context.Background()
	must := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatal(err)
		}
	}
	var all []*Server
	for i := range masters {
		port := peertest.FreePort(tb)
		s := Start(tb, append([]string{"--cluster-enabled", "yes", "--cluster-port", port}, flags...)...)
		must(s.ClusterAddSlotsRange(ctx, i*slots/masters, (i+1)*slots/masters-1).Err())
		must(s.Do(ctx, "CLUSTER", "SET-CONFIG-EPOCH", i+1).Err())
		if i > 0 {
			s.meet(tb, all[0])
		}
		all = append(all, s)
	}
	for _, s := range all {
		s.awaitSlots(tb)
	}
	return all
}

// awaitSlots waits until the node knows the owner of each slot.
func (s *Server) awaitSlots(tb testing.TB) {
	tb.Helper()
	waittest.Within(tb, timeout, s.Addr+" knows where all slots are", func() bool {
		return strings.Contains(s.ClusterInfo(context.Background()).Val(), "cluster_state:ok")
	})
}

func (s *Server) meet(tb testing.TB, other *Server) {
	tb.Helper()
	host, port, _ := net.SplitHostPort(other.Addr)
	if err := s.Do(context.Background(), "CLUSTER", "MEET", host, port, other.flag("--cluster-port")).Err(); err != nil {
		tb.Fatal(err)
	}
}

// FailOver fails a cluster master over to a new node. The old master becomes its replica.
func (s *Server) FailOver(tb testing.TB) *Server {
	tb.Helper()
	ctx := context.Background()
	next := Start(tb, "--cluster-enabled", "yes", "--cluster-port", peertest.FreePort(tb))
	next.meet(tb, s)
	id := s.Do(ctx, "CLUSTER", "MYID").Val()
	waittest.Within(tb, timeout, "the new node is a replica", func() bool {
		return next.Do(ctx, "CLUSTER", "REPLICATE", id).Err() == nil
	})
	next.awaitSlots(tb) // it only takes over slots that it knows
	next.AwaitSync(tb, s)
	if err := next.Do(ctx, "CLUSTER", "FAILOVER", "TAKEOVER").Err(); err != nil { // without a vote
		tb.Fatal(err)
	}
	waittest.Within(tb, timeout, "the old master is a replica", func() bool {
		return strings.Contains(s.Info(ctx, "replication").Val(), "role:slave")
	})
	return next
}
