package simulation

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
)

// origins simulates media servers that send heartbeats, crash and restart.
type origins struct {
	world *world

	mu   sync.Mutex // guards what follows
	runs map[string]*origin
}

// origin is one run of a media server.
type origin struct {
	lb.Origin
	life context.Context //nolint:containedctx // ends with the process
	die  context.CancelFunc
}

var errRefused = errors.New("connection refused")

func (o *origins) start(id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	pid := 1
	if former := o.runs[id]; former != nil {
		pid, _ = strconv.Atoi(former.Incarnation.PID)
		pid++
		former.die()
	}
	run := &origin{Origin: lb.Origin{
		ID: lb.OriginID(id), Incarnation: lb.Incarnation{Server: id, PID: strconv.Itoa(pid)}, IP: id, Weight: lb.DefaultWeight,
		Endpoints: lb.Endpoints{RTMP: []string{id + ":1935"}},
	}}
	run.life, run.die = context.WithCancel(context.Background())
	o.runs[id] = run
}

func (o *origins) of(id string) *origin {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.runs[id]
}

// probe returns nil if the incarnation is running and the peer can reach it.
func (o *origins) probe(ctx context.Context, peer string, run lb.Incarnation) error {
	r := o.world.random.forEvent("probe", peer, run.Server)
	select {
	case <-time.After(between(r, time.Millisecond, 20*time.Millisecond)):
	case <-ctx.Done():
		return ctx.Err()
	}
	now := o.of(run.Server)
	if now.Incarnation != run || now.life.Err() != nil || !o.world.net.passes(peer, run.Server) {
		return errRefused
	}
	return nil
}

// dialFrom returns a peer's dial function.
func (o *origins) dialFrom(peer string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		id, _, _ := net.SplitHostPort(addr)
		if err := o.probe(ctx, peer, o.of(id).Incarnation); err != nil {
			return nil, err
		}
		return idleConn{}, nil
	}
}

// idleConn carries no data.
type idleConn struct{ net.Conn }

func (idleConn) Close() error { return nil }

// beat sends the heartbeats of an origin until ctx ends, each to any peer.
func (o *origins) beat(ctx context.Context, id string) {
	r := o.world.random.forActor("beats of " + id)
	for pause(ctx, between(r, 500*time.Millisecond, 2500*time.Millisecond)) {
		run := o.of(id)
		at := o.world.anyPeer(r)
		if at == nil || run.life.Err() != nil {
			continue
		}
		waiting, cancel := context.WithTimeout(ctx, callTimeout)
		_ = at.balancer.Register(waiting, lb.Registration{Origin: run.Origin}) // the next heartbeat retries
		cancel()
	}
}

// pause sleeps and returns false if ctx ends first.
func pause(ctx context.Context, length time.Duration) bool {
	select {
	case <-time.After(length):
		return true
	case <-ctx.Done():
		return false
	}
}
