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
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

// SRS and nginx keep a playlist after its publisher has left, and append the next publisher's segments.
// A guest would begin with the end of the last show, and the viewer of a channel on demand with the end of the last
// visit. So a peer notes what is old when it first sees a playlist in a show or visit, and hides those segments.

// maxLeftovers bounds the playlists whose old segments are remembered. It finds those of others again.
const maxLeftovers = 1 << 16

// slowestEncoder is how many seconds an encoder is taken to need at most for one second of media.
const slowestEncoder = 4

// leftovers describes the segments of earlier shows or visits in one playlist. The zero value means that it has none.
type leftovers struct {
	next int           // the sequence number after them
	last time.Duration // the length of the last one
}

// airTime tells the old segments of a playlist from those that were written while on air.
type airTime interface {
	findLeftovers(media *m3u8.Media) leftovers
}

// visitTime is how long an origin has had a visit at least.
type visitTime time.Duration

// findLeftovers takes all segments for old ones, except the newest that fit into the time on air.
func (onAir visitTime) findLeftovers(media *m3u8.Media) leftovers {
	listed := time.Duration(onAir) - 2*media.Target // the rest may be in the segment that is still open

	for _, segment := range slices.Backward(media.Segments) {
		listed -= segment.Duration()
		if listed < 0 {
			return leftovers{next: segment.Sequence + 1, last: segment.Duration()}
		}
	}
	return leftovers{}
}

// showTime is the time for which an origin has had a show.
type showTime struct {
	finder route.Finder
	stream lb.Stream
	origin lb.OriginID
	began  time.Time
	isOwn  bool // the playlist is at the address of the stream that has the show
}

// findLeftovers looks for the show's first segment. That is the first of the playlist, or has the discontinuity with
// which origins mark a new publisher, and the media from there on fits best into the time on air. If none fits, all
// segments count as old.
func (t showTime) findLeftovers(media *m3u8.Media) leftovers {
	if media.Ended && !t.isOwn { // a recording or an advert, which only has a similar name or the same master
		return leftovers{}
	}

	history := t.finder.History(t.stream)
	arrived := t.arrival(history)
	onAir := time.Since(arrived)

	// A publisher may start with a burst, and after a move it repeats a GOP. But just after another show, an
	// allowance for that would let a short one pass for the start of this one.
	limit := onAir + onAir/100 + time.Second
	followsShow := slices.ContainsFunc(history, t.isOfEarlierShow)
	switch {
	case !followsShow:
		limit += 3 * media.Longest
	case arrived.After(t.began) || onAir > 2*media.Longest+time.Second:
		limit += media.Longest
	}

	// The fit misleads if the encoder is slow or the last show was short. So the last mark wins while an earlier show
	// may be listed, even though it may be from the encoder's return.
	takesLastMark := followsShow && onAir < slowestEncoder*time.Duration(len(media.Segments))*media.Longest

	first := len(media.Segments)
	var listed, best time.Duration
	for i, segment := range slices.Backward(media.Segments) {
		listed += segment.Duration()
		isTestPicture := takesLastMark && segment.Marked && listed < media.Longest*3/4 // cut short by its encoder's leaving
		if listed > limit || isTestPicture {
			break
		}

		distance := (onAir - media.Longest/2 - listed).Abs() // on average, half a segment is still open
		isBetter := first == len(media.Segments) || (distance < best && !takesLastMark)
		if (i == 0 || segment.Marked) && isBetter {
			first = i
			best = distance
		}
	}

	if first == 0 {
		return leftovers{}
	}

	last := media.Segments[first-1]

	return leftovers{next: last.Sequence + 1, last: last.Duration()}
}

func (t showTime) isOfEarlierShow(e lb.Event) bool {
	return (e.Kind == lb.StreamPublished && e.At.Before(t.began)) || e.Kind == lb.StreamUnpublish
}

// arrival returns when the origin has got the show, which may have begun elsewhere.
func (t showTime) arrival(history []lb.Event) time.Time {
	arrivals := []lb.EventKind{lb.StreamPlaced, lb.StreamReplaced, lb.StreamMoved, lb.CopyJoining}
	for _, e := range slices.Backward(history) {
		isDuringShow := e.At.After(t.began.Add(time.Second)) && e.At.Before(time.Now()) // the log's clock may be ahead
		if isDuringShow && e.Origin == t.origin && slices.Contains(arrivals, e.Kind) {
			return e.At
		}
	}

	return t.began
}

// hideEarlierShows cuts the segments of earlier shows from an origin's response for a playlist. A playlist that has
// no others becomes a 404.
func (f *Fetcher) hideEarlierShows(response *http1.Response, of continuity.Request, origin *lb.Origin, latest show.Show) error {
	isNamedUpstream := latest.Began.IsZero() // which has hidden them
	if isNamedUpstream || f.Streams.ProfileOf(*origin).DropsPlaylists {
		return nil
	}

	key := Digest(of.Playlist, string(latest.ID), string(origin.ID))

	return f.hideLeftovers(response, key, f.showTimeOf(of.Stream, of.Path, origin.ID, latest))
}

func (f *Fetcher) showTimeOf(stream lb.Stream, file string, origin lb.OriginID, latest show.Show) showTime {
	isOwn := filename.IsNamedAfter(stream, file) && f.Streams.Shows.Latest(stream).ID == latest.ID

	return showTime{finder: f.Streams.Finder, stream: stream, origin: origin, began: latest.Began, isOwn: isOwn}
}

// WithoutEarlierShows is hideEarlierShows for a playlist in this peer's own folder. It returns nil in place of a 404.
func (f *Fetcher) WithoutEarlierShows(text []byte, stream lb.Stream, name string, latest show.Show) []byte {
	live, _ := f.cutLeftovers(text, Digest(name, string(latest.ID)), f.showTimeOf(stream, "/"+name, "", latest))

	return live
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
	if response.Status == http.StatusNotFound {
		f.leftovers.ContainsOrAdd(key, leftovers{})
	}

	err = f.hideLeftovers(response, key, visitTime(visit.OnAir))
	if err != nil {
		response.Close()
		return nil, origin, err
	}
	return response, origin, nil
}

func (f *Fetcher) hideLeftovers(response *http1.Response, key Key, onAir airTime) error {
	old, isKnown := f.leftovers.Get(key)
	if response.Status != http.StatusOK || (isKnown && old == leftovers{}) {
		return nil
	}

	text, err := playlist.Peek(response)
	if err != nil {
		return err
	}

	live, isCut := f.cutLeftovers(text, key, onAir)
	if !isCut {
		return nil
	}

	response.SetBody(live)
	response.Header.Del("Etag", "Last-Modified")
	if live == nil {
		response.Status = http.StatusNotFound
	}
	return nil
}

// cutLeftovers returns a playlist without its old segments, or nil if it has no others.
func (f *Fetcher) cutLeftovers(text []byte, key Key, onAir airTime) (live []byte, isCut bool) {
	media := m3u8.Parse(string(text))
	if len(media.Segments) == 0 || media.Target == 0 { // such as a master playlist
		return text, false
	}

	old, isKnown := f.leftovers.Get(key)
	if !isKnown {
		old = onAir.findLeftovers(&media)
		f.leftovers.Add(key, old)
	}
	if !old.areIn(&media) {
		f.leftovers.Add(key, leftovers{})
		return text, false
	}

	return continuity.Cut(string(text), old.next), true
}
