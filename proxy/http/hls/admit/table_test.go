package admit

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/meter"
	"srsx/proxy/transport/http1"
)

// fakeSession is a session that only remembers how it ended.
type fakeSession struct {
	proxy.Follower

	ctx    context.Context //nolint:containedctx // what the interface hands out
	ended  chan struct{}
	reason error
}

func (f *fakeSession) Context() context.Context { return f.ctx }
func (*fakeSession) Origin() lb.Origin          { return lb.Origin{ID: "o"} }

func (*fakeSession) Dial(context.Context) (net.Conn, error) { return nil, proxy.ErrUnreachable }

func (*fakeSession) Unreachable(context.Context, lb.Origin, error) error { return proxy.ErrUnreachable }

func (*fakeSession) Permit() *proxy.Permit                  { return permits.Unguarded() }
func (*fakeSession) Meter() *meter.Session                  { return &meter.Session{} }
func (*fakeSession) NoteFailure(error)                      {}
func (*fakeSession) AddLogin(context.Context, string) error { return nil }

func (*fakeSession) Count(int64, int64) {}
func (f *fakeSession) End(reason error) {
	f.reason = reason
	close(f.ended) // a second End would panic
}

// fakeOpener counts the sessions that are opened.
type fakeOpener struct {
	mu   sync.Mutex
	made []*fakeSession // guarded by mu
	err  error
	slow time.Duration
}

func (o *fakeOpener) open(ctx context.Context, _ *proxy.Slot) (proxy.Session, error) {
	time.Sleep(o.slow)
	if o.err != nil {
		return nil, o.err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.made = append(o.made, &fakeSession{ctx: ctx, ended: make(chan struct{})})
	return o.made[len(o.made)-1], nil
}

func (f *fakeSession) over() bool {
	select {
	case <-f.ended:
		return true
	default:
		return false
	}
}

var anyKey = SessionKey{Stream: lb.Stream{VHost: "v", App: "a", Name: "n"}, Client: netip.MustParseAddr("192.0.2.1")}

func alwaysUsable(*Session) bool { return true }

// newSweptTable returns a table that is swept on the fake clock.
func newSweptTable(t *testing.T) (*Table, *fakeOpener) {
	t.Helper()
	v := newTable(30 * time.Second)
	t.Cleanup(v.Close)
	t.Cleanup(http1.StartSweep(t.Context(), "sweep", v.Sweep))
	return v, &fakeOpener{}
}

// visit makes one request of some duration.
func visit(t *testing.T, v *Table, o *fakeOpener, takes time.Duration) {
	t.Helper()
	w, err := v.enter(t.Context(), anyKey, Visitor{}, alwaysUsable, o.open)
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(takes)
	v.Leave(w)
}

const second = time.Second

func TestSessionLastsForItsHoldTimeAfterTheLastRequest(t *testing.T) {
	for target, hold := range map[time.Duration]time.Duration{
		0: 30 * second, 4 * second: 30 * second, 20 * second: 60 * second, 100_000 * second: time.Hour,
	} {
		synctest.Test(t, func(t *testing.T) {
			v, o := newSweptTable(t)
			w, err := v.enter(t.Context(), anyKey, Visitor{}, alwaysUsable, o.open)
			if err != nil {
				t.Fatal(err)
			}
			v.SetTarget(w, target)
			v.Leave(w)
			for range 3 { // each request prolongs it
				time.Sleep(hold - second)
				visit(t, v, o, 0)
			}
			time.Sleep(hold - second)
			if len(o.made) != 1 || o.made[0].over() {
				t.Fatalf("target %s: %d sessions, the first over: %v; want the one after %s", target, len(o.made), o.made[0].over(), hold-second)
			}
			time.Sleep(2 * second)
			if !o.made[0].over() || o.made[0].ctx.Err() == nil {
				t.Errorf("target %s: the session is still open after %s", target, hold+second)
			}
			if len(v.open) != 0 {
				t.Errorf("target %s: %d sessions remain", target, len(v.open))
			}
		})
	}
}

func TestRequestUnderWayHoldsTheSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, o := newSweptTable(t)
		visit(t, v, o, 10*time.Minute) // a long segment on a slow line
		if o.made[0].over() {
			t.Error("the session ended under its request")
		}
		time.Sleep(29 * second)
		visit(t, v, o, 0)
		if len(o.made) != 1 {
			t.Errorf("%d sessions; want the one", len(o.made))
		}
	})
}

