package simulation

import (
	"context"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"srsx/lb"
)

// origins simulates media servers that send heartbeats, crash and restart. Each has a host, which is its
// address and its name.
type origins struct {
	world *world

	mu   sync.Mutex         // guards what follows
	runs map[string]*origin // by host
}

// origin is one run of a media server.
type origin struct {
	lb.Origin
	life context.Context //nolint:containedctx // ends with the process
	die  context.CancelFunc

	vanished atomic.Bool // its host refuses nothing after its death
	wedged   atomic.Bool // its RTMP port answers no new client
}

var errRefused error = syscall.ECONNREFUSED

// start restarts the origin of a host, under the id that it had.
func (o *origins) start(host string) {
	id := host
	if former := o.of(host); former != nil {
		id = string(former.ID)
	}
	o.startAs(host, id)
}

// recreate restarts it without its files, and so with a new id.
func (o *origins) recreate(host string) { o.startAs(host, host+o.of(host).Incarnation.PID) }

func (o *origins) startAs(host, id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	pid := 1
	if former := o.runs[host]; former != nil {
		pid, _ = strconv.Atoi(former.Incarnation.PID)
		pid++
		former.die()
	}
	run := &origin{
		ID: lb.OriginID(id), Incarnation: lb.Incarnation{Server: id, PID: strconv.Itoa(pid)}, IP: host, DeviceID: host,
		Weight:    lb.DefaultWeight,
		Endpoints: lb.Endpoints{RTMP: []string{host + ":1935"}},
	}
	run.life, run.die = context.WithCancel(context.Background())
	o.runs[host] = run
}

func (o *origins) of(host string) *origin {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.runs[host]
}

// probe imitates health.Checker. Only the probe of one port finds that port silent.
func (o *origins) probe(ctx context.Context, peer string, target lb.Origin) error {
	host, _, _ := net.SplitHostPort(target.Endpoints.RTMP[0])
	if err := o.connect(ctx, peer, host); err != nil {
		return err
	}
	now := o.of(host)
	onlyPort := lb.IsOnlyPort(target)
	switch {
	case onlyPort && now.wedged.Load():
		<-ctx.Done()
		return lb.ErrSilentPort
	case onlyPort, now.Incarnation == target.Incarnation:
		return nil
	case now.ID != target.ID:
		return lb.OtherOriginError{Server: string(now.ID)}
	default:
		return errRefused
	}
}

// connect returns nil if an origin runs at a host, and the peer can reach it.
func (o *origins) connect(ctx context.Context, peer, host string) error {
	r := o.world.random.forEvent("probe", peer, host)
	select {
	case <-time.After(between(r, time.Millisecond, 20*time.Millisecond)):
	case <-ctx.Done():
		return ctx.Err()
	}
	now := o.of(host)
	switch {
	case now.vanished.Load() || !o.world.net.passes(peer, host):
		<-ctx.Done()
		return &net.OpError{Op: "dial", Err: ctx.Err()}
	case now.life.Err() != nil:
		return errRefused
	default:
		return nil
	}
}

// dialFrom returns a peer's dial function.
func (o *origins) dialFrom(peer string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(addr)
		if err := o.connect(ctx, peer, host); err != nil {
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
