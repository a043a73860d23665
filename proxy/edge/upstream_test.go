package edge_test

import (
	"context"
	"errors"
	"sync"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
	"srsx/proxy/meter"
)

// upstream is a fake opener and source.
type upstream struct {
	mu      sync.Mutex
	refusal error                     // guarded by mu
	wait    bool                      // guarded by mu; never answers
	alive   bool                      // guarded by mu; each feed begins with a sign of life
	cached  int                       // guarded by mu; frames with which each feed begins
	feeds   []*feed                   // guarded by mu
	asked   []edge.Request            // guarded by mu
	opened  int                       // guarded by mu; sessions
	ends    map[string]int            // guarded by mu; by reason
	cancels []context.CancelCauseFunc // guarded by mu; of the sessions

	// The router's side of proxy.Follower, guarded by mu.
	origin  lb.OriginID
	targets proxy.Targets // nil: origin is live
	spare   lb.OriginID   // what Recover finds; empty: the close was deliberate
	grace   time.Duration
	changed func()
}

type session struct {
	proxy.Session // nil, so unexpected calls panic

	ctx context.Context //nolint:containedctx // what the interface hands out
	up  *upstream
}

func (s session) Context() context.Context { return s.ctx }
func (session) Permit() *proxy.Permit      { return permits.Unguarded() }
func (session) Meter() *meter.Session      { return &meter.Session{} }

func (s session) Count(int64, int64) {}

func (s session) End(err error) {
	s.up.mu.Lock()
	defer s.up.mu.Unlock()

	if cause := context.Cause(s.ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		err = cause // as the router does
	}

	reason := "done"
	if err != nil {
		reason = err.Error()
	}
	s.up.ends[reason]++
}

func (u *upstream) locked(f func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	f()
}

func (s session) Origin() (o lb.Origin) {
	s.up.locked(func() { o.ID = s.up.origin })
	return o
}

func (s session) Watch(changed func()) { s.up.locked(func() { s.up.changed = changed }) }

func (s session) Targets() (targets proxy.Targets) {
	s.up.locked(func() { targets = s.up.targets })
	if targets == nil {
		return proxy.Targets{{Origin: s.Origin(), Role: proxy.Live}}
	}
	return targets
}

func (session) NoteChangeover(proxy.Changeover) {}

func (s session) Joined(origin lb.Origin, err error) {
	if err == nil {
		s.up.locked(func() {
			s.up.origin = origin.ID
			s.up.targets = nil
		})
	}
}

func (s session) Recover(_ context.Context, _ lb.Origin, cause error) error {
	s.up.locked(func() {
		if s.up.spare != "" {
			s.up.origin = s.up.spare
			s.up.targets = nil
			cause = nil
		}
	})
	return cause
}

func (session) ConfirmShow(context.Context) error { return nil }

func (s session) AwaitPublisher(ended func()) (stop func()) {
	timer := time.AfterFunc(s.up.grace, ended)
	return func() { timer.Stop() }
}

func (u *upstream) retarget(targets proxy.Targets) {
	var changed func()
	u.locked(func() {
		u.targets = targets
		changed = u.changed
	})
	changed()
	synctest.Wait()
}

func (u *upstream) Open(ctx context.Context, _ proxy.Request) (proxy.Session, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	u.cancels = append(u.cancels, cancel)
	u.opened++
	return session{ctx: ctx, up: u}, nil
}

// source is upstream as an edge.Source.
type source struct{ *upstream }

func (u source) Open(ctx context.Context, _ proxy.Session, req edge.Request) (edge.Feed, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.asked = append(u.asked, req)
	if u.wait {
		u.mu.Unlock()
		<-ctx.Done()
		u.mu.Lock()
		return nil, ctx.Err()
	}
	if u.refusal != nil {
		return nil, u.refusal
	}
	f := &feed{ctx: ctx, messages: make(chan edge.Message, 1000), end: make(chan error, 1)}
	if u.alive {
		f.messages <- edge.Message{}
	}
	if u.cached > 0 {
		f.send(0, u.cached, 0)
	}
	u.feeds = append(u.feeds, f)
	return f, nil
}

// feed is what upstream sends on one session.
type feed struct {
	ctx      context.Context //nolint:containedctx // its end is that of the feed
	messages chan edge.Message
	end      chan error
}

func (f *feed) Next() (edge.Message, error) {
	select {
	case m := <-f.messages:
		return m, nil
	default:
	}
	select {
	case m := <-f.messages:
		return m, nil
	case err := <-f.end:
		return edge.Message{}, err
	case <-f.ctx.Done():
		return edge.Message{}, f.ctx.Err()
	}
}

func (f *feed) Close() error { return nil }

// send sends the headers and a range of frames, with clock added to their timestamps.
func (f *feed) send(from, to int, clock uint32) {
	for _, m := range head() {
		f.messages <- m
	}
	for n := from; n < to; n++ {
		m := numbered(n)
		m.Timestamp += clock
		f.messages <- m
	}
}

// flow sends frames in real time.
func (f *feed) flow(from, to int) {
	for n := from; n < to; n++ {
		f.messages <- numbered(n)
		time.Sleep(40 * time.Millisecond)
	}
}

// numbered returns a unique frame.
func numbered(n int) edge.Message {
	m := frame(n, 10)
	m.Data[8], m.Data[9] = byte(n>>8), byte(n)
	return m
}

func numberOf(m edge.Message) int { return int(m.Data[8])<<8 | int(m.Data[9]) }

func (u *upstream) last() *feed {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.feeds[len(u.feeds)-1]
}

func (u *upstream) count() (sessions, asked int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.opened, len(u.asked)
}

// endings returns how many sessions have ended for a reason; empty: for any.
func (u *upstream) endings(reason string) int {
	u.mu.Lock()
	defer u.mu.Unlock()
	if reason != "" {
		return u.ends[reason]
	}
	all := 0
	for _, n := range u.ends {
		all += n
	}
	return all
}

func (u *upstream) refuse(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.refusal = err
}
