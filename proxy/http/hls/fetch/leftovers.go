package fetch

import (
	"cmp"
	"context"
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
	"srsx/proxy"
	"srsx/proxy/channel/channelview"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/media/mpd"
	"srsx/proxy/origin/kind"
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

// period is a show or a visit, in the playlist at one address.
type period struct {
	show.Show

	visit   channelview.Visit // counts in place of the show, unless it is zero
	fetcher *Fetcher
	stream  lb.Stream
	file    *url.URL
	host    string
	origin  lb.Origin // zero for this peer's own folder
}

// startOfVisit takes all segments for old ones, except the newest that fit into the time on air. They are no secret.
func (s *period) startOfVisit(media *m3u8.Media) boundary {
	listed := s.visit.OnAir - 2*media.Target // the rest may be in the segment that is still open

	for _, segment := range slices.Backward(media.Segments) {
		listed -= segment.Duration()
		if listed < 0 {
			return boundary{playlistEnd: endAt(media, segment.Sequence+1), isFound: true}
		}
	}

	return boundary{isFound: true}
}

// isOwn is false for a file that only has a similar name or the same master, such as a recording or an advert.
func (s *period) isOwn() bool {
	return link.IsNamedAfter(s.stream, s.file.Path) && s.fetcher.Streams.Shows.Latest(s.stream).ID == s.ID
}

// findStart returns more about the start, if a playlist tells.
func (s *period) findStart(ctx context.Context, media *m3u8.Media, known boundary) boundary {
	if s.visit.ID != 0 {
		return s.startOfVisit(media)
	}
	if media.Ended && !s.isOwn() {
		return boundary{isFound: true}
	}

	var before playlistEnd

	_, err := fmt.Sscan(s.note(ctx), &before.next, &before.last)
	if err == nil {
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

// note returns what the encoder's peer has seen at the address before the show, or "".
func (s *period) note(ctx context.Context) string {
	ext := path.Ext(s.file.Path)
	if !s.isOwn() || s.file.Path != s.usualAddress(ext).Path {
		return ""
	}

	ofHLS, ofDASH, _ := strings.Cut(s.fetcher.Streams.Shows.EndBefore(s.ID, s.origin.ID), ";")
	note := map[string]string{link.NamedPlaylist: ofHLS, link.NamedManifest: ofDASH}[ext]

	// A guard at the origin may answer 404 to this peer, and then does so now too.
	mayHide := !s.fetcher.Streams.ProfileOf(s.origin).NoLogins
	if note == noPlaylist && mayHide && cmp.Or(s.look(ctx, ext), noPlaylist) == noPlaylist {
		return ""
	}

	return note
}

const noPlaylist = "0 0"

func (s *period) usualAddress(ext string) *url.URL {
	file, _ := link.ParseURI("/" + s.stream.App + "/" + s.stream.Name + ext)

	return cmp.Or(file, &url.URL{})
}

// PlaylistEnd implements [show.Origins].
func (f *Fetcher) PlaylistEnd(ctx context.Context, origin lb.Origin, stream lb.Stream, host string) (end string) {
	if profile := f.Streams.ProfileOf(origin); profile.DropsPlaylists || profile.Playlists != kind.ByName {
		return ""
	}

	next := period{fetcher: f, stream: stream, host: host, origin: origin}

	_ = jobs.Attempt(ctx, arrivalTimeout, func(ctx context.Context) error {
		end = next.look(ctx, link.NamedPlaylist) + ";" + next.look(ctx, link.NamedManifest)

		return ctx.Err()
	})

	return strings.TrimSuffix(end, ";")
}

// look returns a note of the playlist or the manifest at the usual address, or "" if the origin does not tell.
func (s *period) look(ctx context.Context, ext string) string {
	f := s.fetcher
	vhost := lb.Stream{VHost: cmp.Or(f.Streams.VHosts.Unlisted(s.host, ""), s.stream.VHost)}
	out := f.Client.Pull(vhost, s.usualAddress(ext), link.ContextParam+"="+link.NewContext(), "")

	text, err := f.readerLike(out, s.origin).readPlaylist(ctx, arrivalTimeout)
	media := m3u8.Parse(string(text))

	switch {
	case errors.Is(err, http1.StatusError(http.StatusNotFound)):
		return noPlaylist
	case err == nil && mpd.IsManifest(text):
		return publicationOf(mpd.Parse(text))
	case err != nil || len(media.Segments) == 0 || media.Target == 0:
		return ""
	}

	end := endAt(&media, media.Next.Segment)

	return fmt.Sprint(end.next, end.last)
}

// hasLeftovers reports whether this peer has to look for old segments. An upstream peer that names the show has done so.
func (s *period) hasLeftovers() bool {
	if (s.Began.IsZero() && s.visit.ID == 0) || s.fetcher.Streams.ProfileOf(s.origin).DropsPlaylists {
		return false
	}

	known, _ := s.fetcher.leftovers.Get(s.key())

	return known != boundary{isFound: true}
}

func (s *period) key() Key {
	vhost := s.fetcher.Streams.VHosts.Unlisted(s.host, "")

	return Digest(string(s.ID), strconv.FormatInt(s.visit.ID, 10), string(s.origin.ID), vhost, s.file.Path)
}

// cut returns a playlist without its old segments, or nil if it has no others.
func (s *period) cut(ctx context.Context, text []byte) []byte {
	if !s.hasLeftovers() {
		return text
	}

	media := m3u8.Parse(string(text))
	if len(media.Segments) == 0 || media.Target == 0 { // such as a master playlist
		return text
	}

	known, _ := s.fetcher.leftovers.Get(s.key())
	if !known.isFound {
		known = s.findStart(ctx, &media, known)
	}
	if known.isFound && known.isBehind(&media) {
		known = boundary{isFound: true}
	}

	s.fetcher.leftovers.Add(s.key(), known)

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
	of := period{Show: r.fetcher.Streams.Shows.Find(r.Tracked.Show), fetcher: r.fetcher, stream: r.Tracked.Stream, file: file, host: r.Host, origin: r.Origin}

	return of.cut(ctx, text)
}

// ReadStatic returns that part of a playlist in this peer's own folder. It waits for a segment as a poll does.
func (f *Fetcher) ReadStatic(ctx context.Context, permit *proxy.Permit, files fs.FS, name string, stream lb.Stream, of show.Show) ([]byte, error) {
	permit.RequireViewer(stream)

	own := period{Show: of, fetcher: f, stream: stream, file: &url.URL{Path: "/" + name}}

	for began := time.Now(); ; {
		whole, err := fs.ReadFile(files, name)
		if err != nil {
			return nil, route.ErrNoSegment
		}

		if text := own.cut(ctx, whole); text != nil {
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

// hideLeftovers cuts earlier visits and shows from the response. A playlist that has nothing else becomes a 404, and
// patience is how long to wait for more. A substitute has no earlier shows any more.
func (p *Poll) hideLeftovers(ctx context.Context) (patience time.Duration, err error) {
	response := p.Response

	of := period{fetcher: p.Fetcher, stream: p.Tracked.Stream, file: p.File, host: p.out.Host, origin: p.Origin}
	if !p.isSubstitute {
		of.Show = p.Show
	}
	if visit := p.Fetcher.Visit(of.stream, p.Origin); of.ID == "" || (of.IsOver && visit.OnAir == 0) { // else it is that show
		of.visit = visit
	}
	if of.visit.ID != 0 && response.Status == http.StatusNotFound {
		p.Fetcher.leftovers.ContainsOrAdd(of.key(), boundary{isFound: true})
	}

	isManifest := p.isGuardedManifest()
	if response.Status != http.StatusOK || p.out.Method == http.MethodHead || (!isManifest && !of.hasLeftovers()) {
		return 0, nil
	}

	whole, err := peekPlaylist(response)
	if err != nil {
		return 0, err
	}

	text := of.cut(ctx, whole)
	if isManifest && !of.takeManifest(ctx, whole) {
		text = nil
		patience = maxFirstSegmentWait
	} else if text == nil && of.visit.ID == 0 {
		patience = patienceFor(whole)
	}

	response.SetBody(text)
	response.Header.Del("Etag", "Last-Modified")
	if text == nil {
		response.Status = http.StatusNotFound
	}

	return patience, nil
}
