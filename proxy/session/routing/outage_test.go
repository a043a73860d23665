package routing_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb/group"
	"srsx/proxy/session/routing"
)

// boot starts a peer whose log has a show from an hour ago.
func (p *cutOffPeer) boot(t *testing.T) {
	t.Helper()

	time.Sleep(time.Hour)
	go p.router.Run(t.Context()) //nolint:errcheck // it returns nil
}

// continuesShow connects an encoder.
func (p *cutOffPeer) continuesShow(t *testing.T) bool {
	t.Helper()

	before := p.shows.Latest(stream).ID

	_, err := p.open(t, true)
	if err != nil {
		t.Fatal(err)
	}

	return p.shows.Latest(stream).ID == before
}

func TestShowEndsWithAPowerCutOfAllPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newCutOffPeer(t, routing.Config{PublisherGrace: time.Minute})
		p.publisher.Store(new(""))
		p.boot(t)

		if _, err := p.open(t, false); err == nil {
			t.Error("a guest of the next show is admitted to the interrupted one")
		}
		if p.continuesShow(t) {
			t.Error("the next encoder continues the interrupted show")
		}
		if _, err := p.open(t, false); err != nil {
			t.Errorf("a guest of the new show gets %v", err)
		}
	})
}

func TestShowOutlastsTheRestartOfOnePeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := startCutOffPeer(t, routing.Config{})
		p := newCutOffPeer(t, routing.Config{PublisherGrace: 5 * time.Second})
		p.group.Connect(group.Backend{
			Live: func() []group.Member { return []group.Member{{ID: "q", Name: "q", State: group.Alive}} },
			AskPeer: func(_ context.Context, _ string, message []byte) ([]byte, error) {
				time.Sleep(100 * time.Millisecond) // the encoder is faster
				return other.group.Answer(message) //nolint:contextcheck // it is at another peer
			},
		})
		p.boot(t)

		if !p.continuesShow(t) {
			t.Error("an encoder within its grace begins a new show")
		}
	})
}

func TestOutageCountsTowardsABreak(t *testing.T) {
	for outage, continues := range map[time.Duration]bool{30 * time.Second: true, 90 * time.Second: false} {
		for _, isUnpublished := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				p := startCutOffPeer(t, routing.Config{})
				p.shows.SetBreak(time.Minute)
				p.publisher.Store(new(""))
				p.Release(p.lease)
				time.Sleep(time.Second)

				encoder, _ := p.open(t, true) // without media, so it proves no show
				time.Sleep(time.Hour)

				p.publisher.Store(nil)
				p.hasLostLog.Store(true)
				time.Sleep(outage)

				p.hasLostLog.Store(false)
				time.Sleep(time.Second)
				if isUnpublished {
					encoder.End(nil)
					time.Sleep(time.Second)
				}

				if got := p.continuesShow(t); got != continues {
					t.Errorf("after %v, with unpublished=%t: the show continues = %t", outage, isUnpublished, got)
				}
			})
		}
	}
}
