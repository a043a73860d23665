package fetch

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// SRS and nginx keep a playlist after its publisher has left, and append the next publisher's segments.
// A viewer that starts a channel on demand would begin with the end of the last visit. So a peer notes
// what a playlist has when it first sees it in a visit, and hides those segments.

// maxLeftovers bounds the playlists whose old segments are remembered: a few for each channel.
const maxLeftovers = 4096

// leftovers describes the segments of earlier visits in one playlist. The zero value means that it has none.
type leftovers struct {
	next int           // the sequence number after them
	last time.Duration // the length of the last one
}

// findLeftovers takes all segments for old ones, except the newest that fit into the time on air.
func findLeftovers(media *m3u8.Media, onAir time.Duration) leftovers {
	listed := onAir - 2*media.Target // the rest may be in the segment that is still open

	for _, segment := range slices.Backward(media.Segments) {
		listed -= segment.Duration()
		if listed < 0 {
			return leftovers{next: segment.Sequence + 1, last: segment.Duration()}
		}
	}
	return leftovers{}
}

// areIn reports whether a playlist still has them. An origin may also start again with the same numbers.
func (l leftovers) areIn(media *m3u8.Media) bool {
	return slices.ContainsFunc(media.Segments, func(s m3u8.Segment) bool {
		return s.Sequence == l.next-1 && s.Duration() == l.last
	})
}

// fetchLive is [Fetcher.fetchNow] without the segments of earlier visits. A playlist that has no others
// becomes a 404.
func (f *Fetcher) fetchLive(ctx context.Context, via *session.Session, h hint.Hint, out *http1.OriginRequest) (*http1.Response, lb.Origin, error) {
	if f.Visit == nil || out.Method != http.MethodGet || filename.KindOf(out.URL.Path) != filename.Playlist {
		return f.fetchNow(ctx, via, h, out)
	}

	visit := f.Visit(via.Stream(), via.Origin())
	if visit.ID == 0 {
		return f.fetchNow(ctx, via, h, out)
	}

	// The viewer's own copy may be from an earlier visit too.
	out.Header = out.Header.Without(func(name string) bool { return name == "If-Modified-Since" || name == "If-None-Match" })
	response, origin, err := f.fetchNow(ctx, via, h, out)
	if err != nil {
		return nil, origin, err
	}

	key := Digest(via.Stream().String(), strconv.FormatInt(visit.ID, 10), string(origin.ID), out.URL.Path)
	err = f.hideLeftovers(response, key, visit.OnAir)
	if err != nil {
		response.Close()
		return nil, origin, err
	}
	return response, origin, nil
}

func (f *Fetcher) hideLeftovers(response *http1.Response, key Key, onAir time.Duration) error {
	if response.Status == http.StatusNotFound {
		f.leftovers.ContainsOrAdd(key, leftovers{})
	}
	old, isKnown := f.leftovers.Get(key)
	if response.Status != http.StatusOK || (isKnown && old == leftovers{}) {
		return nil
	}

	text, err := playlist.Peek(response)
	if err != nil {
		return err
	}

	media := m3u8.Parse(string(text))
	if media.Target == 0 { // such as a master playlist
		return nil
	}
	if !isKnown {
		old = findLeftovers(&media, onAir)
		f.leftovers.Add(key, old)
	}
	if !old.areIn(&media) {
		f.leftovers.Add(key, leftovers{})
		return nil
	}

	live := continuity.Cut(string(text), old.next)
	response.SetBody(live)
	response.Header.Del("Etag", "Last-Modified")
	if live == nil {
		response.Status = http.StatusNotFound
	}
	return nil
}
