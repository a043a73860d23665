package follow_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
)

// stage is a player's session and protocol in one. It notes what the follower does.
type stage struct {
	proxy.Session // nil, so unexpected calls panic

	ctx     context.Context //nolint:containedctx // what the interface hands out
	opening chan struct{}   // Open waits for it
	showErr error           // of ConfirmShow

	mu      sync.Mutex // guards what follows
	origin  lb.OriginID
	next    lb.OriginID // of a planned move
	recover func(cause error) error
	changed func()
	notes   []string
}

func newStage(t *testing.T) *stage {
	t.Helper()
	return &stage{ctx: t.Context(), origin: "a", opening: make(chan struct{})}
}

func (s *stage) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *stage) note(text string) { s.locked(func() { s.notes = append(s.notes, text) }) }

func (s *stage) want(t *testing.T, notes string) {
	t.Helper()
	synctest.Wait()
	s.locked(func() {
		if got := strings.Join(s.notes, ", "); got != notes {
			t.Errorf("got %q; want %q", got, notes)
		}
		s.notes = nil
	})
}

func (s *stage) move(to lb.OriginID) {
	s.locked(func() { s.next = to })
	s.changed()
}

func (s *stage) Context() context.Context { return s.ctx }

func (s *stage) Watch(changed func()) { s.changed = changed }

func (s *stage) Origin() (o lb.Origin) {
	s.locked(func() { o.ID = s.origin })
	return o
}

func (s *stage) Targets() (targets proxy.Targets) {
	targets = proxy.Targets{{Origin: s.Origin(), Role: proxy.Live}}
	s.locked(func() {
		if s.next != "" {
			targets[0].Role = proxy.Leaving
			targets = append(targets, proxy.Target{Origin: lb.Origin{ID: s.next}, Role: proxy.Joining})
		}
	})
	return targets
}

func (s *stage) Joined(origin lb.Origin, _ error) {
	s.locked(func() {
		s.origin = origin.ID
		s.next = ""
	})
}

func (s *stage) Recover(_ context.Context, _ lb.Origin, cause error) error { return s.recover(cause) }

func (s *stage) ConfirmShow(context.Context) error { return s.showErr }

func (s *stage) Open(_ context.Context, origin lb.Origin, u follow.Upstream) (follow.Conn, error) {
	<-s.opening
	return conn{s, string(origin.ID), u}, nil
}

func (s *stage) End(err error) { s.note("end: " + err.Error()) }

type conn struct {
	stage    *stage
	name     string
	upstream follow.Upstream
}

func (c conn) Prepare() {
	c.stage.note("prepare " + c.name)
	c.upstream.Ready(time.Second)
}

func (c conn) Switch() { c.stage.note("switch " + c.name) }

func (c conn) Close() { c.stage.note("close " + c.name) }

func (s *stage) start() *follow.Follower {
	return follow.Start(s, failover.Config{}, s, conn{stage: s, name: "a"})
}

func TestTimerSwitchesWithoutAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		close(s.opening)
		f := s.start()
		s.move("b")
		s.want(t, "prepare b")
		began := time.Now()
		if err := f.Settle(); err != nil || time.Since(began) != time.Second {
			t.Errorf("Settle = %v after %v; want nil after the second that Ready asked for", err, time.Since(began))
		}
		s.want(t, "switch b, close a")
		f.Stop()
		s.want(t, "close b")
	})
}

func TestConnectionThatOpensTooLateIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		f := s.start()
		s.move("b")
		s.want(t, "")
		f.Stop()
		s.want(t, "close a")
		close(s.opening)
		s.want(t, "close b")
		if f.Settle() == nil {
			t.Error("Settle = nil after Stop")
		}
	})
}

func TestNothingOpensForAShowThatIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.showErr = proxy.ErrNextShow
		close(s.opening)

		f := s.start()
		defer f.Stop()

		s.move("b")
		s.want(t, "")
	})
}

// listError cannot be compared with ==, like an origin's status.
type listError []string

func (e listError) Error() string { return e[0] }

func TestOnlyTheCauseItselfMeansADismissal(t *testing.T) {
	for want, answer := range map[string]func(error) error{
		"end: kicked":            func(cause error) error { return cause },
		"end: kicked: no origin": func(error) error { return errors.New("no origin") },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStage(t)
			s.recover = answer
			s.start().First().Ended(listError{"kicked"})
			s.want(t, "close a, "+want)
		})
	}
}
