package httpstream

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// servePlaylist fetches a playlist and puts the hints into it.
func (s *Server) servePlaylist(w *reply, r *http.Request) {
	stream, err := s.streamOfPlaylist(r)
	if err != nil {
		s.turnAway(w, r, err)
		return
	}
	// The origin is where the stream is now, which a moved one has left: the
	// hint's is only for what it wrote.
	s.serveViewer(w, r, proxy.Request{Stream: stream}, func(v *viewer) error { return s.passAnswer(w, r, nil, v, s.passPlaylist) })
}

// errNoSegment refuses a segment of which nothing is known.
var errNoSegment = errors.New("no stream has this segment")

// serveSegment serves what a playlist names.
func (s *Server) serveSegment(w *reply, r *http.Request) {
	hinted, stream, ok := s.hinted(r)
	if !ok {
		stream, ok = s.guessStream(r)
	}
	if !ok {
		s.turnAway(w, r, errNoSegment)
		return
	}
	s.serveViewer(w, r, proxy.Request{Stream: stream}, func(v *viewer) error {
		return s.passAnswer(w, r, hinted, v, func(w *reply, a answer) error {
			if a.ContentLength < 0 {
				if err := s.checkEndless(r, v); err != nil {
					return err
				}
			}
			if hinted != nil {
				s.rememberSegment(a)
			}
			return s.passOn(w, a.Response, v.session)
		})
	})
}

// answer is an origin's response to a viewer's request.
type answer struct {
	*http.Response
	origin lb.Origin
	viewer *viewer
}

// serveViewer makes one request of an HLS viewer, who holds the stream by it unless it is
// shared.
func (s *Server) serveViewer(w *reply, r *http.Request, ask proxy.Request, serve func(*viewer) error) {
	viewer, err := s.enter(r, ask)
	if err != nil {
		s.turnAway(w, r, err)
		return
	}
	defer s.viewers.leave(viewer)
	err = serve(viewer)
	if err == nil || r.Context().Err() != nil && !errors.Is(err, proxy.ErrSlow) {
		return // done, or the player left
	}
	s.viewers.drop(viewer, err)
	w.fail(refusalOf(err))
}

// enter admits a request to the session of its viewer, which it opens if need be. Of ask it
// takes Stream and Shared. s.viewers.leave must follow unless it fails.
func (s *Server) enter(r *http.Request, ask proxy.Request) (*viewer, error) {
	request, asked := s.viewerRequest(r, ask.Stream), false
	v, err := s.viewers.enter(r.Context(), viewerKey{stream: ask.Stream, client: request.Client.Addr()},
		func(o lb.Origin) bool { return ask.Shared || s.holds(ask.Stream, o) },
		func(ctx context.Context) (proxy.Session, error) {
			request.Shared, request.Admitted = ask.Shared, s.invited(r)
			asked = !request.Admitted
			return s.config.Opener.Open(ctx, request)
		})
	if err != nil {
		return nil, err
	}
	if asked {
		v.grants.add(grant{ask.Stream, ownQuery(r.URL.RawQuery)})
	}
	if err = s.checkAccess(r, v); err != nil {
		s.viewers.leave(v)
		return nil, err
	}
	return v, nil
}

// passAnswer asks the origin and passes on what it says. The hinted origin, if any, is
// asked first; pass sends a good answer on.
func (s *Server) passAnswer(w *reply, r *http.Request, hinted *lb.Origin, v *viewer, pass func(*reply, answer) error) error {
	response, origin, err := s.fetch(withoutOurs(r), v.session, hinted, s.patience(r, v))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	a := answer{Response: response, origin: origin, viewer: v}
	if a.StatusCode < http.StatusBadRequest {
		return pass(w, a)
	}
	if kindOf(extOf(r)) == playlist {
		s.viewers.drop(a.viewer, refusedBy(a.StatusCode)) // nothing is there to hold
	}
	s.passError(w, a.Response)
	return nil
}

// patience is how long an origin may take to answer. It holds a blocking reload
// or a part that it announced for up to three target durations
// (draft-pantos-hls-rfc8216bis section 6.2.5.2), which is how long the viewer's
// session lasts as well.
func (s *Server) patience(r *http.Request, v *viewer) time.Duration {
	if kindOf(extOf(r)) == playlist && !r.URL.Query().Has("_HLS_msn") {
		return s.config.AnswerTimeout
	}
	return max(s.config.AnswerTimeout, s.viewers.holdOf(v))
}

