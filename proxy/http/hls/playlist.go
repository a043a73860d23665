package hls

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/http1"
)

const (
	maxPlaylist   = 8 << 20  // bytes; a day of two-second segments has up to 5 MB with hints
	maxLine       = 64 << 10 // bytes
	maxLongMemory = 6 << 20  // bytes for all long playlists of streams that have not moved

	playlistType = "application/vnd.apple.mpegurl"
	// privateCache protects the token and the hls_ctx in a viewer's playlist from shared caches.
	privateCache = "private, no-cache"
)

var (
	errPlaylistTooLong = fmt.Errorf("%w: playlist too long", http1.ErrBadResponse)
	// errNewContext means that SRS did not know the viewer's hls_ctx. It does now, so retry.
	errNewContext = errors.New("origin answers a context with a master playlist")
)

// playlistProxy serves a playlist from the stream's current origin.
type playlistProxy struct {
	*request

	query   string // for the origin, with the viewer's sequence numbers
	tracked continuity.Request
	retried bool // after errNewContext

	// Of the last request to an origin.
	source      source
	origin      lb.Origin
	fingerprint fingerprint.Full
}

func newPlaylistProxy(r *request) *playlistProxy {
	own := resourceQuery(viewerQuery(r.URL.RawQuery))
	unlisted := r.server.config.VHosts.Unlisted(r.Host, r.URL.RawQuery)
	tracked := trackedRequest(r.sourceStream(), r.URL, unlisted, own, r.Header.Get("Authorization"), r.Header.Get("Cookie"))
	tracked.Context = r.params.Get(paramContext)
	tracked.Self = identify.RawPath(r.URL) + "?"
	if own != "" {
		tracked.Self += own + "&"
	}
	return &playlistProxy{request: r, query: OriginQuery(r.URL.RawQuery), tracked: tracked}
}

func (p *playlistProxy) serve(w *http1.Writer) error {
	err := p.admitAtProxy(w, p.tracked.Stream)
	if err == nil {
		err = p.relay(w)
	}
	if errors.Is(err, errNewContext) {
		w.Reset() // nothing has been sent
		p.retried = true
		err = p.relay(w)
	}
	if err == nil {
		return nil
	}
	isUnsent := w.Reset()
	if !isUnsent {
		return err
	}
	sections := p.server.fallbackForError(p.Context(), p.tracked, err)
	if sections == nil {
		return err
	}
	return p.writeFallback(w, sections)
}

// fetch returns the origin's response, which the caller must close.
func (p *playlistProxy) fetch() (*http1.Response, lb.Origin, error) {
	s := p.server
	build := func(query string) *http1.OriginRequest {
		out := p.originRequest(query)
		p.source = newSource(p.tracked, out)
		s.catchUp(p.source)
		return out
	}

	next := poll{
		server: s, via: p.via, tracked: p.tracked, client: p.Client.Addr(), hinted: p.hinted,
		request: func() *http1.OriginRequest { return build(p.query) },
	}
	return next.fetch(p.Context(), func() (*http1.Response, lb.Origin, error) {
		return p.forward(hint{}, s.renumberQuery(p.tracked, p.via, p.query), build)
	})
}

func (p *playlistProxy) relay(w *http1.Writer) error {
	s := p.server
	response, origin, err := p.fetch()
	if err != nil {
		return err
	}
	defer response.Close()
	p.origin = origin
	p.fingerprint = p.via.fingerprintOf(&origin)
	s.config.CORS.Learn(p.Request, p.stream, response)
	p.restrictCaching(&response.Header)

	sections := s.fallbackForStatus(p.Context(), p.tracked, p.fingerprint, response.Status)
	if sections != nil {
		return p.writeFallback(w, sections)
	}

	other := response.Header.Get(otherAddressField)
	switch {
	case other != "" && !p.hinted, other == withoutApp: // MediaMTX's cookie check has added a hint
		w.CORS = s.config.CORS.For(p.Request, p.stream, p.query)
		p.sendOtherAddress(w, other)
	case response.Status == http.StatusUnauthorized && p.session.served.Load(): // the player will answer the challenge
		w.RelayError(response)
	case response.Status >= http.StatusBadRequest:
		s.viewers.end(p.session, http1.StatusError(response.Status)) // there is no stream to hold
		w.RelayError(response)
	case isRedirect(response.Status):
		p.relayRedirect(w, response, origin)
	case response.Status == http.StatusNotModified:
		p.session.downloads.noteNotModified()
		return w.Relay(response)
	case response.Status != http.StatusOK:
		return w.Relay(response)
	case p.Method == http.MethodHead:
		w.Header = rewrittenHeader(response.AppendHeader(w.Header))
	default:
		return p.relayBody(w, response)
	}
	return nil
}

func (p *playlistProxy) originRequest(query string) *http1.OriginRequest {
	out := p.server.config.Client.Forward(p.Request, query)
	out.Header.Del("Range") // hints move the bytes
	out.Header.Del("If-Range")
	switch {
	case p.server.hasFallback(p.tracked, p.via):
		out.Timeout = firstPlaylistTimeout
	case p.params.Has(paramSegment):
		p.via.allowBlocking(out)
	}
	return out
}

// newRewriter returns a proxy's rewriter for a response of an origin.
func (r *request) newRewriter(section continuity.Section, from lb.Origin) *rewriter {
	with := r.server.newRewriter(section, r.URL.Path, append([]string{r.Host}, from.Endpoints.HTTP...))
	with.isGuarded = r.isGuarded()
	with.onUnlinked = r.noteUnlinked
	h := hint{origin: section.Origin, stream: r.stream, strict: r.server.config.Guarded(), public: !with.isGuarded}
	with.sign = r.key.signer(h)
	with.viewer.query = r.URL.RawQuery
	with.viewerTag = r.viewerTag()
	with.rules = r.server.config.Rules
	with.shorten = func(l originURI) string {
		return r.key.shorten(h, l.file, time.Now())
	}
	return with
}

