package rtsp_test

import (
	"strconv"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/waittest"
)

func TestClientsOutliveAMoveAndADeath(t *testing.T) {
	origins := []*rtsptest.Origin{rtsptest.StartOrigin(t, 1<<32-9), rtsptest.StartOrigin(t, 1<<30+777)}
	s := startSite(t, listen.Config{}, origins[0].Addr, origins[1].Addr)

	encoder := s.encoder(t, "live/a")
	player := s.player(t, "live/a")
	own := origins[1].Players()

	encoder.Send(0, "0")
	first := nextPacket(t, player, 0)
	last := first
	n := 0

	send := func() {
		n++
		encoder.Send(n, strconv.Itoa(n))
	}

	// The tests of the splice judge the timestamps, with a clock of their own.
	receive := func() {
		t.Helper()

		for want := strconv.Itoa(n); string(last.Payload[1:]) != want; {
			m, err := player.Next()
			require(t, err)

			before := last.SequenceNumber
			if m.Channel == 0 && (last.Unmarshal(m.Body) != nil || last.SequenceNumber != before+1 || last.SSRC != first.SSRC) {
				t.Fatalf("after packet %d of source %d comes %v", before, first.SSRC, last)
			}
		}
	}

	playsAt := func(index int) {
		t.Helper()

		waittest.Eventually(t, "the player changes origins", func() bool {
			send()
			return origins[index].Players() == 1 && origins[1-index].Players() == 0
		})

		before := s.played()
		waittest.Eventually(t, "the player gets media", func() bool {
			send()
			return s.played() > before
		})
		receive()
	}

	go func() {
		_ = s.Balancer.Move(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "a"}, lb.OriginID(strconv.Itoa(1-own)))
	}()
	playsAt(1 - own)

	s.rtmp[1-own].Kill()
	origins[1-own].Kill()
	playsAt(own)

	if lines := s.Log.Lines("session ended"); len(lines) > 0 {
		t.Error(strings.Join(lines, "\n"))
	}
}

func (s *site) played() (bytes int64) {
	for _, e := range s.Router.OfStream(lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "a"}) {
		if !e.Request.Publish {
			bytes += e.Bytes()
		}
	}

	return bytes
}
