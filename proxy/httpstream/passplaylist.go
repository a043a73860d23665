package httpstream

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/httpstream/continuity"
)

// playlistCall is one viewer's request for a playlist at a peer without a cache.
type playlistCall struct {
	server  *Server
	w       *reply
	r       *http.Request
	stream  lb.Stream
	tracked continuity.Request
	viewer  *viewer // nil: no origin can be had
	retried bool    // after errNewContext

	header http.Header // for the viewer
	own    []string    // endpoints of the origin that has answered
}

// servePlaylist fetches a playlist from where its stream is now, and puts the hints into it.
func (s *Server) servePlaylist(w *reply, r *http.Request) {
	stream, err := s.streamOfPlaylist(r)
	if err != nil {
		s.turnAway(w, r, err)
		return
	}
	ctx := r.Context()
	c := playlistCall{server: s, w: w, r: r, stream: stream, tracked: trackedViewer(stream, r)}
	if c.viewer, err = s.enter(r, proxy.Request{Stream: stream}); err != nil {
		if !c.standIn(ctx, lb.Origin{}, 0, err) {
			s.turnAway(w, r, err)
		}
		return
	}
	defer s.viewers.leave(c.viewer)
	if err = c.fetch(ctx); err != nil && !c.standIn(ctx, lb.Origin{}, 0, err) {
		s.finish(w, r, c.viewer, err)
	}
}

// standIn reports whether the viewer has got the last playlist; see [Server.standIn].
func (c *playlistCall) standIn(ctx context.Context, origin lb.Origin, status int, err error) bool {
	if c.w.begun {
		return false
	}
	sections := c.server.standIn(ctx, c.tracked, origin, status, err)
	if sections != nil {
		c.header = madeHeader()
		_ = c.sendSections(sections) // only writing fails, and that ends the connection
	}
	return sections != nil
}

// madeHeader is that of a playlist which no origin has written.
func madeHeader() http.Header {
	return http.Header{"Content-Type": {"application/vnd.apple.mpegurl"}, "Cache-Control": {"private, no-cache"}}
}

// errNewContext means that SRS did not know the viewer's hls_ctx. It knows it now.
var errNewContext = errors.New("origin answers a context with a master playlist")

func (c *playlistCall) fetch(ctx context.Context) error {
	err := c.fetchOnce(ctx)
	if errors.Is(err, errNewContext) {
		c.retried = true
		err = c.fetchOnce(ctx)
	}
	return err
}

func (c *playlistCall) fetchOnce(ctx context.Context) error {
	s, v := c.server, c.viewer
	r := withQuery(c.r, s.originQuery(c.tracked, v.session.Origin(), withoutHint(c.r.URL.RawQuery)))
	response, origin, err := s.fetch(r, v.session, nil, s.patience(r, v))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch status := response.StatusCode; {
	case c.standIn(ctx, origin, status, nil):
		return nil
	case status >= http.StatusBadRequest:
		s.viewers.drop(v, refusedBy(status)) // nothing is there to hold
		s.passError(c.w, response)
		return nil
	case status != http.StatusOK:
		return s.passOn(c.w, response, v.session)
	case r.Method == http.MethodHead:
		describeRewritten(response.Header)
		return s.passOn(c.w, response, v.session)
	default:
		return c.pass(ctx, answer{Response: response, origin: origin, viewer: v})
	}
}

// errPlaylist refuses a playlist that is longer than any sensible one.
var errPlaylist = errors.New("playlist too long")

// maxPlaylist bounds a playlist: the longest sensible one, a day of two second
// segments, has about two megabytes.
const maxPlaylist = 4 << 20 // bytes

// pass sends the body of an origin's answer on.
func (c *playlistCall) pass(ctx context.Context, a answer) error {
	s := c.server
	if a.ContentLength > maxPlaylist {
		return errPlaylist
	}
	body, err := uncompressed(a.Response)
	if err != nil {
		return err
	}
	limited := &io.LimitedReader{R: body, N: maxPlaylist + 1}
	lines := s.pools.lines(limited)
	defer s.pools.putLines(lines)
	if !isPlaylist(lines) { // another page, or compressed in a way that we do not read
		limited.N = math.MaxInt64
		a.Body = io.NopCloser(lines)
		return s.passOn(c.w, a.Response, a.viewer.session)
	}
	describeRewritten(a.Header)
	c.header, c.own = make(http.Header), a.origin.Endpoints.HTTP
	s.passHeader(c.header, a.Response)
	text, err := lines.Peek(lines.Size())
	switch {
	case errors.Is(err, io.EOF):
		return c.passWhole(ctx, a, text)
	case err != nil:
		return cutShort(err)
	}
	if err = c.passLong(ctx, a, lines); limited.N == 0 && !errors.Is(err, proxy.ErrSlow) {
		return errPlaylist
	}
	return err
}

// longPlaylists is the memory for long playlists of streams that have not moved, in bytes.
const longPlaylists = 6 << 20

// passLong sends a playlist that does not fit a buffer. It is read whole if it needs other
// numbers, or if there is room. Else it passes line by line, and other requests keep track of it.
func (c *playlistCall) passLong(ctx context.Context, a answer, body io.Reader) error {
	s, origin, size := c.server, fingerprintOf(a.origin), a.ContentLength
	if size < 0 {
		size = maxPlaylist
	}
	_, renumbered, known := s.playlists.Offset(c.tracked, origin)
	whole := renumbered || !known
	if !whole && s.long.TryAcquire(size) {
		defer s.long.Release(size)
		whole = true
	}
	if whole {
		text, err := io.ReadAll(body)
		if err != nil {
			return cutShort(err)
		}
		if len(text) <= maxPlaylist {
			return c.passWhole(ctx, a, text)
		}
		body = bytes.NewReader(text)
	}
	return c.send(piece{body, c.rewriteOf(continuity.Section{Origin: origin})})
}

func (c *playlistCall) passWhole(ctx context.Context, a answer, text []byte) error {
	if _, isContext := contextOf(text, c.r.URL.Path); isContext && c.tracked.Context != "" && !c.retried {
		return errNewContext // a player takes no master in place of a media playlist
	}
	origin := fingerprintOf(a.origin)
	if sections := c.server.playlists.Continue(ctx, c.tracked, a.origin.ID, origin, text); sections != nil {
		c.header.Del("Etag")
		c.header.Del("Last-Modified")
		return c.sendSections(sections)
	}
	edit := c.rewriteOf(continuity.Section{Origin: origin})
	if len(text) < copySize {
		c.server.rememberPlaylist(a, edit, c.tracked)
	}
	return c.send(piece{bytes.NewReader(text), edit})
}

// isPlaylist looks at the first bytes (RFC 8216 section 4).
func isPlaylist(b *bufio.Reader) bool {
	head, _ := b.Peek(len(byteOrderMark) + len(magic)) // what there is, if it is less
	return hasMagic(head)
}

const (
	byteOrderMark = "\ufeff"
	magic         = "#EXTM3U"
)

func hasMagic(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimPrefix(text, []byte(byteOrderMark)), []byte(magic))
}

// uncompressed returns the body of a playlist, undone where the origin
// compressed it although asked not to.
func uncompressed(response *http.Response) (io.Reader, error) {
	if !strings.EqualFold(response.Header.Get("Content-Encoding"), "gzip") {
		return response.Body, nil
	}
	body, err := gzip.NewReader(response.Body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errAnswer, err)
	}
	response.Header.Del("Content-Encoding")
	response.Header.Del("Content-Length")
	response.ContentLength = -1
	return body, nil
}