func (p *playlistProxy) relayBody(w *http1.Writer, response *http1.Response) error {
	body, err := playlistBody(response)
	if err != nil {
		return err
	}
	in := p.server.readers.Get().(*bufio.Reader) //nolint:errcheck // the pool holds nothing else
	defer p.server.readers.Put(in)
	in.Reset(body)
	w.Header = response.AppendHeader(w.Header)
	start, _ := in.Peek(m3u8.MagicSize)
	if !m3u8.IsPlaylist(start) { // such as a DASH manifest
		w.Length = response.Length
		return w.Copy(in)
	}
	w.Header = rewrittenHeader(w.Header)
	text, err := in.Peek(in.Size())
	switch {
	case errors.Is(err, io.EOF):
		return p.write(w, text)
	case err != nil:
		return http1.OriginFailure(err)
	}
	return p.relayLong(w, in, response.Length)
}

// relayLong sends a playlist that exceeds the buffer. It reads all of it if it needs renumbering,
// or if there is memory. Otherwise it streams it, and leaves the tracking to other requests.
func (p *playlistProxy) relayLong(w *http1.Writer, in *bufio.Reader, size int64) error {
	s := p.server
	if size < 0 || size > maxLongMemory {
		size = maxLongMemory
	}
	if _, renumbered, known := s.playlists.Offset(p.tracked, p.fingerprint); known && !renumbered {
		acquired := s.longMemory.TryAcquire(size)
		if !acquired {
			return p.writeStreamed(w, in, size)
		}
		defer s.longMemory.Release(size)
	}
	text, err := readPlaylist(in)
	if errors.Is(err, errPlaylistTooLong) {
		return cmp.Or(p.writeUnchanged(w, text), err) // it breaks off as a streamed one does
	}
	if err != nil {
		return err
	}
	return p.write(w, text)
}

func readPlaylist(body io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(body, maxPlaylist+1))
	if len(text) > maxPlaylist {
		return text, errPlaylistTooLong
	}
	return text, http1.OriginFailure(err)
}

// peekPlaylist returns the text of a response, which can then be read again.
func peekPlaylist(response *http1.Response) ([]byte, error) {
	body, err := playlistBody(response)
	if err != nil {
		return nil, err
	}

	text, err := readPlaylist(body)
	if err == nil {
		response.SetBody(text)
	}
	return text, err
}

// writeStreamed sends a playlist of at most size bytes. Its start shows whether it is long.
func (p *playlistProxy) writeStreamed(w *http1.Writer, in *bufio.Reader, size int64) error {
	start, _ := in.Peek(in.Size())
	with := p.newRewriter(continuity.Section{Origin: p.fingerprint}, p.origin)
	with.long = int64(bytes.Count(start, []byte(segmentTag)))*size > longPlaylist*int64(len(start))
	err := with.stream(w, in)
	if err != nil {
		return err
	}
	p.noteTarget(with)
	return nil
}

// write sends the origin's playlist, renumbered if the stream has moved.
func (p *playlistProxy) write(w *http1.Writer, text []byte) error {
	if p.tracked.Context != "" && !p.retried && contextQuery(text, p.URL.Path) != "" {
		return errNewContext // a player rejects a master in place of a media playlist
	}
	if !m3u8.IsMaster(text) {
		p.via.noteSource(p.source, p.origin.ID)
	}
	sections := p.server.playlists.Continue(p.Context(), p.tracked, p.origin.ID, p.fingerprint, text)
	if sections != nil {
		w.Header.Del("Etag", "Last-Modified")
		return p.writeSections(w, sections)
	}
	return p.writeUnchanged(w, text)
}

// writeUnchanged sends the origin's playlist with its own numbers.
func (p *playlistProxy) writeUnchanged(w *http1.Writer, text []byte) error {
	return p.writeSections(w, []continuity.Section{{Text: text, Origin: p.fingerprint}})
}

func (p *playlistProxy) writeFallback(w *http1.Writer, sections []continuity.Section) error {
	w.CORS = p.server.config.CORS.Known(p.Request, p.stream)
	w.Header.Add("Content-Type", playlistType)
	w.Header.Add("Cache-Control", privateCache)
	return p.writeSections(w, sections)
}

func (p *playlistProxy) writeSections(w *http1.Writer, sections []continuity.Section) error {
	var with *rewriter
	for _, section := range sections {
		with = p.newRewriter(section, p.origin).after(with)
		err := with.write(w, section.Text)
		if err != nil {
			return err
		}
	}

	if with != nil {
		p.noteTarget(with)
	}

	return nil
}

// noteTarget gives the sessions the durations and the hls_ctx that a rewriter has read.
func (p *playlistProxy) noteTarget(with *rewriter) {
	if p.via == nil || with.target == 0 { // a fallback may have no session
		return
	}
	p.server.viewers.setTarget(p.session, with.target)
	p.server.viewers.setTarget(p.via, with.target)
	p.session.notePlaylist(cmp.Or(with.longest, with.target), with.next)
	p.session.noteContext(with.context)
}

// rewrittenHeader adapts an origin's header to a playlist with hints.
func rewrittenHeader(h http1.Header) http1.Header {
	h.Del("Content-Md5", "Digest", "Accept-Ranges")
	if tag := h.Get("Etag"); tag != "" && !strings.HasPrefix(tag, "W/") {
		h.Set("Etag", "W/"+tag) // same meaning, other bytes
	}
	if h.Get("Cache-Control") == "" && h.Get("Expires") == "" {
		h.Add("Cache-Control", privateCache)
	}
	return h
}
