package fetch

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
)

type history struct {
	route.Finder

	events []lb.Event
}

func (h history) History(lb.Stream) []lb.Event { return h.events }

func TestShowStartsAtTheMarkThatFitsItsTimeOnAir(t *testing.T) {
	for _, c := range []struct {
		name     string
		segments string // a dot lasts 2 s and a comma 1 s, and a bar is a discontinuity
		onAir    time.Duration
		movedAgo time.Duration
		want     int // the first segment of the show
	}{
		{"first show", "|..", 5 * time.Second, 0, 0},
		{"first show, with a burst", "|...", time.Second, 0, 0},
		{"first show since the peer has started", "|.....", time.Second, 0, 5},
		{"nothing new yet", "|.....", time.Second, 0, 5},
		{"nothing new after a short show", "|..", 2 * time.Second, 0, 2},
		{"one new segment", "|.....|.", 3 * time.Second, 0, 5},
		{"after a short show", "|..|..........", 21 * time.Second, 0, 2},
		{"nothing new after a test picture", "|.....|,", time.Second, 0, 6},
		{"after a test picture", "|.....|,|..........", 23 * time.Second, 0, 6},
		{"a slow encoder after a short show", "|....|.....", 20 * time.Second, 0, 4},
		{"first show, whose encoder has returned", "|....|..", 14 * time.Second, 0, 0},
		{"the encoder may have returned", "|...|....|..", 14 * time.Second, 0, 7},
		{"the encoder has sent a burst", "|.....", 8 * time.Second, 0, 0},
		{"the playlist has slid on", "...|..", time.Hour, 0, 0},
		{"moved to the origin of an earlier show", "|.....|..", time.Hour, 3 * time.Second, 5},
		{"moved there, with nothing new yet", "|.....", time.Hour, time.Second, 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			text := strings.NewReplacer("|", "#EXT-X-DISCONTINUITY\n", ".", "#EXTINF:2,\ns\n", ",", "#EXTINF:1,\ns\n").Replace(c.segments)
			media := m3u8.Parse("#EXTM3U\n#EXT-X-TARGETDURATION:2\n" + text)
			moves := history{events: []lb.Event{{At: time.Now().Add(-c.movedAgo), Kind: lb.CopyJoining, Origin: "o"}}}
			if !strings.HasPrefix(c.name, "first show") {
				moves.events = append(moves.events, lb.Event{Kind: lb.StreamUnpublish})
			}

			got := showTime{finder: moves, origin: "o", began: time.Now().Add(-c.onAir)}.findLeftovers(&media)
			if got.next != c.want {
				t.Errorf("%s: the show starts at segment %d; want %d", c.name, got.next, c.want)
			}
		})
	}
}

func TestRecordingUnderAnotherNameIsNoEarlierShow(t *testing.T) {
	media := m3u8.Parse("#EXTM3U\n#EXT-X-TARGETDURATION:2\n" + strings.Repeat("#EXTINF:2,\ns\n", 100) + "#EXT-X-ENDLIST\n")

	for isOwn, want := range map[bool]int{true: 100, false: 0} {
		got := showTime{finder: history{}, began: time.Now(), isOwn: isOwn}.findLeftovers(&media)
		if got.next != want {
			t.Errorf("at the stream's own address: %v; %d segments are hidden, want %d", isOwn, got.next, want)
		}
	}
}
