package routertest

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/test/kit/waittest"
)

// Victim is the name of the stream for which a [Faulty] opener panics.
const Victim = "victim"

// Faulty is an opener that panics once for the stream [Victim], in a method that the test chooses.
type Faulty struct {
	proxy.Opener

	method  atomic.Value // string
	changed atomic.Pointer[func()]
}

// PanicIn chooses the method: Open, or a session's Dial, Origin, Count or Targets.
func (f *Faulty) PanicIn(method string) { f.method.Store(method) }

// AwaitWatch waits until a session of the victim has called Watch, as it does once it is set up.
func (f *Faulty) AwaitWatch(tb testing.TB) {
	tb.Helper()
	waittest.Eventually(tb, "the victim watches its targets", func() bool { return f.changed.Load() != nil })
}

// Notify calls the function that was passed to Watch.
func (f *Faulty) Notify(tb testing.TB) {
	tb.Helper()
	f.AwaitWatch(tb)
	(*f.changed.Load())()
}

func (f *Faulty) trip(method string) {
	if f.method.CompareAndSwap(method, "") {
		panic("test")
	}
}

// Open implements [proxy.Opener].
func (f *Faulty) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	if r.Stream.Name != Victim {
		return f.Opener.Open(ctx, r)
	}
	f.trip("Open")
	session, err := f.Opener.Open(ctx, r)
	if err != nil {
		return nil, err
	}
	return faultySession{session, f}, nil
}

type faultySession struct {
	proxy.Session

	opener *Faulty
}

func (s faultySession) Dial(ctx context.Context) (net.Conn, error) {
	s.opener.trip("Dial")
	return s.Session.Dial(ctx)
}

func (s faultySession) Origin() lb.Origin {
	s.opener.trip("Origin")
	return s.Session.Origin()
}

func (s faultySession) Count(in, out int64) {
	s.opener.trip("Count")
	s.Session.Count(in, out)
}

func (s faultySession) Targets() proxy.Targets {
	s.opener.trip("Targets")
	return s.Session.Targets()
}

func (s faultySession) Watch(changed func()) {
	s.Session.Watch(changed)
	s.opener.changed.Store(&changed)
}

// RequireVictimEnded requires that a session of [Victim] ends for a panic, and that so many others stay.
func (f *Fixture) RequireVictimEnded(tb testing.TB, others int) {
	tb.Helper()
	waittest.Eventually(tb, "the victim has ended", func() bool {
		return len(f.Log.Lines("session ended", Victim, panics.ErrPanic.Error())) > 0
	})
	waittest.Eventually(tb, "only the others are left", func() bool { return f.Sessions() == others })
}
