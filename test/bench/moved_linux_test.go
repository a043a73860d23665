//go:build full

package bench

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	movedFrame = 8333 // bytes; 2 Mbit/s
	movedRate  = 30   // frames a second
)

// movableShows are RTMP streams with one player each, through a peer with two origins.
type movableShows struct {
	peer     *peertest.Peer
	origins  [2]*origintest.Origin
	encoders []*mediatest.Client
	players  []*mediatest.Client
	frames   uint32       // sent by each encoder
	played   atomic.Int64 // frames, by all players
}

func startMovableShows(tb testing.TB, program string) *movableShows {
	tb.Helper()
	s := &movableShows{origins: [2]*origintest.Origin{origintest.Start(tb, origintest.Config{}), origintest.Start(tb, origintest.Config{})}}
	s.peer = peertest.Start(tb, peertest.Options{
		Binary: program,
		Config: fmt.Sprintf("origins: [{id: a, rtmp: [%q]}, {id: b, rtmp: [%q]}]\n", s.origins[0].RTMP(), s.origins[1].RTMP()) +
			"limits: {session_rate: -1, session_rate_per_client: -1, placement_rate: -1, placement_rate_per_client: -1}\n",
	})
	s.peer.AwaitOrigins(tb, 2)
	return s
}

// open starts streams, each with two sessions.
func (s *movableShows) open(tb testing.TB, streams int) {
	tb.Helper()
	dial := func(start func(*mediatest.Client, string) error, name string) *mediatest.Client {
		c, err := mediatest.Dial(tb.Context(), mediatest.Target{Addr: s.peer.RTMP, App: "live"})
		if err == nil {
			err = start(c, name)
		}
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(c.Close)
		return c
	}
	for i := range streams {
		s.encoders = append(s.encoders, dial((*mediatest.Client).Publish, strconv.Itoa(i)))
		player := dial((*mediatest.Client).Play, strconv.Itoa(i))
		s.players = append(s.players, player)
		go func() {
			for tag, err := player.NextTag(); err == nil; tag, err = player.NextTag() {
				if len(tag.Data) == movedFrame {
					s.played.Add(1)
				}
			}
		}()
	}
}

// stream sends one second of each stream in real time, and waits until all players have it.
func (s *movableShows) stream(tb testing.TB) {
	tb.Helper()
	began := time.Now()
	for n := range movedRate {
		tag := mediatest.Tag{Type: 9, Timestamp: s.frames * 1000 / movedRate, Data: make([]byte, movedFrame)}
		copy(tag.Data, "\x27\x01")
		if n == 0 {
			tag.Data[0] = 0x17 // a key frame
		}
		binary.BigEndian.PutUint32(tag.Data[16:], s.frames)
		s.frames++
		for _, encoder := range s.encoders {
			if err := encoder.WriteTag(tag); err != nil {
				tb.Fatal(err)
			}
		}
		time.Sleep(time.Until(began.Add(time.Duration(n+1) * time.Second / movedRate)))
	}
	want := int64(s.frames) * int64(len(s.encoders))
	waittest.Eventually(tb, "the players have every frame", func() bool { return s.played.Load() == want })
}

// moveAll drains one origin and then the other, as an upgrade does.
func (s *movableShows) moveAll(tb testing.TB) {
	tb.Helper()
	const maxSeconds = 120
	command := func(args ...string) {
		if _, stderr, code := s.peer.CLI(tb, args...); code != 0 {
			tb.Fatal(stderr)
		}
	}
	for i, id := range []string{"a", "b"} {
		command("origin", "drain", id, "-yes")
		for seconds := 0; s.origins[i].Streams() > 0; seconds++ {
			if seconds == maxSeconds {
				tb.Fatalf("origin %s is not empty", id)
			}
			s.stream(tb)
		}
		command("origin", "ready", id)
	}
}

// BenchmarkMoved compares 200 RTMP sessions that have changed origins with 200 of another commit
// that have not.
func BenchmarkMoved(b *testing.B) {
	const streams = 100
	for _, moves := range []bool{false, true} {
		b.Run("moved="+strconv.FormatBool(moves), func(b *testing.B) {
			compareBuilds(b, func(program string) func() float64 {
				s := startMovableShows(b, program)
				s.open(b, streams)
				s.stream(b)
				if moves && program == peertest.Binary() {
					s.moveAll(b)
				}
				return func() float64 {
					before := cpuTime(b, s.peer.PID())
					s.stream(b)
					return (cpuTime(b, s.peer.PID()) - before).Seconds()
				}
			})
		})
	}
}

func TestMovedSessionsAreSmall(t *testing.T) {
	const streams, limit = 40, 16 // KB
	s := startMovableShows(t, peertest.Binary())
	s.open(t, streams)
	s.stream(t)
	s.moveAll(t)
	withAll := liveHeap(t, s.peer)
	for _, c := range slices.Concat(s.encoders[1:], s.players[1:]) { // one stream keeps what all share, such as the loop
		c.Close()
	}
	waittest.Eventually(t, "one stream is left", func() bool { return s.peer.Metric(t, "srsx_sessions", "") == 2 })
	retained := (withAll - liveHeap(t, s.peer)) / (2 * (streams - 1)) / 1000
	t.Logf("a session retains %.1f KB after a move", retained)
	if retained > limit {
		t.Errorf("want at most %d", limit)
	}
}
