package edge_test

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
	"srsx/proxy/panics"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/waittest"
)

// panickingFormat panics at one frame.
type panickingFormat struct{ at int }

func (f panickingFormat) Append(b []byte, m edge.Message) []byte {
	if m.Type == 9 && m.Data[1] == 1 && m.Timestamp == frame(f.at, 2).Timestamp {
		panic("test")
	}
	return plain{}.Append(b, m)
}

func TestPanicEndsOneViewer(t *testing.T) {
	for name, change := range map[string]func(*edge.Output){
		"at the start": func(o *edge.Output) { o.Format = panickingFormat{0} },
		"in a format":  func(o *edge.Output) { o.Format = panickingFormat{1} },
		"in Begin":     func(o *edge.Output) { o.Begin = func(edge.Tracks) (edge.Format, []byte) { panic("test") } },
		"in OnRead":    func(o *edge.Output) { o.OnRead = func([]byte) ([]byte, error) { panic("test") } },
		"in OnSent":    func(o *edge.Output) { o.OnSent = func(int) { panic("test") } },
	} {
		t.Run(name, func(t *testing.T) {
			contract(t, func(s *fixture) {
				recorded := proxytest.ExpectPanics(s)
				p := publish(s.T, s.hub)
				defer p.Close()
				p.Write(checksummedFrame(0, 100))
				p.Write(edge.Message{Type: 8, Data: []byte{0xaf, 1}}) // Begin waits for both tracks
				neighbour := s.watch(nil)
				neighbour.requireFrames(s.T, 0, 1)
				victim := s.watch(change)
				_, _ = victim.Write([]byte("x"))
				p.Write(checksummedFrame(1, 100))
				victim.requireEnd(s.T, panics.ErrPanic)
				p.Write(checksummedFrame(2, 100))
				neighbour.requireFrames(s.T, 1, 3)
				recorded.RequireOne(s, "panic_test.go")
			})
		})
	}
}

func TestPanicInATrailerEndsOneViewer(t *testing.T) {
	for _, streamEnds := range []bool{false, true} {
		contract(t, func(s *fixture) {
			recorded := proxytest.ExpectPanics(s)
			p := publish(s.T, s.hub)
			neighbour := s.watch(nil)
			victim := s.watch(func(o *edge.Output) { o.Trailer = func(error) []byte { panic("test") } })
			p.Write(checksummedFrame(0, 100))
			victim.requireFrames(s.T, 0, 1)
			if streamEnds {
				p.Close()
			} else {
				victim.stop(errStopped)
			}
			waittest.Eventually(s, "the victim ends", func() bool { return len(victim.ended) == 1 })
			p.Close()
			neighbour.requireEnd(s.T, io.EOF)
			recorded.RequireOne(s, "panic_test.go")
		})
	}
}

// panickingSource panics for the victim's stream, in Open or in the first Next.
type panickingSource struct {
	source

	feed *panickingFeed // nil: Open panics
}

func (s panickingSource) Open(ctx context.Context, session proxy.Session, req edge.Request) (edge.Feed, error) {
	switch {
	case req.Stream.Name != routertest.Victim:
		return s.source.Open(ctx, session, req)
	case s.feed == nil:
		panic("test")
	default:
		return s.feed, nil
	}
}

type panickingFeed struct {
	after  time.Duration
	closed bool
}

func (f *panickingFeed) Next() (edge.Message, error) {
	time.Sleep(f.after)
	panic("test")
}

func (f *panickingFeed) Close() error {
	f.closed = true
	return nil
}

func TestPanicEndsOnePull(t *testing.T) {
	for name, faulty := range map[string]*panickingFeed{"in Open": nil, "while viewers wait": {}, "after they are accepted": {after: time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			up := &upstream{ends: make(map[string]int)}
			e := edge.NewEdge(edge.Config{Opener: up, Source: panickingSource{source{up}, faulty}})
			var running sync.WaitGroup
			running.Go(func() { _ = e.Run(t.Context()) })
			t.Cleanup(running.Wait)
			neighbour := watch(t, e)

			victim := cam
			victim.Name = routertest.Victim
			w, err := e.Watch(t.Context(), permits.Unguarded(), edge.Request{Stream: victim})
			if err == nil {
				_, err = w.Next(t.Context())
			}
			synctest.Wait()
			if !errors.Is(err, panics.ErrPanic) || up.endings(panics.ErrPanic.Error()) != 1 {
				t.Errorf("%s: the viewer got %v, and sessions ended with %v; want ErrPanic for both", name, err, up.ends)
			}
			if faulty != nil && !faulty.closed {
				t.Errorf("%s: the feed is open", name)
			}
			up.last().send(0, 3, 0)
			if got := frames(t, neighbour); len(got) != 3 {
				t.Errorf("%s: the neighbour got %d frames; want 3", name, len(got))
			}
			recorded.RequireOne(t, "panic_test.go")
		})
	}
}
