package handover

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/routing"
)

// Successor is the process that takes the place of this one. Await, Give, Leave and Run
// are called in this order.
type Successor struct {
	link
	told map[uint64][2]int64 // sessions that it knows, with their bytes

	asking sync.Mutex // guards what follows
	asked  map[uint64]chan answer
	lastID uint64
	over   chan struct{} // closed when it answers no more
}

// NewSuccessor returns the successor at the other end of a connection.
func NewSuccessor(conn net.Conn) *Successor {
	return &Successor{link: newLink(conn), told: make(map[uint64][2]int64), asked: make(map[uint64]chan answer), over: make(chan struct{})}
}

// Await returns when the successor could begin. Until then nothing has changed.
func (s *Successor) Await(ctx context.Context) error {
	_, err := s.turn(ctx, func(m message) bool { return m.Ready })
	return err
}

// Give hands the estate over, and returns when the successor can serve.
func (s *Successor) Give(ctx context.Context, e Estate) error {
	for _, running := range e.Sessions {
		s.told[running.ID] = [2]int64{running.BytesIn, running.BytesOut}
	}
	if err := s.send(message{Estate: &e}); err != nil {
		return fmt.Errorf("handover: %w", err)
	}
	_, err := s.turn(ctx, func(m message) bool { return m.Serving })
	return err
}

// Leave has the successor serve, and returns when it reads the UDP ports.
func (s *Successor) Leave(ctx context.Context) error {
	if err := s.send(message{Yours: true}); err != nil {
		return fmt.Errorf("handover: %w", err)
	}
	_, err := s.turn(ctx, func(m message) bool { return m.Reading })
	return err
}

// newsPace is how often the successor learns of sessions. A stream outlives its last
// session by more.
const newsPace = 250 * time.Millisecond

// Run tells the successor of the sessions here and ends those that it wants ended, until
// ctx ends or the successor does. The sessions go on then.
func (s *Successor) Run(ctx context.Context, router *routing.Router) {
	ctx, cancel := context.WithCancel(ctx)
	var telling sync.WaitGroup
	defer telling.Wait()
	defer cancel()
	telling.Go(func() { s.tell(ctx, router) })
	defer close(s.over)
	for {
		m, err := s.receive(ctx)
		switch {
		case err != nil:
			return
		case m.End != nil:
			router.End(m.End.ID, m.End.reason())
		case m.Answer != nil:
			s.asking.Lock()
			if waiting := s.asked[m.Answer.ID]; waiting != nil {
				waiting <- *m.Answer // it has room
			}
			s.asking.Unlock()
		default:
		}
	}
}

func (s *Successor) tell(ctx context.Context, router *routing.Router) {
	pace := time.NewTicker(newsPace)
	defer pace.Stop()
	for {
		if n := s.news(router.Running()); !n.isEmpty() && s.send(message{News: &n}) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-pace.C:
		}
	}
}

// news compares what runs with what the successor knows.
func (s *Successor) news(sessions []routing.Running) news {
	n := news{Carried: make(map[uint64][2]int64)}
	now := make(map[uint64][2]int64, len(sessions))
	for _, running := range sessions {
		bytes := [2]int64{running.BytesIn, running.BytesOut}
		now[running.ID] = bytes
		before, known := s.told[running.ID]
		switch {
		case !known:
			n.Begun = append(n.Begun, running)
		case before != bytes:
			n.Carried[running.ID] = [2]int64{bytes[0] - before[0], bytes[1] - before[1]}
		default:
		}
	}
	for id := range s.told {
		if _, runs := now[id]; !runs {
			n.Ended = append(n.Ended, id)
		}
	}
	s.told = now
	return n
}

// Balancer returns what the router has to follow from now on: the successor decides for
// clients who had connected before. Former answers reads, as it last was.
func (s *Successor) Balancer(former lb.Balancer) lb.Balancer { return deciding{former, s} }

type deciding struct {
	lb.Balancer // closed, or about to be

	successor *Successor
}

// Acquire implements lb.Balancer. Every refusal is lb.ErrUndecided: the client may come
// again, and finds the successor.
func (d deciding) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	s := d.successor
	waiting := make(chan answer, 1)
	s.asking.Lock()
	s.lastID++
	id := s.lastID
	s.asked[id] = waiting
	s.asking.Unlock()
	defer func() {
		s.asking.Lock()
		delete(s.asked, id)
		s.asking.Unlock()
	}()
	wait := time.Minute
	if deadline, ok := ctx.Deadline(); ok {
		wait = time.Until(deadline)
	}
	if err := s.send(message{Want: &want{ID: id, Want: w, Wait: wait}}); err != nil {
		return lb.Lease{}, fmt.Errorf("%w: %w", lb.ErrUndecided, err)
	}
	select {
	case a := <-waiting:
		if a.Refused != "" {
			return lb.Lease{}, fmt.Errorf("%w: %s", lb.ErrUndecided, a.Refused)
		}
		return a.Lease, nil
	case <-s.over:
		return lb.Lease{}, fmt.Errorf("%w: the process that decided has ended", lb.ErrUndecided)
	case <-ctx.Done():
		return lb.Lease{}, fmt.Errorf("%w: %w", lb.ErrUndecided, ctx.Err())
	}
}

// Release has nothing to do: the successor holds what the sessions here are on, for as long
// as it hears of them.
func (deciding) Release(lb.Lease) {}

// Inherit has nothing to do either.
func (deciding) Inherit(lb.Lease) {}

// Events has none: the successor says which sessions are to end.
func (deciding) Events() (events <-chan lb.Event, cancel func()) { return nil, func() {} }

// Decisive implements lb.Balancer.
func (deciding) Decisive() error { return nil }
