package routing_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
)

// leaveRecorder records how many sessions are open when Left is called.
type leaveRecorder struct {
	router *routing.Router
	open   int
}

func (*leaveRecorder) Decides(bool) bool { return false }

func (*leaveRecorder) Admit(context.Context, uint64, proxy.Request) (bool, error) { return false, nil }

func (f *leaveRecorder) Left(uint64, proxy.Request, proxy.Usage) { f.open, _ = f.router.Counts() }

// A draining process exits with its last session, so a later notification would be lost.
func TestSessionStaysListedUntilAdmissionIsNotified(t *testing.T) {
	recorder := &leaveRecorder{}
	recorder.router = run(t, newFake(liveOrigin("a")), routing.Config{Admission: recorder})
	open(t, recorder.router).End(nil)
	if recorder.open != 1 {
		t.Errorf("%d sessions are open during Left; want 1", recorder.open)
	}
}

// admission returns err, and counts the admitted clients.
type admission struct {
	id     uint64 // of the last call
	err    error
	active atomic.Int32
}

func (*admission) Decides(bool) bool { return true }

func (a *admission) Admit(_ context.Context, id uint64, _ proxy.Request) (bool, error) {
	a.id = id
	if a.err == nil {
		a.active.Add(1)
	}
	return a.err == nil, a.err
}

func (a *admission) Left(uint64, proxy.Request, proxy.Usage) { a.active.Add(-1) }

func TestAdmissionComesBeforePlacement(t *testing.T) {
	f := newFake(liveOrigin("o"))
	a := &admission{err: proxy.ErrForbidden}
	r := run(t, f, routing.Config{Admission: a, PlaceTimeout: 50 * time.Millisecond})
	if _, err := r.Open(t.Context(), request()); !errors.Is(err, proxy.ErrForbidden) {
		t.Errorf("Open = %v; want ErrForbidden", err)
	}
	if _, _, placed := f.Lookup(stream); placed {
		t.Error("a client that is not allowed has placed a stream")
	}
	var log bytes.Buffer
	_, err := r.Open(t.Context(), request())
	ratelimit.NewRefusalLog(slog.New(slog.NewTextHandler(&log, nil)), "rtmp").Log(netip.AddrPort{}, err)
	if !strings.Contains(log.String(), fmt.Sprintf("id=%d ", a.id)) || a.id == 0 {
		t.Errorf("log = %s; want the id %d that the admission was given", &log, a.id)
	}
	known := request()
	known.Permit = permits.Resumed(proxy.Grant{Stream: known.Stream}, known.Publish)
	s, err := r.Open(t.Context(), known)
	if err != nil {
		t.Fatalf("a client that another peer admitted: %v", err)
	}
	s.End(nil)

	a.err = nil
	s = open(t, r)
	if n := a.active.Load(); n != 1 {
		t.Errorf("%d clients are active; want 1", n)
	}
	s.End(nil)
	s.End(nil)
	f.setState("o", lb.Down)
	_, err = r.Open(t.Context(), request())
	if err == nil {
		t.Error("Open without an origin succeeds")
	}
	if n := a.active.Load(); n != 0 {
		t.Errorf("%d clients are active after all have gone; want none", n)
	}
}

// endings receives whether each client that leaves ends a stream.
type endings chan bool

func (endings) Decides(bool) bool { return false }

func (endings) Admit(context.Context, uint64, proxy.Request) (bool, error) { return false, nil }

func (e endings) Left(_ uint64, r proxy.Request, _ proxy.Usage) { e <- !r.NeverPublished }

// published reports every stream as published, as a placement does that lags.
type published struct{ lb.Balancer }

func (b published) Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool) {
	p, o, _ := b.Balancer.Lookup(s)
	p.Publishing = true
	return p, o, true
}

func TestRefusedPublisherEndsNoStream(t *testing.T) {
	ended := make(endings, 1)
	var elsewhere sessions.Publishers
	r := routing.New(published{newFake(liveOrigin("a"))}, routing.Config{
		Admission: ended, PublishedElsewhere: func(context.Context, lb.Stream) sessions.Publishers { return elsewhere },
	})
	publish := func() proxy.Session {
		req := request()
		req.Publish = true
		s, err := r.Open(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	expect := func(what string, s proxy.Session, cause error, want bool) {
		s.End(cause)
		if <-ended != want {
			t.Errorf("%s ends the stream: %t", what, !want)
		}
	}
	first := publish()
	second := publish()
	third := publish()
	expect("a second publisher", second, nil, false)
	expect("the first publisher", first, nil, true)
	expect("a publisher that the origin refuses", third, proxy.ErrRefused, false)
	elsewhere.Add(time.Now().Add(-time.Minute))
	expect("a second publisher at another peer", publish(), nil, false)
}

func TestLogNamesTheOrigin(t *testing.T) {
	origin := liveOrigin("vid-1")
	log := &bytes.Buffer{}
	origin.DeviceID = "studio"
	open(t, routing.New(newFake(origin), routing.Config{Log: slog.New(slog.NewTextHandler(log, nil))})).End(nil)
	if !strings.Contains(log.String(), "origin_name=studio origin=vid-1") {
		t.Errorf("log = %s; want the name and the id", log)
	}
}
