package handover

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"srsx/proxy/routing"
)

// Predecessor is the process whose place this one takes. Ready, Mirror, TakeOver, Reading
// and Run are called in this order.
type Predecessor struct {
	link
	mirrors map[uint64]*routing.Mirror // by the predecessor's id of the session
}

// NewPredecessor returns the predecessor at the other end of a connection.
func NewPredecessor(conn net.Conn) *Predecessor {
	return &Predecessor{link: newLink(conn), mirrors: make(map[uint64]*routing.Mirror)}
}

// Ready tells that this process can begin, and returns what it gets.
func (p *Predecessor) Ready(ctx context.Context) (Estate, error) {
	if err := p.send(message{Ready: true}); err != nil {
		return Estate{}, err
	}
	m, err := p.turn(ctx, func(m message) bool { return m.Estate != nil })
	if err != nil {
		return Estate{}, err
	}
	return *m.Estate, nil
}

// TakeOver returns when this process may serve.
func (p *Predecessor) TakeOver(ctx context.Context) error {
	if err := p.send(message{Serving: true}); err != nil {
		return err
	}
	_, err := p.turn(ctx, func(m message) bool { return m.Yours })
	return err
}

// Reading tells that this process reads the UDP ports.
func (p *Predecessor) Reading() error { return p.send(message{Reading: true}) }

// Mirror has sessions of the predecessor held, shown and ended here.
func (p *Predecessor) Mirror(router *routing.Router, sessions []routing.Running) {
	for _, running := range sessions {
		mirror, err := router.Mirror(running)
		if err != nil { // this process is ending, too
			_ = p.send(message{End: &end{running.ID, err.Error()}})
			continue
		}
		p.mirrors[running.ID] = mirror
		context.AfterFunc(mirror.Context(), func() {
			if cause := context.Cause(mirror.Context()); !errors.Is(cause, context.Canceled) {
				_ = p.send(message{End: &end{running.ID, cause.Error()}})
			}
		})
	}
}

// Run follows the predecessor until it ends, or ctx does.
func (p *Predecessor) Run(ctx context.Context, router *routing.Router) {
	ctx, cancel := context.WithCancel(ctx)
	var answering sync.WaitGroup
	defer answering.Wait()
	defer cancel()
	defer func() {
		for _, mirror := range p.mirrors {
			mirror.Close()
		}
	}()
	for {
		m, err := p.receive(ctx)
		switch {
		case err != nil:
			return
		case m.News != nil:
			p.learn(router, m.News) //nolint:contextcheck // a session ends when it does in the other process
		case m.Want != nil:
			answering.Go(func() { p.answer(ctx, router, m.Want) })
		default:
		}
	}
}

func (p *Predecessor) learn(router *routing.Router, n *news) {
	p.Mirror(router, n.Begun)
	for id, bytes := range n.Carried {
		if mirror := p.mirrors[id]; mirror != nil {
			mirror.Count(bytes[0], bytes[1])
		}
	}
	for _, id := range n.Ended {
		if mirror := p.mirrors[id]; mirror != nil {
			mirror.Close()
			delete(p.mirrors, id)
		}
	}
}

// answer finds the origin of a client who is at the predecessor, and holds the stream until
// its session is known.
func (p *Predecessor) answer(ctx context.Context, router *routing.Router, w *want) {
	wait, cancel := context.WithTimeout(ctx, w.Wait)
	defer cancel()
	lease, err := router.Balancer().Acquire(wait, w.Want)
	if err != nil {
		_ = p.send(message{Answer: &answer{ID: w.ID, Refused: err.Error()}})
		return
	}
	defer router.Balancer().Release(lease)
	told := lease
	told.Created = false // it cannot be undone from there
	if p.send(message{Answer: &answer{ID: w.ID, Lease: told}}) != nil {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(4 * newsPace):
	}
}
