package handover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/session/quality"
	"srsx/proxy/session/routing"
)

// Predecessor is the new process's handle on the old one.
type Predecessor struct {
	controlConn

	// OnReadings gets what [Successor.SendReadings] sends. Set it before Run. Optional.
	OnReadings func(quality.Readings)

	udp     map[string]*sharedSocket
	mirrors map[uint64]*routing.Mirror // by session id
	changes *outbox[change]
	calls   calls[[]byte]

	began, ended chan struct{} // closed after the handshake, and when the predecessor is gone
}

// AwaitPredecessor reports that this process is ready, and waits for the predecessor's state. From
// then on a failure ends both processes, so do everything else that can fail first. It returns nil
// if this process was not started by a hot restart.
func (p *Ports) AwaitPredecessor(ctx context.Context) (*Predecessor, State, error) {
	if p.inherited[controlConnName] == nil {
		return nil, State{}, nil
	}
	conn, err := net.FileConn(p.inherited[controlConnName])
	for _, f := range p.inherited { // duplicated by now, or no longer configured
		_ = f.Close()
	}
	if err != nil {
		return nil, State{}, fmt.Errorf("%s: %w", EnvInherited, err)
	}
	old := &Predecessor{
		controlConn: newControlConn(conn),
		udp:         p.udp,
		mirrors:     make(map[uint64]*routing.Mirror),
		changes:     newOutbox[change](),
		began:       make(chan struct{}),
		ended:       make(chan struct{}),
	}
	m, err := old.exchange(ctx, message{Ready: true}, func(m message) bool { return m.State != nil })
	if err != nil {
		return nil, State{}, errors.Join(err, conn.Close())
	}
	return old, *m.State, nil
}

// Mirror registers sessions of the predecessor with the router of this process.
func (p *Predecessor) Mirror(router *routing.Router, sessions []routing.Running) {
	for _, running := range sessions {
		id := running.ID
		stream := running.Stream
		mirror, err := router.Mirror(running, func(event lb.Event) { p.changes.add(change{ID: id, Stream: stream, Event: event}) })
		if err != nil { // this process is shutting down
			_ = p.send(message{End: &endRequest{running.ID, err.Error()}})
			continue
		}
		p.mirrors[running.ID] = mirror
		context.AfterFunc(mirror.Context(), func() {
			if cause := context.Cause(mirror.Context()); !errors.Is(cause, context.Canceled) {
				_ = p.send(message{End: &endRequest{running.ID, cause.Error()}})
			}
		})
	}
}

// TakeOver returns when this process may start serving.
func (p *Predecessor) TakeOver(ctx context.Context) error {
	_, err := p.exchange(ctx, message{Serving: true}, func(m message) bool { return m.Forwarding })
	return err
}

// Run completes the handshake once the UDP sockets are started. It then keeps the mirrors up to
// date until the predecessor exits or ctx ends.
func (p *Predecessor) Run(ctx context.Context, router *routing.Router) {
	defer p.conn.Close()
	defer close(p.ended)
	for _, s := range p.udp {
		select {
		case <-s.Started():
		case <-ctx.Done():
		}
	}
	_ = p.send(message{Reading: true}) // if the predecessor is gone, receive fails too
	close(p.began)

	ctx, cancel := context.WithCancel(ctx)
	var requests sync.WaitGroup
	defer requests.Wait()
	defer cancel()
	defer func() { //nolint:contextcheck // the mirrors also close after ctx has ended
		for _, mirror := range p.mirrors {
			mirror.Close()
		}
	}()
	requests.Go(func() { p.changes.run(ctx, func(batch []change) { p.sendChanges(router.Balancer(), batch) }) })
	for {
		m, err := p.receive(ctx)
		switch {
		case err != nil:
			return
		case m.Update != nil:
			p.apply(router, m.Update) //nolint:contextcheck // a mirror lives as long as its session
		case m.Response != nil:
			p.calls.deliver(m.Response.ID, m.Response.Body)
		case m.Readings != nil && p.OnReadings != nil:
			p.OnReadings(*m.Readings)
		case m.Acquire != nil:
			requests.Go(func() { p.acquire(ctx, router, m.Acquire) })
		}
		for i := range m.Reports {
			m.Reports[i].apply(router)
		}
	}
}

func (p *Predecessor) apply(router *routing.Router, u *update) {
	p.Mirror(router, u.Started)
	for id, bytes := range u.Bytes {
		if mirror := p.mirrors[id]; mirror != nil {
			mirror.Count(bytes[0], bytes[1])
		}
	}
	for _, running := range u.Moved {
		if mirror := p.mirrors[running.ID]; mirror != nil {
			mirror.Update(running)
		}
	}
	for _, running := range slices.Concat(u.Started, u.Moved) {
		if mirror := p.mirrors[running.ID]; mirror != nil {
			mirror.Reconcile() // events may have passed before this update
		}
	}
	for _, id := range u.Ended {
		if mirror := p.mirrors[id]; mirror != nil {
			mirror.Close()
			delete(p.mirrors, id)
		}
	}
}

// acquire finds the origin for a client of the predecessor. It holds the placement long enough for
// an update to bring the session.
func (p *Predecessor) acquire(ctx context.Context, router *routing.Router, w *acquireRequest) {
	wait, cancel := context.WithTimeout(ctx, w.Wait)
	defer cancel()
	lease, err := router.Balancer().Acquire(wait, w.Want)
	if err != nil {
		_ = p.send(message{Reply: &acquireReply{ID: w.ID, Refused: err.Error()}})
		return
	}
	defer router.Balancer().Release(lease)
	remote := lease
	remote.Created = false // the predecessor cannot undo the placement
	if p.send(message{Reply: &acquireReply{ID: w.ID, Lease: remote}}) != nil {
		return
	}
	jobs.Sleep(ctx, 4*updateInterval)
}
