package gossip_test

import (
	"context"
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/membership/gossip"
)

func TestLostPeerIsFoundByItsName(t *testing.T) {
	for title, test := range map[string]struct {
		record, name, cluster string
		joins, isTold         bool
	}{
		"by its node name":       {record: "a", name: "a", joins: true},
		"by its advertised name": {record: "a.test", name: "a", joins: true},
		"after it has founded":   {record: "a", name: "a", cluster: clusterB, isTold: true},
		"a stranger is there":    {record: "a", name: "x", cluster: clusterB},
	} {
		t.Run(title, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				next := netip.MustParseAddrPort("192.0.2.31:12027")
				lookup := func(_ context.Context, host string) ([]netip.Addr, error) {
					if host != test.record {
						return nil, errors.New("no such host")
					}

					return []netip.Addr{next.Addr()}, nil
				}

				lost := n.start(t, "a", inCluster(clusterA), func(c *gossip.Config) { c.Listen = "192.0.2.11:12027"; c.Meta.Expect = 1 })
				member := n.start(t, "b", inCluster(clusterA), func(c *gossip.Config) { c.Rejoin = time.Hour; c.Lookup(lookup) })
				lost.joins(t, member)
				lost.stop()
				time.Sleep(20 * time.Second)

				var isTold atomic.Bool
				successor := n.start(t, test.name, listenOn(next), inCluster(test.cluster), func(c *gossip.Config) {
					c.OnOlderCluster = func(by string) { isTold.Store(by == "b") }
				})
				time.Sleep(900 * time.Millisecond) // a founder waits for a second
				synctest.Wait()

				if joins := successor.sees("b", gossip.Alive); joins != test.joins || isTold.Load() != test.isTold {
					t.Errorf("joins = %t, is told = %t; want %+v", joins, isTold.Load(), test)
				}
			})
		})
	}
}
