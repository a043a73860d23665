package replicated_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/replicated"
	"srsx/test/waittest"
)

func TestPublicationEndsWithItsPeer(t *testing.T) {
	for _, lease := range []time.Duration{3 * time.Second, 30 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			all := peers(t, 3, func(_ int, c *replicated.Config) { c.LeaseTTL = lease })
			registerOrigins(t, all[0].Balancer, "o1")
			stays := all[1]
			lost := all[2]
			open := func(p *peer, name string, publish bool) {
				w := want(name)
				w.Publish = publish
				acquire(t, p, w)
			}
			publishing := func(name string) bool {
				p, _, _ := all[0].Lookup(want(name).Stream)
				return p.Publishing
			}
			open(lost, "alone", true)
			open(lost, "watched", true)
			open(stays, "watched", false)
			open(lost, "elsewhere", false)
			open(stays, "elsewhere", true)
			after(time.Second)
			lost.disconnect()
			after(10 * time.Second)
			if publishing("alone") || publishing("watched") {
				t.Error("the streams of a lost peer are still published after ten seconds")
			}
			after(time.Minute)
			if slices.ContainsFunc(all[0].History(want("elsewhere").Stream), func(e lb.Event) bool { return e.Kind == lb.StreamUnpublish }) {
				t.Error("a stream was unpublished that the lost peer only played")
			}
			lost.reconnect()
			waittest.Eventually(t, "published again after a partition", func() bool { return publishing("alone") && publishing("watched") })
		})
	}
}
