package routing_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/routing"
	"srsx/test/kit/proxytest"
)

func TestEventsEndTheSessionsTheyConcern(t *testing.T) {
	tests := map[string]struct {
		event lb.Event
		want  error // nil: the session goes on
	}{
		"moved":          {lb.Event{Kind: lb.StreamMoved, Stream: stream, From: "a", Origin: "b", Generation: 2}, proxy.ErrMoved},
		"moved earlier":  {lb.Event{Kind: lb.StreamMoved, Stream: stream, From: "b", Origin: "a", Generation: 1}, nil},
		"forgotten":      {lb.Event{Kind: lb.StreamForgotten, Stream: stream, Origin: "a", Generation: 1}, proxy.ErrForgotten},
		"drained":        {lb.Event{Kind: lb.OriginDrained, Origin: "a", Generation: 2}, proxy.ErrDrained},
		"removed":        {lb.Event{Kind: lb.OriginRemoved, Origin: "a", Generation: 2}, proxy.ErrRemoved},
		"other drained":  {lb.Event{Kind: lb.OriginDrained, Origin: "b", Generation: 2}, nil},
		"down":           {lb.Event{Kind: lb.OriginDown, Origin: "a"}, nil},
		"replaced":       {lb.Event{Kind: lb.StreamReplaced, Stream: stream, From: "a", Origin: "b", Generation: 2}, nil},
		"another stream": {lb.Event{Kind: lb.StreamForgotten, Stream: lb.Stream{Name: "x"}, Generation: 9}, nil},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			f := newFake(liveOrigin("a"))
			r := run(t, f, routing.Config{})
			s := open(t, r)
			defer s.End(nil)
			probe := request() // its end shows that the event before was handled
			probe.Stream.Name = "probe"
			marker, err := r.Open(t.Context(), probe)
			if err != nil {
				t.Fatal(err)
			}
			defer marker.End(nil)
			f.send(tc.event)
			f.send(lb.Event{Kind: lb.StreamForgotten, Stream: probe.Stream, Generation: 99})
			ended := s.Context()
			if tc.want == nil {
				ended = marker.Context()
			}
			select {
			case <-ended.Done():
			case <-time.After(proxytest.Timeout):
				t.Fatal("events not handled")
			}
			if got := context.Cause(s.Context()); !errors.Is(got, tc.want) {
				t.Errorf("cause = %v; want %v", got, tc.want)
			}
		})
	}
}

func TestLimitsAreNamedAndReleased(t *testing.T) {
	f := newFake(liveOrigin("a"))
	r := run(t, f, routing.Config{Limits: ratelimit.Limits{SessionsPerClient: 1, PlacementRatePerClient: 0.05}})
	s := open(t, r)
	_, err := r.Open(t.Context(), request())
	refusal := proxy.RefusalOf(err)
	if refusal.Status != 429 || !strings.Contains(refusal.Reason, "sessions per address") {
		t.Errorf("refusal = %+v; want 429 sessions per address", refusal)
	}
	s.End(nil)
	open(t, r).End(nil)
	another := request()
	another.Stream.Name = "another"
	_, err = r.Open(t.Context(), another)
	if !strings.Contains(proxy.RefusalOf(err).Reason, "new streams per address") {
		t.Errorf("Open of a second new stream = %v; want the rate limit", err)
	}
}

func TestOpenWaitsOnlyThePlaceTimeout(t *testing.T) {
	r := run(t, newFake(), routing.Config{PlaceTimeout: 50 * time.Millisecond})
	_, err := r.Open(t.Context(), request())
	if refusal := proxy.RefusalOf(err); refusal.Status != 503 || !refusal.Retryable {
		t.Errorf("RefusalOf(%v) = %+v; want a retryable 503", err, refusal)
	}
}

func TestMaxWaitShortensThePlaceTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := routing.New(newFake(), routing.Config{PlaceTimeout: time.Minute})
		req := request()
		req.MaxWait = 2500 * time.Millisecond
		started := time.Now()
		if _, err := r.Open(t.Context(), req); !errors.Is(err, lb.ErrNoOrigin) {
			t.Errorf("Open = %v; want no origin", err)
		}
		if waited := time.Since(started); waited > 3*time.Second {
			t.Errorf("waited %v; want no longer than the client does", waited)
		}
	})
}

// decisiveStub implements only Decisive.
type decisiveStub struct {
	lb.Balancer
	decisive func() error
}

func (a *decisiveStub) Decisive() error { return a.decisive() }

// A health check may reach the old process during a hot restart.
func TestDecisiveRetriesWithTheNewBalancer(t *testing.T) {
	former := &decisiveStub{decisive: func() error { return lb.ErrClosed }}
	r := routing.New(former, routing.Config{})
	if err := r.Decisive(); !errors.Is(err, lb.ErrClosed) {
		t.Errorf("Decisive = %v; want ErrClosed", err)
	}
	former.decisive = func() error { // the balancer is replaced during the call
		r.SetBalancer(&decisiveStub{decisive: func() error { return nil }})
		return lb.ErrClosed
	}
	if err := r.Decisive(); err != nil {
		t.Errorf("Decisive = %v; want nil from the new balancer", err)
	}
}

func TestShutdownEndsSessionsAndWaits(t *testing.T) {
	r := run(t, newFake(liveOrigin("a")), routing.Config{})
	s := open(t, r)
	r.CloseAll(proxy.ErrShutdown)
	if _, err := r.Open(t.Context(), request()); !errors.Is(err, proxy.ErrShutdown) {
		t.Errorf("Open = %v; want ErrShutdown", err)
	}
	if got := context.Cause(s.Context()); !errors.Is(got, proxy.ErrShutdown) {
		t.Errorf("cause = %v; want ErrShutdown", got)
	}
	short, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := r.Wait(short); err == nil {
		t.Error("Wait = nil with a session open")
	}
	s.End(nil)
	if err := r.Wait(t.Context()); err != nil {
		t.Errorf("Wait = %v; want nil", err)
	}
}

func TestEndLogsOneLineWithoutSecrets(t *testing.T) {
	var log bytes.Buffer
	r := run(t, newFake(liveOrigin("a")), routing.Config{Log: slog.New(slog.NewTextHandler(&log, nil))})
	s := open(t, r)
	s.Count(7, 11)
	s.End(&url.Error{Op: "Get", URL: "http://o/live/s.flv?token=secret", Err: errors.New(`get "http://o/x?token=secret" broke`)})
	s.End(io.EOF)
	line := log.String()
	if strings.Count(line, "session ended") != 1 {
		t.Errorf("log = %q; want one line", line)
	}
	for _, want := range []string{"192.0.2.1:4000", "live/s", "origin=a", "kind=rtmp", "publish=true", "bytes_in=7", "bytes_out=11", "broke"} {
		if !strings.Contains(line, want) {
			t.Errorf("log line lacks %q: %s", want, line)
		}
	}
	if strings.Contains(line, "secret") {
		t.Errorf("log line holds the token: %s", line)
	}
}

