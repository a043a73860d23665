package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/routing"
)

// reachTime is how long after the last fault new viewers may still be sent to an origin without media.
const reachTime = 5 * time.Second

// cutOffRack separates a peer and an origin from all other hosts, but not from each other.
func (w *world) cutOffRack(peer, origin string) {
	w.net.partition(slices.Concat(w.group.ids, w.originIDs), []string{peer, origin}, 3)
}

// watchReach requires that new viewers reach an origin that a publisher feeds, from reachTime after the
// call until ctx ends. The operator goes on, so each later mismatch gets the same time.
func (ck *checker) watchReach(ctx context.Context) {
	since := make(map[string]time.Time)
	for running := true; running; running = pause(ctx, reachTime/20) {
		before := since
		since = make(map[string]time.Time)

		for _, what := range ck.unreached() {
			began, known := before[what]
			if !known {
				began = time.Now()
			}

			since[what] = began
			if time.Since(began) >= reachTime {
				ck.violated("%s", what)
				return
			}
		}
	}
}

func (ck *checker) unreached() (found []string) {
	for i := range streams {
		stream := streamNamed(i)
		fed := ck.fedOrigins(stream)

		for _, at := range ck.world.peers {
			p, _, placed := at.run().balancer.Lookup(stream)
			if placed && len(fed) > 0 && !slices.Contains(fed, p.Origin) {
				found = append(found, fmt.Sprintf("%s sends viewers of %s to an origin that no publisher feeds", at.id, stream))
			}
		}
	}

	return found
}

func (ck *checker) fedOrigins(stream lb.Stream) (fed []lb.OriginID) {
	for _, at := range ck.world.peers {
		for _, e := range at.run().router.OfStream(stream) {
			if isOnAir(e) {
				fed = append(fed, e.Origin().ID)
			}
		}
	}

	return fed
}

// serverOf returns the server that a peer reaches when it dials an origin.
func (s *service) serverOf(peer int, o lb.Origin) netip.Addr {
	host, _, _ := net.SplitHostPort(o.Endpoints.RTMP[0])
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr
	}

	found, _ := s.lookUp("ip", cacheTime(peer))

	return found[len(found)-1]
}

// feed starts a publisher at a peer, and returns the server that it reaches.
func (s *service) feed(peer int, stream lb.Stream) netip.Addr {
	router := routing.New(s.peers[peer].balancer, routing.Config{ConfirmAddress: s.keepers[peer].Confirm})
	session, err := router.Open(s.t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Publish: true, Movable: true})
	if err != nil {
		s.t.Fatal(err)
	}

	return s.serverOf(peer, session.Origin())
}

// The same invariant for a name that gets another address, or a second one. Streams start before the change,
// or while only some peers have seen it. Their moves never complete.
func TestViewersReachTheFedServerWhenItsNameChanges(t *testing.T) {
	old := netip.MustParseAddr("192.0.2.1")

	for run := range 12 {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(*first, uint64(run)))
			s := newService(startFleet(t, fleetVoters, 2*time.Millisecond, 5), []netip.Addr{old})
			time.Sleep(between(r, 5*time.Second, 8*time.Second))

			time.AfterFunc(time.Second, func() { s.scaleTo([]netip.Addr{old, old.Next()}[run%2:]) })
			time.Sleep(time.Duration(run) * 450 * time.Millisecond)

			fed := make([]netip.Addr, len(s.peers))
			for i := range fed {
				fed[i] = s.feed(i, streamNamed(i))
			}

			time.Sleep(reachTime)

			for range 10 {
				s.requireReach(fed)
				time.Sleep(time.Second)
			}
		})
	}
}

// requireReach takes the server that each stream feeds.
func (s *service) requireReach(fed []netip.Addr) {
	for i, want := range fed {
		for peer, p := range s.peers {
			_, o, _ := p.balancer.Lookup(streamNamed(i))
			if got := s.serverOf(peer, o); got != want {
				s.t.Fatalf("peer %d sends viewers of %s to %s; its publisher feeds %s", peer, streamNamed(i), got, want)
			}
		}
	}
}
