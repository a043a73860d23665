package agent_test

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync"

	"srsx/test/kit/origintest"
)

// showOrigin writes the HLS and DASH files of live/room as SRS does: they stay after the publisher has left, and the
// next show uses their names. The body of each segment and key names its show.
type showOrigin struct {
	*origintest.Origin

	hasContexts bool // it leads each viewer through a master playlist, as SRS does

	mu      sync.Mutex     // guards the rest
	files   map[string]int // the show of each
	listed  []string       // the lines of each segment
	writing int            // a show, or 0
	first   int            // the number of its first segment
	last    int            // the show that the manifest is of
	refusal int            // the status for all viewers, or 0
}

// outsider is the address that the origin's own guard refuses, with 404.
const outsider = "192.0.2.99"

// manifest takes a show, its first segment and the number of further ones. The origin's clock is far ahead.
const manifest = `<MPD type="dynamic" availabilityStartTime="2100-01-01T00:00:%02dZ"><Period><AdaptationSet>
<SegmentTemplate media="room/video-$Number$.m4s" startNumber="%d"><SegmentTimeline><S d="1" r="%d"/></SegmentTimeline></SegmentTemplate>
</AdaptationSet></Period></MPD>`

func (o *showOrigin) answer(w http.ResponseWriter, r *http.Request) bool {
	if !strings.HasPrefix(r.URL.Path, "/live/") {
		return false
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	show, isFile := o.files[path.Base(r.URL.Path)]
	isManifest := r.URL.Path == "/live/room.mpd"
	isPlaylist := (isManifest || r.URL.Path == "/live/room.m3u8") && len(o.listed) > 0

	switch {
	case o.refusal != 0:
		w.WriteHeader(o.refusal)
	case strings.HasPrefix(r.Header.Get("X-Forwarded-For"), outsider), !isFile && !isPlaylist:
		w.WriteHeader(http.StatusNotFound)
	case isFile:
		_, _ = fmt.Fprintf(w, "show %d", show)
	case isManifest:
		_, _ = fmt.Fprintf(w, manifest, o.last, o.first, len(o.listed)-o.first-1)
	case o.hasContexts && !r.URL.Query().Has("hls_ctx"):
		_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n/live/room.m3u8?hls_ctx=c&%s\n", r.URL.RawQuery)
	default:
		_, _ = fmt.Fprint(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:0\n", strings.Join(o.listed, ""))
	}

	return true
}

// write adds a segment of a show. Before the first one, the origin may start again at 0.
func (o *showOrigin) write(show int, startsAgain bool) { //nolint:revive // the bool is drawn
	o.mu.Lock()
	defer o.mu.Unlock()

	tags := ""
	if o.writing != show {
		if startsAgain {
			o.listed = nil
		}

		key := fmt.Sprintf("room-%d.key", len(o.listed))
		o.files[key] = show
		o.writing = show
		o.last = show
		o.first = len(o.listed)
		tags = "#EXT-X-DISCONTINUITY\n#EXT-X-KEY:METHOD=AES-128,URI=\"" + key + "\"\n"
	}

	o.addSegment(tags + "#EXTINF:1,\n")
}

func (o *showOrigin) addSegment(tags string) {
	name := fmt.Sprintf("room-%d.ts", len(o.listed))
	o.files[name] = o.writing
	o.files[fmt.Sprintf("video-%d.m4s", len(o.listed))] = o.writing
	o.listed = append(o.listed, tags+name+"\n")
}

// stop closes the last segment, which is shorter than the others.
func (o *showOrigin) stop() {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.writing != 0 {
		o.addSegment("#EXTINF:0.5,\n")
	}

	o.writing = 0
}

func (o *showOrigin) refuseAll(status int) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.refusal = status
}

func (o *showOrigin) deleteSegments() {
	o.mu.Lock()
	defer o.mu.Unlock()

	clear(o.files)
}

func (o *showOrigin) firstSegment() string {
	o.mu.Lock()
	defer o.mu.Unlock()

	return fmt.Sprintf("room-%d.ts", o.first)
}
