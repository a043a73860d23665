//go:build linux

package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/origintest"
)

// mediaName has one address for each media origin, as a Compose service or a headless Service does.
const mediaName = "media.test"

// replicaEntry is the one entry in the peers' configuration for all origins behind mediaName.
const replicaEntry = " - {id: media, labels: [media], rtmp: ['" + mediaName + ":1935'], http: ['" + mediaName + ":8080']}\n"

// startReplica starts a further media origin, which is not in DNS yet.
func (f *Fleet) startReplica(tb testing.TB) {
	tb.Helper()
	host := f.lan.Host(tb)
	f.mediaHosts = append(f.mediaHosts, host)
	f.media = append(f.media, origintest.Start(tb, origintest.Config{Host: host, Ports: [3]string{"1935", "8080", "1985"}}))
}

// nameReplicas points mediaName at some media origins, and returns the ids that they must get.
func (f *Fleet) nameReplicas(tb testing.TB, replicas ...int) (ids []string) {
	tb.Helper()
	var addresses []string
	for _, i := range replicas {
		addresses = append(addresses, f.mediaHosts[i].IP())
		ids = append(ids, "media@"+f.mediaHosts[i].IP())
	}
	f.lan.Name(tb, mediaName, addresses...)
	return ids
}

// expectMediaOrigins records a violation unless exactly these media origins are known, and are up.
func (f *Fleet) expectMediaOrigins(tb testing.TB, ids []string) {
	tb.Helper()
	f.expect(waitTimeout, fmt.Sprintf("the media origins are %q", ids), func() bool {
		origins := f.peer(f.leader(tb)).Origins(tb) // another peer may just be starting
		allUp := !slices.ContainsFunc(ids, func(id string) bool { return origins[id].State != "up" })
		return allUp && len(origins) == len(ids)+len(f.steady)
	})
}

// ReplaceReplica adds an address to the name of the media origins, and takes another out. The origin that
// has left DNS still runs, so its streams must move without the loss of a frame.
func ReplaceReplica() Nemesis {
	return Nemesis{Name: "a replica is replaced in DNS", Setup: Setup{Replicas: true}, Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.rebalanced.Store(true)
		if f.media[0].Streams() == 0 {
			f.violated("the replica that leaves has no stream")
		}
		f.startReplica(tb)
		ids := f.nameReplicas(tb, 1, 2)
		return func() {
			f.expectMediaOrigins(tb, ids)
			f.expect(waitTimeout, "the replica that left has no stream", func() bool { return f.media[0].Streams() == 0 })
			f.media[0].Kill()
		}
	}}
}

// LoseName makes every lookup of the media origins' name fail. No stream may move.
func LoseName() Nemesis {
	const lookups = 12 * time.Second // peers look every 3 s, and Go keeps /etc/hosts for 5 s
	inject := func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		ids := f.nameReplicas(tb, 0, 1)
		f.nameReplicas(tb)
		return func() {
			f.expectMediaOrigins(tb, ids)
			f.nameReplicas(tb, 0, 1)
		}
	}
	return Nemesis{Name: "the origins' name is not in DNS", Setup: Setup{Replicas: true}, Inject: inject, Duration: lookups}
}
