package edge

import (
	"context"
	"slices"
	"sync"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/splice"
	"srsx/proxy/panics"
)

// link is one connection of a pull.
type link struct {
	ctx    context.Context //nolint:containedctx // bounds the feed
	cancel context.CancelCauseFunc
	feed   Feed // nil until it is open

	// In a planned move.
	target lb.Origin
	lead   []Message // read ahead: headers, then the frame at which it takes over
}

func newLink(ctx context.Context) *link {
	l := &link{}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	return l
}

func (l *link) next() (Message, error) {
	if len(l.lead) == 0 {
		return l.feed.Next()
	}
	m := l.lead[0]
	l.lead = slices.Delete(l.lead, 0, 1)
	return m, nil
}

func (l *link) close() {
	l.cancel(nil)
	if l.feed != nil {
		_ = l.feed.Close() // only read from
	}
}

// watch follows the session's targets while a link is read. It ends that link when its origin is
// gone, or when the next link can take over without a loss. stop returns the next link if it is ready.
func (f *hubStream) watch(ctx context.Context, session proxy.Session, current *link) (stop func() *link) {
	changed := make(chan struct{}, 1)
	session.Watch(func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	})
	var m move
	var watching sync.WaitGroup
	watching.Go(func() {
		defer panics.Recover(current.cancel)
		for {
			select {
			case <-current.ctx.Done():
				return
			case <-changed:
				f.retarget(ctx, session, current, &m)
			}
		}
	})
	return func() *link {
		current.cancel(nil)
		watching.Wait()
		return f.endMove(&m)
	}
}

// move is the preparation of the next link.
type move struct {
	link      *link // nil: there is none
	preparing sync.WaitGroup
}

func (f *hubStream) retarget(ctx context.Context, session proxy.Session, current *link, m *move) {
	role, target := RoleOf(session)
	if role == proxy.Gone {
		current.cancel(proxy.ErrOriginLost)
		return
	}
	if m.link != nil && target != nil && m.link.target.ID == target.ID && m.link.ctx.Err() == nil {
		return
	}
	if obsolete := f.endMove(m); obsolete != nil {
		obsolete.close()
	}
	if target == nil {
		return
	}
	next := newLink(ctx)
	next.target, m.link = *target, next
	m.preparing.Go(func() {
		defer panics.Recover(current.cancel)
		if err := f.prepare(session, current, next); err != nil && next.ctx.Err() == nil {
			next.cancel(err)
			session.Joined(next.target, err)
		}
	})
}

// endMove returns the next link if it is ready, and closes it otherwise.
func (f *hubStream) endMove(m *move) (ready *link) {
	if m.link == nil {
		return nil
	}
	f.mu.Lock()
	ready = f.next
	f.next = nil
	if ready == nil {
		m.link.cancel(nil)
	}
	f.mu.Unlock()
	m.preparing.Wait()
	if ready == nil {
		m.link.close()
	}
	m.link = nil
	return ready
}

// prepare opens the next link and reads its lead.
func (f *hubStream) prepare(session proxy.Session, current, next *link) error {
	if err := f.open(At(session, next.target), next); err != nil {
		return err
	}
	for size := 0; ; {
		m, err := next.feed.Next()
		if err != nil || (m.Type != 0 && f.offer(current, next, m)) {
			return err
		}
		if role, _ := splice.Classify(m); role == splice.Header && size < splice.MaxLead {
			next.lead = append(next.lead, m)
			size = size + len(m.Data)
		}
	}
}

// offer makes the next link ready if it can take over at m.
func (f *hubStream) offer(current, next *link, m Message) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if next.ctx.Err() != nil || !f.timeline.Expect(m) {
		return false
	}
	next.lead, f.next = append(next.lead, m), next
	f.endIfReached(current)
	return true
}

// endIfReached ends a link that has brought the first frame of the next one. The caller holds f.mu.
func (f *hubStream) endIfReached(current *link) {
	if f.next != nil && f.timeline.Reached() {
		current.cancel(proxy.ErrMoved)
	}
}
