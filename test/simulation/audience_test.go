package simulation

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/lbtest"
)

// audience is the streams of a [fleet], with their publishers and viewers. It stands in for the peers' meters.
type audience struct {
	*fleet

	mu    sync.Mutex // guards what follows, and the fields of each show
	shows []*show
	cut   []string // the streams whose clients had to reconnect
}

// show is a published stream. Its viewers are at the peer after the publisher's.
type show struct {
	lease   lb.Lease
	at      int // the publisher's peer
	viewers int
	fixed   bool          // a viewer cannot move
	origins []lb.OriginID // its primaries so far
}

const (
	showBitrate      = 250_000 // bytes a second
	keyFrameInterval = 2 * time.Second
)

// newAudience starts the meters. Without roundTrip, all origins are equally near.
func newAudience(f *fleet, roundTrip func(peer int, endpoint string) time.Duration) *audience {
	a := &audience{fleet: f}
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(f.t.Context())
	f.t.Cleanup(func() { stop(); running.Wait() })
	for i, p := range f.peers {
		meters := lb.Meters{Usage: func() []lb.StreamUsage { return a.usageAt(i) }}
		if roundTrip != nil {
			meters.RoundTrip = func(_ context.Context, endpoint string) (time.Duration, error) { return roundTrip(i, endpoint), nil }
		}
		running.Go(func() { p.balancer.Measure(ctx, meters) })
	}
	running.Go(func() {
		for pause(ctx, keyFrameInterval) {
			a.feed(ctx)
		}
	})
	return a
}

func (a *audience) usageAt(peer int) (list []lb.StreamUsage) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.shows {
		switch peer {
		case s.at:
			list = append(list, lb.StreamUsage{Stream: s.lease.Placement.Stream, Published: true, Received: showBitrate})
		case (s.at + 1) % len(a.peers):
			list = append(list, lb.StreamUsage{Stream: s.lease.Placement.Stream, Players: s.viewers, Sent: int64(s.viewers) * showBitrate, Fixed: s.fixed})
		}
	}
	return list
}

// feed lets each publisher send a key frame, and place its stream again if its origin is down.
func (a *audience) feed(ctx context.Context) {
	var publishers sync.WaitGroup
	defer publishers.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.shows {
		b := a.peers[s.at].balancer
		p, o, _ := b.Lookup(s.lease.Placement.Stream)
		switch {
		case o.State == lb.Down:
			lease := s.lease
			publishers.Go(func() {
				b.Release(lease)
				next, _ := b.Acquire(ctx, lb.Want{Stream: p.Stream, Publish: true, Movable: true}) // a failure shows as a cut
				a.mu.Lock()
				defer a.mu.Unlock()
				s.lease = next
			})
		case p.Generation != s.lease.Placement.Generation:
			a.cut = append(a.cut, p.Stream.Name)
		case p.Origin != s.origins[len(s.origins)-1]:
			s.origins = append(s.origins, p.Origin)
			if s.fixed {
				a.cut = append(a.cut, p.Stream.Name)
			}
		}
		lbtest.Feed(b, s.lease)
	}
}

// addOrigins registers further origins, each at an address of its own.
func (a *audience) addOrigins(count int) {
	a.t.Helper()
	leader := a.leader().balancer
	first := len(leader.Origins())
	for i := range count {
		id := originNumber(first + i)
		err := leader.Register(a.t.Context(), lb.Registration{Origin: lb.Origin{
			ID: id, Incarnation: lb.Incarnation{Server: string(id), PID: "1"}, Weight: lb.DefaultWeight,
			Endpoints: lb.Endpoints{RTMP: []string{string(id) + ":1935"}},
		}})
		if err != nil {
			a.t.Fatal(err)
		}
	}
}

func originNumber(n int) lb.OriginID { return lb.OriginID(fmt.Sprintf("origin-%03d", n)) }

// start publishes streams together, without viewers.
func (a *audience) start(count int, peerOf func(i int) int) []*show {
	return a.startAvoiding(count, peerOf, func(int) []lb.OriginID { return nil })
}

// startAvoiding is start with the origins that each stream must not start on.
func (a *audience) startAvoiding(count int, peerOf func(i int) int, avoid func(i int) []lb.OriginID) []*show {
	started := make([]*show, count)
	var publishers sync.WaitGroup
	for i := range started {
		stream := fleetStream(fmt.Sprint("show-", len(a.shows)+i))
		publishers.Go(func() {
			s := &show{at: peerOf(i)}
			var err error
			s.lease, err = a.peers[s.at].balancer.Acquire(a.t.Context(), lb.Want{Stream: stream, Publish: true, Movable: true, Avoid: avoid(i)})
			if err != nil {
				a.t.Errorf("publish %s: %v", stream, err)
			}
			s.origins = []lb.OriginID{s.lease.Origin.ID}
			started[i] = s
		})
	}
	publishers.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.shows = append(a.shows, started...)
	return started
}

func (a *audience) anyPeer(i int) int { return i % len(a.peers) }

// change edits every show, and waits until the leader knows.
func (a *audience) change(edit func(i int, s *show)) {
	a.mu.Lock()
	for i, s := range a.shows {
		edit(i, s)
	}
	a.mu.Unlock()
	time.Sleep(5 * time.Second)
}

// paretoViewers gives half of the streams fewer than six viewers, and one in a hundred more than 300.
func paretoViewers(r *rand.Rand, most float64) int { return int(min(3/(1-r.Float64()), most)) }

func (a *audience) setPolicy(p fsm.Policy) {
	for _, peer := range a.peers {
		peer.balancer.SetPolicy(p)
	}
}

// loads returns the connections on each origin that is up, and its largest stream. The test counts
// them itself, from the placements.
func (a *audience) loads() (sums, largest map[lb.OriginID]float64) {
	b := a.leader().balancer
	sums = make(map[lb.OriginID]float64)
	largest = make(map[lb.OriginID]float64)
	for _, o := range b.Origins() {
		if o.State == lb.Up {
			sums[o.ID] = 0
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.shows {
		p, _, _ := b.Lookup(s.lease.Placement.Stream)
		sums[p.Origin] += float64(1 + s.viewers)
		largest[p.Origin] = max(largest[p.Origin], float64(1+s.viewers))
	}
	return sums, largest
}

// spread returns the emptiest and the busiest origin as shares of the mean. It leaves out an origin that is
// little more than one stream, if that stream exceeds the mean by 15 % alone.
func (a *audience) spread() (lowest, highest float64) {
	sums, largest := a.loads()
	var mean float64
	for _, sum := range sums {
		mean += sum / float64(len(sums))
	}
	lowest = math.Inf(1)
	for id, sum := range sums {
		lowest = min(lowest, sum/mean)
		if isGiant := largest[id] > 1.15*mean && sum < 1.1*largest[id]; !isGiant {
			highest = max(highest, sum/mean)
		}
	}
	return lowest, highest
}

// moves counts the moves so far, and fails the test for a cut or a stream that has returned to an origin.
func (a *audience) moves() (count int) {
	a.t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.cut) > 0 {
		a.t.Fatalf("the clients of %v were cut", a.cut)
	}
	for _, s := range a.shows {
		count += len(s.origins) - 1
		if len(slices.Compact(slices.Sorted(slices.Values(s.origins)))) < len(s.origins) {
			a.t.Errorf("%s has moved back and forth: %v", s.lease.Placement.Stream, s.origins)
		}
	}
	return count
}
