package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// client publishes or plays streams at any peer, one after the other.
type client struct {
	world     *world
	name      string
	publishes bool
}

func streamNamed(n int) lb.Stream {
	return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: fmt.Sprintf("s%d", n)}
}

const streams = 6

// run opens sessions until ctx ends.
func (c *client) run(ctx context.Context) {
	r := c.world.random.forActor(c.name)
	for pause(ctx, between(r, 0, 4*time.Second)) {
		at := c.world.anyPeer(r)
		stream := streamNamed(r.IntN(streams))
		length := between(r, 0, 6*time.Second)
		if chance(r, 20) {
			length *= 10
		}
		if at != nil {
			c.open(ctx, r, at, stream, length)
		}
	}
}

// open runs one session until its time is up or its peer or origin dies.
func (c *client) open(ctx context.Context, r *rand.Rand, at *run, stream lb.Stream, length time.Duration) {
	asking, hangUp := context.WithCancel(ctx)
	defer hangUp()
	defer context.AfterFunc(at.host.life, hangUp)() //nolint:contextcheck // either context ends it
	session, err := at.router.Open(asking, proxy.Request{
		Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Publish: c.publishes, Client: netip.MustParseAddrPort("10.0.0.1:1"),
	})
	if err != nil {
		return
	}
	_, err = session.Dial(asking)
	if err == nil {
		session.Count(1, 1)
		origin := c.world.origins.of(session.Origin().IP)
		select {
		case <-time.After(length):
		case <-session.Context().Done():
		case <-origin.life.Done():
		}
	}
	time.Sleep(between(r, 1, time.Millisecond)) // jitter orders sessions that end for the same reason
	if at.host.alive() {                        // a killed process cleans up nothing
		session.End(err)
	}
}

// operate issues random operator commands until ctx ends.
func (w *world) operate(ctx context.Context) {
	r := w.random.forActor("operator")
	for pause(ctx, between(r, time.Second, 15*time.Second)) {
		at := w.anyPeer(r)
		stream := streamNamed(r.IntN(streams + feeders))
		id := w.origins.of(w.originIDs[r.IntN(len(w.originIDs))]).ID
		verb := r.IntN(14)
		if at == nil {
			continue
		}
		waiting, cancel := context.WithTimeout(ctx, callTimeout)
		var err error
		switch verb {
		case 0, 1:
			err = at.balancer.Move(waiting, stream, id)
		case 2, 3:
			err = at.balancer.Forget(waiting, stream)
		case 4:
			err = at.balancer.Drain(waiting, id, time.Now().Add(3*time.Second))
		case 8, 9:
			err = at.balancer.Evacuate(waiting, id, time.Time{})
		case 5, 6, 10:
			err = at.balancer.Ready(waiting, id)
		case 7:
			err = at.balancer.Remove(waiting, id)
		case 11, 12:
			var plan lb.RebalancePlan
			plan, err = at.balancer.StartRebalance(waiting, 0)
			w.logf("operator: rebalance with %d moves", len(plan.Moves))
		case 13:
			_, err = at.balancer.CancelRebalance(waiting)
		}
		cancel()
		w.logf("operator: verb %d on %s, %s at %s: %v", verb, stream.Name, id, at.peer.id, err)
	}
}
