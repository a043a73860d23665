package hls

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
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
func findLeftovers(playlist *m3u8.Media, onAir time.Duration) leftovers {
	listed := onAir - 2*playlist.Target // the rest may be in the segment that is still open

	for _, segment := range slices.Backward(playlist.Segments) {
		listed -= segment.Duration()
		if listed < 0 {
			return leftovers{next: segment.Sequence + 1, last: segment.Duration()}
		}
	}
	return leftovers{}
}

// areIn reports whether a playlist still has them. An origin may also start again with the same numbers.
func (l leftovers) areIn(playlist *m3u8.Media) bool {
	return slices.ContainsFunc(playlist.Segments, func(s m3u8.Segment) bool {
		return s.Sequence == l.next-1 && s.Duration() == l.last
	})
}

// fetchLive is [Server.fetchNow] without the segments of earlier visits. A playlist that has no others
// becomes a 404.
func (s *Server) fetchLive(ctx context.Context, via *session, h hint, out *http1.OriginRequest) (*http1.Response, lb.Origin, error) {
	if s.config.Visit == nil || out.Method != http.MethodGet || kindOf(out.URL.Path) != playlistFile {
		return s.fetchNow(ctx, via, h, out)
	}

	visit := s.config.Visit(via.key.stream, via.Origin())
	if visit.ID == 0 {
		return s.fetchNow(ctx, via, h, out)
	}

	out.Header.Del("If-Modified-Since") // the viewer's own copy may be from an earlier visit too
	out.Header.Del("If-None-Match")
	response, origin, err := s.fetchNow(ctx, via, h, out)
	if err != nil {
		return nil, origin, err
	}

	key := digest(via.key.stream.String(), strconv.FormatInt(visit.ID, 10), string(origin.ID), out.URL.Path)
	err = s.hideLeftovers(response, key, visit.OnAir)
	if err != nil {
		response.Close()
		return nil, origin, err
	}
	return response, origin, nil
}

func (s *Server) hideLeftovers(response *http1.Response, key fileKey, onAir time.Duration) error {
	if response.Status == http.StatusNotFound {
		s.leftovers.ContainsOrAdd(key, leftovers{})
	}
	old, isKnown := s.leftovers.Get(key)
	if response.Status != http.StatusOK || (isKnown && old == leftovers{}) {
		return nil
	}

	text, err := peekPlaylist(response)
	if err != nil {
		return err
	}

	playlist := m3u8.Parse(string(text))
	if playlist.Target == 0 { // such as a master playlist
		return nil
	}
	if !isKnown {
		old = findLeftovers(&playlist, onAir)
		s.leftovers.Add(key, old)
	}
	if !old.areIn(&playlist) {
		s.leftovers.Add(key, leftovers{})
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
