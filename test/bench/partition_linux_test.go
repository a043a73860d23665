//go:build full

package bench

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
)

const partitions = 5

// partition measures how long new streams wait when the leader's host is cut off. Unlike a
// paused leader, it keeps running.
func partition(b *testing.B, r *report) {
	lan := netns.New(b)
	encoders := lan.Host(b)
	media := lan.Host(b)
	places := make([]peertest.Options, 3)
	hosts := []*netns.Host{encoders, media}
	for i := range places {
		host := lan.Host(b)
		places[i].Host = host
		hosts = append(hosts, host)
	}
	f := &fleet{from: encoders}
	f.bootstrap(b, origintest.Start(b, origintest.Config{Host: media}), places)
	var cut []time.Duration
	for range partitions {
		time.Sleep(recoveryPause)
		var alone *netns.Host
		cut = append(cut, f.outage(b, func(leader *peertest.Peer) {
			alone = hosts[slices.IndexFunc(hosts, func(h *netns.Host) bool { return h.IP() == leader.Host.IP() })]
			alone.Cut(b, slices.DeleteFunc(slices.Clone(hosts), func(h *netns.Host) bool { return h == alone })...)
		}, 2500*time.Millisecond))
		alone.Heal(b)
		f.settle(b)
	}
	b.Logf("cut off: %v", cut)
	r.add(within(fmt.Sprintf("leader's host is cut off, longest of %d", partitions), slices.Max(cut), 1500*time.Millisecond))
}
