package fetch

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/channel/channelview"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/srs"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

// SRS and nginx keep a playlist after its publisher has left, and append the next publisher's segments. A guest
// would begin with the end of the last show, and the viewer of a channel on demand with the end of the last visit.
//
// No clock tells the shows apart. A segment is of the present show if the playlist did not have it at some time after
// that show began, and so is all since the discontinuity before it. The encoder's peer has looked at the usual address
// before the origin got any media. For any other playlist, a peer goes by its own first look, and waits for more.

const (
	// maxLeftovers bounds the playlists whose old segments are remembered. It finds those of others again.
	maxLeftovers = 1 << 16
	// closingTime is how long after the start of a show an origin may still add the last segment of the one before.
	closingTime = 10 * time.Second
	// notingTime is how long after that start a response may still be older than the look of the encoder's peer.
	notingTime = 4 * arrivalTimeout
)

// playlistEnd is where a playlist has ended at some time. The zero value means that it had no segment.
type playlistEnd struct {
	next int    // the sequence number after its last segment
	last uint32 // a checksum of that segment's name and duration
}

// endAt returns the end before a sequence number, which is zero unless the segment before is listed.
func endAt(media *m3u8.Media, next int) playlistEnd {
	i := next - 1 - media.Segments[0].Sequence
	if i < 0 || i >= len(media.Segments) {
		return playlistEnd{}
	}

	name, _, _ := strings.Cut(media.Segments[i].URI, "?")

	return playlistEnd{next, crc32.ChecksumIEEE(fmt.Append(nil, path.Base(name), media.Segments[i].Duration()))}
}

// isBehind reports whether a playlist has slid on from there, or has started again. A response that lacks only the
// last segment may just be late.
func (e playlistEnd) isBehind(media *m3u8.Media) bool {
	return e.next == 0 || (media.Next.Segment != e.next-1 && endAt(media, e.next) != e)
}

// boundary is what a peer knows of the start of a show or a visit in one playlist.
type boundary struct {
	playlistEnd // of the old segments, or else at the first look

	isFound  bool
	isClosed bool // at that look, the show before had its last segment already
}

// advance finds the start if the playlist has a segment that surely is of the present show.
func (b boundary) advance(media *m3u8.Media) boundary {
	first := media.Segments[0].Sequence
	if b.next == 0 || (b.isBehind(media) && first != b.next) {
		return boundary{isFound: true}
	}

	added := media.Segments[min(b.next-first, len(media.Segments)):]
	if len(added) == 0 || (len(added) == 1 && !added[0].Marked && !b.isClosed) {
		return b
	}

	start := min(b.next+1, media.Next.Segment-1)
	for start > first && !media.Segments[start-first].Marked {
		start--
	}

	return boundary{playlistEnd: endAt(media, start), isFound: true}
}

// period is a show or a visit.
type period interface {
	// findStart returns more about its start, if a playlist tells.
	findStart(ctx context.Context, media *m3u8.Media, known boundary) boundary
}

// visitTime is how long an origin has had a visit at least.
type visitTime time.Duration

// findStart takes all segments for old ones, except the newest that fit into the time on air. They are no secret.
func (onAir visitTime) findStart(_ context.Context, media *m3u8.Media, _ boundary) boundary {
	listed := time.Duration(onAir) - 2*media.Target // the rest may be in the segment that is still open

	for _, segment := range slices.Backward(media.Segments) {
		listed -= segment.Duration()
		if listed < 0 {
			return boundary{playlistEnd: endAt(media, segment.Sequence+1), isFound: true}
		}
	}

	return boundary{isFound: true}
}

// showAt is a show in the playlist at one address.
type showAt struct {
	show.Show

	fetcher *Fetcher
	stream  lb.Stream
	file    *url.URL
	host    string
	origin  lb.Origin // zero for this peer's own folder
}

