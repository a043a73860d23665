package fetch

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
)

// mediaOf reads a picture of a playlist: a dot lasts 2 s and a comma 1 s, a bar is a discontinuity, and an
// underscore is a segment that has left the playlist.
func mediaOf(picture string) *m3u8.Media {
	listed := strings.TrimLeft(picture, "_")
	head := fmt.Sprintf("#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:%d\n", len(picture)-len(listed))
	lines := strings.NewReplacer("|", "#EXT-X-DISCONTINUITY\n", ".", "#EXTINF:2,\ns\n", ",", "#EXTINF:1,\ns\n", "$", "#EXT-X-ENDLIST\n")

	return new(m3u8.Parse(head + lines.Replace(listed)))
}

func TestShowStartsAtAMarkThatIsSurelyItsOwn(t *testing.T) {
	const unknown = -1

	for _, c := range []struct {
		name        string
		before, now string
		isClosed    bool
		want        int // the number after the hidden segments
	}{
		{"first show", "", "|..", false, 0},
		{"first show, with a burst", "", "|......", false, 0},
		{"first show, whose encoder has returned", "", "|....|..", false, 0},
		{"nothing new yet", "|.....", "|.....", false, unknown},
		{"nothing new after a short show", "|..", "|..", true, unknown},
		{"nothing new after a test picture", "|.....|,", "|.....|,", false, unknown},
		{"one new segment", "|.....", "|.....|.", false, 5},
		{"a burst", "|.....", "|.....|......", false, 5},
		{"after a short show", "|..", "|..|..........", false, 2},
		{"after a test picture", "|.....|,", "|.....|,|..........", false, 6},
		{"the encoder has returned", "|...", "|...|....|..", false, 3},
		{"the last show closes late", "|....", "|....,", false, unknown},
		{"the last show has closed late", "|....", "|....,|.", false, 5},
		{"only its closing segment is left", "|....", "____,|..", false, 5},
		{"a late response", "|....,", "|....", false, unknown},
		{"the playlist has slid on", "|...", "_____...|..", false, 0},
		{"the origin has started again", "|....,", "|..", false, 0},
		{"and has reached the old number", "|..,", "|....", false, 0},
		{"a first look just after the start", "|...|.", "|...|..", false, unknown},
		{"and a second segment", "|...|.", "|...|...", false, 3},
		{"a first look long after the start", "|...|....", "|...|.....", true, 3},
	} {
		known := boundary{isClosed: c.isClosed}
		if before := mediaOf(c.before); c.before != "" {
			known.playlistEnd = endAt(before, before.Next.Segment)
		}

		got := known.advance(mediaOf(c.now))
		if !got.isFound {
			got.next = unknown
		}

		if got.next != c.want {
			t.Errorf("%s: the show starts at segment %d; want %d", c.name, got.next, c.want)
		}
	}
}

func TestRecordingUnderAnotherNameIsNoEarlierShow(t *testing.T) {
	of := period{
		Show: show.Show{ID: "a.1", Began: time.Now()}, fetcher: &Fetcher{Streams: &route.Streams{}},
		stream: lb.Stream{App: "live", Name: "s"}, file: &url.URL{Path: "/vod/s.m3u8"},
	}

	if got := of.findStart(t.Context(), mediaOf("|....$"), boundary{}); got != (boundary{isFound: true}) {
		t.Errorf("the boundary is %+v; want nothing hidden", got)
	}
}
