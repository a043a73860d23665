package edge_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/test/kit/mediatest"
)

// rtpStream is a pulled stream with 25 pictures in each GOP.
type rtpStream struct {
	t       *testing.T
	edge    *edge.Edge
	feed    *feed
	pattern *mediatest.Pattern
	isMute  bool // it sends no frames of sound
}

func withRTPStream(t *testing.T, test func(*rtpStream)) {
	t.Helper()
	withBatchedRTPStream(t, 0, test)
}

func withBatchedRTPStream(t *testing.T, merge time.Duration, test func(*rtpStream)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		e, up, _ := startBatchingEdge(t, merge)
		defer watch(t, e).Close()

		s := &rtpStream{t: t, edge: e, feed: up.last(), pattern: mediatest.NewPattern("cam")}
		for _, header := range s.pattern.Head() {
			s.feed.messages <- edge.Message(header)
		}

		test(s)
	})
}

func (s *rtpStream) send(pictures int) {
	for range pictures {
		picture := edge.Message(s.pattern.Next())
		s.feed.messages <- picture
		if !s.isMute {
			s.feed.messages <- edge.Message{Type: 8, Timestamp: picture.Timestamp, Data: []byte("\xaf\x01sound")}
		}

		time.Sleep(40 * time.Millisecond)
	}
}

func (s *rtpStream) join(waits bool) *edge.RTPViewer {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Second)
	defer cancel()

	v, err := watch(s.t, s.edge).RTP(ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(v.Close)
	v.Start(!waits)

	return v
}

// expect reads all that waits for a viewer, which must be the pictures from first to last.
func (s *rtpStream) expect(v *edge.RTPViewer, first, last uint32) (buffers [][]byte) {
	s.t.Helper()

	ctx, cancel := context.WithCancel(s.t.Context())
	cancel()
	for batch, err := v.Next(ctx); err == nil; batch, err = v.Next(ctx) {
		buffers = append(buffers, batch...)
	}

	var got, want []uint32
	parts := bytes.Split(bytes.Join(buffers, nil), []byte("\x03cam")) // each picture has its number before that
	for _, part := range parts[:len(parts)-1] {
		got = append(got, binary.BigEndian.Uint32(part[len(part)-4:]))
	}
	for n := first; n <= last; n++ {
		want = append(want, n)
	}

	if !slices.Equal(got, want) {
		s.t.Fatalf("got the pictures %v; want %d to %d", got, first, last)
	}

	return buffers
}

func (s *rtpStream) expectEnd(v *edge.RTPViewer, want error) {
	s.t.Helper()

	if _, err := v.Next(s.t.Context()); !errors.Is(err, want) {
		s.t.Errorf("the viewer ends with %v; want %v", err, want)
	}
}

func (s *rtpStream) expectInSDP(v *edge.RTPViewer, text string, count int) {
	s.t.Helper()

	if bytes.Count(v.Description(), []byte(text)) != count {
		s.t.Errorf("want %q %d times in:\n%s", text, count, v.Description())
	}
}

func TestRTPViewersSharePacketsFromTheCachedKeyFrame(t *testing.T) {
	withRTPStream(t, func(s *rtpStream) {
		s.send(30)
		first := s.join(false)
		early := s.expect(first, 25, 29)

		second := s.join(false)
		first.Close()
		first.Close()
		s.send(5)
		if late := s.expect(second, 25, 34); &late[0][0] != &early[0][0] {
			s.t.Error("each viewer has its own packets")
		}

		s.feed.end <- io.EOF
		s.expectEnd(second, io.EOF)
	})
}

func TestRTPViewerCanWaitForTheNextKeyFrame(t *testing.T) {
	withRTPStream(t, func(s *rtpStream) {
		s.send(13)
		s.expect(s.join(false), 0, 12)

		late := s.join(true)
		s.send(15)
		s.expect(late, 25, 27)
	})
}

func TestSlowRTPViewerSkipsToAKeyFrame(t *testing.T) {
	withRTPStream(t, func(s *rtpStream) {
		s.send(5)
		v := s.join(false)
		s.expect(v, 0, 4)

		s.send(800)
		if v.Backlog() == 0 {
			s.t.Error("the viewer has no backlog")
		}
		s.expect(v, 750, 804)
	})
}

func TestRTPViewerStartsAgainAtAnotherSampleRate(t *testing.T) {
	withRTPStream(t, func(s *rtpStream) {
		s.send(55)
		before := s.join(false)

		s.feed.messages <- edge.Message{Type: 8, Data: []byte("\xaf\x00\x11\x90")}
		s.send(5)
		after := s.join(false)

		s.expectEnd(before, proxy.ErrCodecChanged)
		s.expectInSDP(after, "/48000/", 1)
		s.expect(after, 50, 59)
	})
}

func TestLateSoundReachesOnlyNewRTPViewers(t *testing.T) {
	withRTPStream(t, func(s *rtpStream) {
		s.isMute = true
		s.send(30)
		before := s.join(false)

		s.isMute = false
		s.send(5)
		after := s.join(false)

		s.expectInSDP(before, "m=audio", 0)
		s.expectInSDP(after, "m=audio", 1)
		s.expect(before, 25, 34)
		s.expect(after, 25, 34)
	})
}

// MediaMTX sends no picture before the next key frame, and G.711 has no header.
func TestRTPIsDescribedBeforeTheFirstPicture(t *testing.T) {
	withRTPStream(t, func(s *rtpStream) {
		s.feed.messages <- edge.Message{Type: 8, Data: []byte("\x72sound")}

		v := s.join(false)
		s.expectInSDP(v, "H264", 1)
		s.expectInSDP(v, "PCMA", 1)
	})
}

func TestRTPClockKeepsMediaThatWasOnlyDelayed(t *testing.T) {
	withBatchedRTPStream(t, 10*time.Millisecond, func(s *rtpStream) {
		s.send(5)
		v := s.join(false)
		before := s.expect(v, 0, 4)[0]

		time.Sleep(1100 * time.Millisecond)
		for range 20 {
			s.feed.messages <- edge.Message(s.pattern.Next())
		}
		time.Sleep(200 * time.Millisecond)
		_, _ = v.Next(t.Context())

		s.send(1)
		after, _ := v.Next(t.Context())

		const atRTPTime = 20 // in the frame of a sender report
		if got := binary.BigEndian.Uint32(after[0][atRTPTime:]) - binary.BigEndian.Uint32(before[atRTPTime:]); got != 90_000 {
			s.t.Errorf("the key frames are %d ticks apart; want a second", got)
		}
	})
}

// The timestamps jump, or a peer upstream has closed their gap already.
func TestRTPClockSkipsAPauseIfMediaIsLost(t *testing.T) {
	for lost, want := range map[time.Duration]uint32{0: 3, time.Minute: 3} {
		withRTPStream(t, func(s *rtpStream) {
			s.send(25)
			v := s.join(false)
			before := s.expect(v, 0, 24)[0]

			time.Sleep(2 * time.Second)
			s.pattern.Skip(lost)
			s.send(1)
			after, _ := v.Next(t.Context())

			const atRTPTime = 20 // in the frame of a sender report
			got := (binary.BigEndian.Uint32(after[0][atRTPTime:]) - binary.BigEndian.Uint32(before[atRTPTime:])) / 90_000
			if got != want {
				s.t.Errorf("with %v lost, the key frames are %d s apart; want %d", lost, got, want)
			}
		})
	}
}