func (s showAt) findStart(ctx context.Context, media *m3u8.Media, known boundary) boundary {
	isOwn := link.IsNamedAfter(s.stream, s.file.Path) && s.fetcher.Streams.Shows.Latest(s.stream).ID == s.ID
	if media.Ended && !isOwn { // a recording or an advert, which only has a similar name or the same master
		return boundary{isFound: true}
	}

	if before, isNoted := s.notedEnd(ctx); isOwn && isNoted {
		isShorter := media.First == 0 && media.Next.Segment < before.next
		if isShorter && time.Since(s.Began) > notingTime { // so the origin has started again
			return boundary{isFound: true}
		}

		found := boundary{playlistEnd: before}.advance(media)
		if found.isFound && found.next < before.next && !before.isBehind(media) { // the origin marks no publisher
			found.playlistEnd = before
		}

		return found
	}

	if media.Ended && s.IsOver { // it will not grow
		known = boundary{playlistEnd: endAt(media, media.Next.Segment-1), isClosed: true}
	} else if known.next == 0 {
		known = boundary{playlistEnd: endAt(media, media.Next.Segment), isClosed: time.Since(s.Began) > closingTime}
	}

	return known.advance(media)
}

// notedEnd returns where the playlist ended before the show, if the encoder's peer has seen that.
func (s showAt) notedEnd(ctx context.Context) (end playlistEnd, isNoted bool) {
	f := s.fetcher
	_, err := fmt.Sscan(f.Streams.Shows.EndBefore(s.ID, s.origin.ID), &end.next, &end.last)
	if err != nil || s.file.Path != namedPlaylist(s.stream).Path {
		return end, false
	}

	// A guard at another kind of origin may answer 404 to this peer, and then does so now too.
	_, isSRS := f.Streams.ProfileOf(s.origin).Kind.(srs.Kind)

	return end, end.next > 0 || isSRS || cmp.Or(f.PlaylistEnd(ctx, s.origin, s.stream, s.host), noPlaylist) != noPlaylist
}

const noPlaylist = "0 0"

func namedPlaylist(stream lb.Stream) *url.URL {
	file, _ := link.ParseURI("/" + stream.App + "/" + stream.Name + link.NamedPlaylist)

	return cmp.Or(file, &url.URL{})
}

// PlaylistEnd implements [show.Origins].
func (f *Fetcher) PlaylistEnd(ctx context.Context, origin lb.Origin, stream lb.Stream, host string) string {
	if profile := f.Streams.ProfileOf(origin); profile.DropsPlaylists || profile.Playlists != kind.ByName {
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, arrivalTimeout)
	defer cancel()

	stream.VHost = cmp.Or(f.Streams.VHosts.Unlisted(host, ""), stream.VHost)
	out := f.Client.Pull(stream, namedPlaylist(stream), link.ContextParam+"="+strings.ToLower(rand.Text()[:8]), "")

	text, err := f.readerLike(out, origin).readPlaylist(ctx, arrivalTimeout)
	if errors.Is(err, http1.StatusError(http.StatusNotFound)) {
		return noPlaylist
	}

	media := m3u8.Parse(string(text))
	if err != nil || len(media.Segments) == 0 || media.Target == 0 {
		return ""
	}

	end := endAt(&media, media.Next.Segment)

	return fmt.Sprint(end.next, end.last)
}

// hasLeftovers reports whether this peer has to look for earlier shows. An upstream peer that names the show has done so.
func (s showAt) hasLeftovers() bool {
	if s.Began.IsZero() || s.fetcher.Streams.ProfileOf(s.origin).DropsPlaylists {
		return false
	}

	return s.fetcher.mayHaveLeftovers(s.key())
}

func (s showAt) key() Key {
	return Digest(string(s.ID), string(s.origin.ID), s.fetcher.Streams.VHosts.Unlisted(s.host, ""), s.file.Path)
}

func (f *Fetcher) mayHaveLeftovers(key Key) bool {
	known, _ := f.leftovers.Get(key)

	return known != boundary{isFound: true}
}