func TestConcurrentRequestsShareASession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, o := newSweptTable(t)
		o.slow = second
		var requests sync.WaitGroup
		for range 100 {
			requests.Go(func() { visit(t, v, o, 0) })
		}
		requests.Wait()
		if len(o.made) != 1 {
			t.Errorf("%d sessions are opened; want 1", len(o.made))
		}
	})
}

func TestRefusedOpeningIsSharedAndForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, o := newSweptTable(t)
		o.slow = second
		o.err = lb.ErrNoOrigin
		var requests sync.WaitGroup
		for range 10 {
			requests.Go(func() {
				if _, err := v.enter(t.Context(), anyKey, Visitor{}, alwaysUsable, o.open); !errors.Is(err, lb.ErrNoOrigin) {
					t.Errorf("enter = %v; want ErrNoOrigin", err)
				}
			})
		}
		requests.Wait()
		if len(v.open) != 0 {
			t.Errorf("%d sessions remain", len(v.open))
		}
		o.err = nil
		visit(t, v, o, 0)
	})
}

// Other requests may be waiting for the session when the first player leaves.
func TestOpeningOutlivesItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, o := newSweptTable(t)
		o.slow = second
		ctx, leave := context.WithCancel(t.Context())
		var first sync.WaitGroup
		first.Go(func() {
			if w, err := v.enter(ctx, anyKey, Visitor{}, alwaysUsable, o.open); err == nil {
				v.Leave(w)
			}
		})
		synctest.Wait()
		leave()
		visit(t, v, o, 0)
		first.Wait()
		if o.made[0].over() || o.made[0].ctx.Err() != nil {
			t.Error("the session ended with the request that opened it")
		}
	})
}

func TestSessionOfAMovedStreamIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, o := newSweptTable(t)
		visit(t, v, o, 0)
		w, err := v.enter(t.Context(), anyKey, Visitor{}, func(*Session) bool { return false }, o.open)
		if err != nil {
			t.Fatal(err)
		}
		v.Leave(w)
		if len(o.made) != 2 || !o.made[0].over() || o.made[1].over() {
			t.Errorf("%d sessions; want the first ended and a second", len(o.made))
		}
	})
}

func TestDroppedSessionSaysWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, o := newSweptTable(t)
		w, err := v.enter(t.Context(), anyKey, Visitor{}, alwaysUsable, o.open)
		if err != nil {
			t.Fatal(err)
		}
		v.End(w, proxy.ErrSlow)
		v.End(w, nil) // by another request: it is over already
		v.Leave(w)
		if !errors.Is(o.made[0].reason, proxy.ErrSlow) {
			t.Errorf("reason = %v; want ErrSlow", o.made[0].reason)
		}
	})
}

func TestIdleSessionSaysWhenItsViewerLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, o := newSweptTable(t)
		began := time.Now()
		visit(t, v, o, 7*second)
		<-o.made[0].ended
		idle, _ := errors.AsType[proxy.IdleError](o.made[0].reason)
		if watched := time.Since(began) - time.Duration(idle); watched != 7*second {
			t.Errorf("the viewer has watched for %s; want 7s", watched)
		}
	})
}

func TestViewersBeyondTheLimitShareSessions(t *testing.T) {
	v := newTable(time.Hour)
	defer v.Close()
	o := &fakeOpener{}
	for id := range uint64(maxViewersPerAddress + 10) {
		_, err := v.enter(t.Context(), anyKey, Visitor{ID: id, MayOpen: true}, alwaysUsable, o.open)
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(o.made) != maxViewersPerAddress {
		t.Errorf("%d sessions; want %d", len(o.made), maxViewersPerAddress)
	}
}
