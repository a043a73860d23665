package live_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/edge"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// tags returns FLV frames every 40 ms, of which each tenth is a large key frame. The first is at start.
func tags(from, to int, start uint32) (b []byte) {
	for n := from; n < to; n++ {
		data := []byte{0x27, 1, 0, 0, 0, byte(n)}
		if n%10 == 0 {
			data = append(data, make([]byte, 300<<10)...)
			data[0] = 0x17
		}
		b = edge.FLV{}.Append(b, edge.Message{Type: 9, Timestamp: start + uint32(n-from)*40, Data: data})
	}
	return b
}

// flvBody is what SRS sends a new player: its time starts at zero.
func flvBody(from, to int) []byte {
	head := edge.FLV{}.Append(edge.FLV{}.Header(edge.Audio|edge.Video), edge.Message{Type: 9, Data: []byte{0x17, 0, 1}})
	return append(head, tags(from, to, 0)...)
}

// show is a player whose origins answer only as a test says.
type show struct {
	*testing.T
	*httpporttest.Peer
	first, second *origintest.Origin
	publisher     lb.Lease
	requests      chan net.Conn
	chunked       bool     // the origins' framing
	upstream      net.Conn // the first
	body          io.Reader
}

// eachFraming runs a test on a player that has got frames 0 to 14.
func eachFraming(t *testing.T, test func(*show)) {
	t.Helper()
	for name, framing := range map[string]struct {
		version string
		chunked bool
	}{"chunked": {"1.1", true}, "not chunked": {"1.1", false}, "HTTP 1.0": {"1.0", true}, "HTTP 2": {"2", true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &show{T: t, requests: make(chan net.Conn, 100), chunked: framing.chunked}
			config := origintest.Config{Script: origintest.Script{HTTP: s.accept}}
			s.first = origintest.Start(t, config)
			s.second = origintest.Start(t, config)
			s.Peer = httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{s.first}, HTTP2: framing.version == "2"})
			var err error
			s.publisher, err = s.Balancer.Acquire(t.Context(), lb.Want{
				Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}, Protocol: lb.RTMP, Publish: true, Movable: true,
			})
			s.must(err)
			s.Register(t, s.second)
			s.body = s.play(framing.version)
			s.expect(flvBody(0, 15))
			test(s)
		})
	}
}

// play starts the player with a version of HTTP, and its first origin.
func (s *show) play(version string) io.Reader {
	const target = "/live/s.flv?token=x"
	if version == "2" {
		body := make(chan io.Reader, 1)
		go func() { body <- s.Open(s.T, target) }()
		s.upstream = s.respond(flvBody(0, 15))
		return <-body
	}

	_, reader := s.Raw(s.T, "GET "+target+" HTTP/"+version+"\r\nHost: h\r\n\r\n")
	s.upstream = s.respond(flvBody(0, 15))
	response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
	s.must(err)
	return response.Body
}

func (s *show) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *show) accept(w http.ResponseWriter, r *http.Request) bool {
	if r.Host+r.RequestURI != "h/live/s.flv?token=x" {
		return false
	}
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		s.requests <- conn
	}
	return true
}

func (s *show) request() net.Conn {
	s.Helper()
	select {
	case conn := <-s.requests:
		s.Cleanup(func() { _ = conn.Close() })
		s.must(conn.SetDeadline(time.Now().Add(proxytest.Timeout)))
		return conn
	case <-time.After(proxytest.Timeout):
		s.Fatal("no origin is asked")
		return nil
	}
}

func (s *show) respond(body []byte) net.Conn {
	s.Helper()
	conn := s.request()
	_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n"+map[bool]string{true: "Transfer-Encoding: chunked\r\n"}[s.chunked]+"\r\n")
	s.send(conn, body)
	return conn
}

func (s *show) send(conn net.Conn, b []byte) {
	if s.chunked {
		b = fmt.Appendf(nil, "%x\r\n%s\r\n", len(b), b)
	}
	_, _ = conn.Write(b) // expect notices a failure
}

func (s *show) expect(want []byte) {
	s.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(s.body, got); err != nil || !bytes.Equal(got, want) {
		s.Fatalf("the player got %d of %d bytes, %v: %.20x; want %.20x", n, len(want), err, got, want)
	}
}

func TestPlayerOutlivesItsOrigin(t *testing.T) {
	t.Parallel()
	eachFraming(t, func(s *show) {
		s.send(s.upstream, tags(15, 21, 15*40)[:5000]) // it dies within a key frame
		s.expect(tags(15, 20, 15*40))
		s.first.Kill()
		s.must(s.upstream.Close())
		_, _ = io.WriteString(s.request(), "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")
		s.respond(edge.FLV{}.Header(edge.Video)) // SRS has guessed that there is no sound
		next := s.respond(flvBody(27, 35))
		s.expect(tags(30, 35, 20*40))
		for n := 35; n < 130; n++ {
			s.send(next, tags(n, n+1, uint32(n-27)*40))
			s.expect(tags(n, n+1, uint32(n-10)*40))
		}
	})
}

func TestPlannedMoveLosesNoFrame(t *testing.T) {
	t.Parallel()
	eachFraming(t, func(s *show) {
		stream := s.publisher.Placement.Stream
		to := httpporttest.Static(s.second).ID
		moved := make(chan error, 1)
		go func() { moved <- s.Balancer.Move(s.Context(), stream, to) }()
		waittest.Eventually(s.T, "the second origin joins", func() bool {
			p, _, _ := s.Balancer.Lookup(stream)
			return p.StateOn(to) == lb.Joining
		})
		s.Balancer.FeedStarted(s.publisher, to)
		s.must(<-moved)
		s.respond(flvBody(18, 29))
		for n := 15; n < 20; n++ {
			s.send(s.upstream, tags(n, n+1, uint32(n)*40))
			s.expect(tags(n, n+1, uint32(n)*40))
		}
		s.send(s.upstream, tags(20, 23, 20*40))
		s.expect(tags(20, 29, 20*40))
		if _, err := io.ReadAll(s.upstream); errors.Is(err, os.ErrDeadlineExceeded) {
			s.Error("the old upstream stays open")
		}
	})
}

func TestPlayerThatItsOriginKicksEnds(t *testing.T) {
	t.Parallel()
	eachFraming(t, func(s *show) {
		s.must(s.upstream.Close())
		if _, err := io.ReadAll(s.body); errors.Is(err, os.ErrDeadlineExceeded) || len(s.requests) > 0 {
			s.Errorf("the body ends with %v after %d further requests", err, len(s.requests))
		}
	})
}

func TestLastChunkWaitsForThePublisher(t *testing.T) {
	t.Parallel()
	eachFraming(t, func(s *show) {
		if !s.chunked {
			return // such an origin cannot announce an end
		}
		s.send(s.upstream, nil)
		next := s.respond(flvBody(50, 55))
		s.expect(tags(50, 55, 15*40))
		s.Balancer.Release(s.publisher)
		s.send(next, nil)
		if rest, err := io.ReadAll(s.body); err != nil || len(rest) > 0 {
			s.Errorf("the body ends with %x, %v; want a clean end", rest, err)
		}
	})
}

// A slate with one GOP looks like the origin's cache of what the player has.
func TestPublisherThatReturnsMaySendEqualFrames(t *testing.T) {
	t.Parallel()
	eachFraming(t, func(s *show) {
		if !s.chunked {
			return // such an origin cannot announce an end
		}

		s.send(s.upstream, nil)
		s.respond(append(flvBody(10, 15), tags(20, 25, 5*40)...))
		s.expect(tags(10, 15, 15*40))
	})
}