// cutLeftovers returns a playlist without its old segments, or nil if it has no others.
func (f *Fetcher) cutLeftovers(ctx context.Context, text []byte, key Key, of period) []byte {
	media := m3u8.Parse(string(text))
	if len(media.Segments) == 0 || media.Target == 0 { // such as a master playlist
		return text
	}

	known, _ := f.leftovers.Get(key)
	if !known.isFound {
		known = of.findStart(ctx, &media, known)
	}
	if known.isFound && known.isBehind(&media) {
		known = boundary{isFound: true}
	}

	f.leftovers.Add(key, known)

	switch {
	case !known.isFound:
		return nil
	case known.next == 0:
		return text
	default:
		return continuity.Cut(string(text), known.next)
	}
}

// withinShow returns the part of the playlist at an address that is of the reader's show, or nil.
func (r *reader) withinShow(ctx context.Context, text []byte, file *url.URL) []byte {
	of := showAt{Show: r.fetcher.Streams.Shows.Find(r.Tracked.Show), fetcher: r.fetcher, stream: r.Tracked.Stream, file: file, host: r.Host, origin: r.origin}
	if !of.hasLeftovers() {
		return text
	}

	return r.fetcher.cutLeftovers(ctx, text, of.key(), of)
}

// ReadStatic returns that part of a playlist in this peer's own folder. It waits for a segment as a poll does.
func (f *Fetcher) ReadStatic(ctx context.Context, files fs.FS, name string, stream lb.Stream, of show.Show) ([]byte, error) {
	own := reader{Source: admit.Source{Tracked: continuity.Request{Stream: stream, Show: of.ID}}, fetcher: f}

	for began := time.Now(); ; {
		whole, err := fs.ReadFile(files, name)
		if err != nil {
			return nil, route.ErrNoSegment
		}

		if text := own.withinShow(ctx, whole, &url.URL{Path: "/" + name}); text != nil {
			return text, nil
		}

		isPatient := !of.IsOver && time.Since(began) < patienceFor(whole) && jobs.Sleep(ctx, firstSegmentInterval)
		if !isPatient {
			return nil, route.ErrNoSegment
		}
	}
}

func patienceFor(playlist []byte) time.Duration {
	return min(max(3*m3u8.Parse(string(playlist)).Target, minFirstSegmentWait), maxFirstSegmentWait)
}

// visitAt returns the visit of the poll's stream, which is zero for any but a channel on demand.
func (p *Poll) visitAt(origin lb.Origin) channelview.Visit {
	if p.Fetcher.Visit == nil {
		return channelview.Visit{}
	}

	return p.Fetcher.Visit(p.Via.Key.Stream, origin)
}

// hideLeftovers cuts earlier visits and shows from the response. A playlist that has nothing else becomes a 404, and
// patience is how long to wait for more. A substitute has no earlier shows any more.
func (p *Poll) hideLeftovers(ctx context.Context, isSubstitute bool) (patience time.Duration, err error) {
	f := p.Fetcher
	response := p.Response
	of := showAt{Show: p.Show, fetcher: f, stream: p.Tracked.Stream, file: p.File, host: p.out.Host, origin: p.Origin}
	hasShows := !isSubstitute && of.hasLeftovers()

	var visitKey Key
	visit := p.visitAt(p.Origin)
	if visit.ID != 0 {
		visitKey = Digest(p.Tracked.Playlist, strconv.FormatInt(visit.ID, 10), string(p.Origin.ID))
	}
	if visit.ID != 0 && response.Status == http.StatusNotFound {
		f.leftovers.ContainsOrAdd(visitKey, boundary{isFound: true})
	}

	hasVisits := visit.ID != 0 && f.mayHaveLeftovers(visitKey)
	if response.Status != http.StatusOK || p.out.Method == http.MethodHead || (!hasShows && !hasVisits) {
		return 0, nil
	}

	whole, err := peekPlaylist(response)
	if err != nil {
		return 0, err
	}

	text := whole
	if hasShows {
		text = f.cutLeftovers(ctx, text, of.key(), of)
	}
	if text == nil {
		patience = patienceFor(whole)
	}
	if hasVisits {
		text = f.cutLeftovers(ctx, text, visitKey, visitTime(visit.OnAir))
	}

	response.SetBody(text)
	response.Header.Del("Etag", "Last-Modified")
	if text == nil {
		response.Status = http.StatusNotFound
	}

	return patience, nil
}