// holds reports whether a stream is still on the origin, or on that behind the peer which
// takes its place, and that one alive.
func (s *Server) holds(stream lb.Stream, o lb.Origin) bool {
	p, now, placed := s.config.Finder.Lookup(stream)
	return placed && now.State != lb.Down && p.Incarnation == o.Incarnation
}

// errPlaylist refuses a playlist that is longer than any sensible one.
var errPlaylist = errors.New("playlist too long")

// maxPlaylist bounds a playlist: the longest sensible one, a day of two second
// segments, has about two megabytes.
const maxPlaylist = 4 << 20 // bytes

// passPlaylist sends a playlist on with hints in it. Neither it nor what it
// becomes is ever held as a whole: hints make a hostile one many times longer.
func (s *Server) passPlaylist(w *reply, a answer) error {
	if a.StatusCode != http.StatusOK {
		return s.passOn(w, a.Response, a.viewer.session)
	}
	if a.Request.Method == http.MethodHead {
		describeRewritten(a.Header)
		return s.passOn(w, a.Response, a.viewer.session)
	}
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
		return s.passOn(w, a.Response, a.viewer.session)
	}
	err = s.rewrite(w, a, lines)
	switch {
	case limited.N == 0:
		return errPlaylist
	case err == nil, errors.Is(err, errSilent), errors.Is(err, errPlaylist), errors.Is(err, proxy.ErrSlow):
		return err
	default:
		return fmt.Errorf("%w: %w", errCutShort, err)
	}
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
	return body, nil
}

// rewrite sends a playlist with hints, line by line. The header goes with the
// first piece: until then the playlist may still turn out to be unusable.
func (s *Server) rewrite(w *reply, a answer, lines *bufio.Reader) error {
	describeRewritten(a.Header)
	key, stream := s.config.HintKey(), a.viewer.key.stream
	edit := &rewrite{
		base:  &url.URL{Path: a.Request.URL.Path},
		own:   append([]string{a.Request.Host}, a.origin.Endpoints.HTTP...),
		hint:  func(dir string) string { return a.viewer.hintTo(key, a.origin, dir) },
		prove: func(hint, file string) string { return key.withProof(hint, stream, file) },
	}
	out := &playlistWriter{to: w, header: make(http.Header)}
	s.passHeader(out.header, a.Response)
	buffered := s.pools.writer(out)
	defer s.pools.putWriter(buffered)
	err := edit.copy(buffered, lines)
	if err == nil {
		if out.sent == 0 { // it is all there
			out.header.Set("Content-Length", strconv.Itoa(buffered.Buffered()))
			s.rememberPlaylist(a, edit)
		}
		err = buffered.Flush()
	}
	a.viewer.session.Count(0, out.sent)
	s.viewers.lengthen(a.viewer, edit.target)
	if out.failed != nil {
		return writeFailed(out.failed)
	}
	return err
}

// describeRewritten makes an origin's header fit a playlist with hints in it.
func describeRewritten(h http.Header) {
	for _, name := range []string{"Content-Length", "Content-Md5", "Digest", "Accept-Ranges"} {
		h.Del(name)
	}
	if tag := h.Get("Etag"); tag != "" && !strings.HasPrefix(tag, "W/") {
		h.Set("Etag", "W/"+tag) // the meaning is the same, the bytes are not
	}
	if h.Get("Cache-Control") == "" && h.Get("Expires") == "" {
		// It names the viewer: SRS puts an hls_ctx and the viewer's token into
		// it, which no cache may give to another.
		h.Set("Cache-Control", "private, no-cache")
	}
}

// playlistWriter writes to a client, the header with the first piece. It
// remembers why it failed: what it wraps reports other errors as well.
type playlistWriter struct {
	to     *reply
	header http.Header
	sent   int64 // bytes
	failed error
}

func (p *playlistWriter) Write(b []byte) (int, error) {
	if p.sent == 0 {
		maps.Copy(p.to.Header(), p.header)
	}
	n, err := p.to.Write(b)
	p.sent += int64(n)
	p.failed = err
	return n, err
}