func TestSessionsAreListedCountedAndKicked(t *testing.T) {
	registry := prometheus.NewRegistry()
	r := run(t, newFake(liveOrigin("a")), routing.Config{Metrics: registry})
	s := open(t, r)
	s.Count(5, 0)
	infos := r.Sessions()
	if len(infos) != 1 || infos[0].Stream != stream || infos[0].Origin != "a" || infos[0].BytesIn != 5 {
		t.Fatalf("Sessions = %+v", infos)
	}
	if got := sum(t, registry, "srsx_sessions"); got != 1 {
		t.Errorf("srsx_sessions = %v; want 1", got)
	}
	if total, by := r.Counts(); total != 1 || by["a"] != 1 || len(r.OfStream(stream)) != 1 {
		t.Errorf("Counts = %d %v", total, by)
	}
	if !r.Kick(infos[0].ID) || r.Kick(999) {
		t.Error("Kick hit the wrong session")
	}
	if got := context.Cause(s.Context()); !errors.Is(got, proxy.ErrKicked) {
		t.Errorf("cause = %v; want ErrKicked", got)
	}
	s.End(nil)
	if got := sum(t, registry, "srsx_media_bytes_total"); got != 5 {
		t.Errorf("srsx_media_bytes_total after the end = %v; want 5", got)
	}
	if got := sum(t, registry, "srsx_sessions"); got != 0 {
		t.Errorf("srsx_sessions after the end = %v; want 0", got)
	}
}

func TestStreamEventEndsTheRemainingSessions(t *testing.T) {
	for _, leaves := range [][]int{{0, 1, 2}, {1, 0, 2}, {2, 1, 0}, {1, 2, 0}} {
		f := newFake(liveOrigin("a"))
		r := run(t, f, routing.Config{})
		all := []proxy.Session{open(t, r), open(t, r), open(t, r)}
		all[leaves[0]].End(nil)
		if n := len(r.OfStream(stream)); n != 2 {
			t.Errorf("%d sessions after one of three has left; want 2", n)
		}
		f.send(lb.Event{Kind: lb.StreamForgotten, Stream: stream, Generation: 99})
		for _, i := range leaves[1:] {
			<-all[i].Context().Done()
			all[i].End(nil)
		}
		if n := len(r.OfStream(stream)); n != 0 {
			t.Errorf("%d sessions after all have left in the order %v", n, leaves)
		}
	}
}

// sum adds up all series of one metric.
func sum(t *testing.T, registry *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	total := 0.0
	for _, family := range families {
		if family.GetName() == name {
			for _, metric := range family.GetMetric() {
				total += metric.GetGauge().GetValue() + metric.GetCounter().GetValue()
			}
		}
	}
	return total
}

func TestRefusalNamesNoAddress(t *testing.T) {
	f := newFake(deadOrigin("dead"))
	r := run(t, f, routing.Config{PlaceTimeout: 100 * time.Millisecond})
	s := open(t, r)
	_, err := s.Dial(t.Context())
	s.End(err)
	refusal := proxy.RefusalOf(err)
	if err == nil || refusal.Status < 500 || strings.Contains(refusal.Reason, "127.0.0.1") {
		t.Errorf("RefusalOf(%v) = %+v", err, refusal)
	}
}

// Only the pull holds the placement, and placement events end only the pull.
func TestSharingSessionsHoldNoPlacement(t *testing.T) {
	f := newFake(liveOrigin("o"))
	r := run(t, f, routing.Config{Limits: ratelimit.Limits{Sessions: 2}})
	pull := open(t, r)
	defer pull.End(nil)
	sharing := request()
	sharing.Shared = true
	viewer, err := r.Open(t.Context(), sharing)
	if err != nil {
		t.Fatal(err)
	}
	defer viewer.End(nil)
	if got := f.holds(); got != 1 {
		t.Errorf("%d holds; want that of the pull", got)
	}
	if _, err := r.Open(t.Context(), sharing); !errors.Is(err, lb.ErrLimit) {
		t.Errorf("a session too many = %v; want ErrLimit", err)
	}
	f.send(lb.Event{Kind: lb.StreamForgotten, Stream: stream, Generation: 99})
	<-pull.Context().Done()
	if err := viewer.Context().Err(); err != nil {
		t.Errorf("the event has ended the viewer's session too: %v", err)
	}
	r.CloseAll(proxy.ErrShutdown)
	<-viewer.Context().Done()
	if cause := context.Cause(viewer.Context()); !errors.Is(cause, proxy.ErrShutdown) {
		t.Errorf("the viewer's session ends by %v; want ErrShutdown", cause)
	}
}
