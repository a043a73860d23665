package redislog

import (
	"testing"

	"github.com/redis/go-redis/v9"
)

// A master that hangs sends no redirect, and the library alone would keep it for a minute.
func TestClusterClientAsksForTheSlotsSoon(t *testing.T) {
	t.Parallel()

	server, err := ParseURL("redis://127.0.0.1:1?cluster=true")
	if err != nil {
		t.Fatal(err)
	}

	client := newClient(server) // it dials only for a command
	t.Cleanup(func() { _ = client.Close() })

	cluster, isCluster := client.(*redis.ClusterClient)
	if !isCluster || cluster.Options().ClusterStateReloadInterval != slotsMaxAge {
		t.Errorf("%T does not reload the slots after %s", client, slotsMaxAge)
	}
}
