package relay

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/rewrite"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

const maxLongMemory = 6 << 20 // bytes for all long playlists of streams that have not moved

// errNewContext means that SRS did not know the viewer's hls_ctx. It does now, so retry.
var errNewContext = errors.New("origin answers a context with a master playlist")

// playlistProxy serves a playlist from the stream's current origin.
type playlistProxy struct {
	*request

	query   string // for the origin, with the viewer's sequence numbers
	tracked continuity.Request
	retried bool // after errNewContext

	// Of the last request to an origin.
	source      session.Source
	origin      lb.Origin
	fingerprint fingerprint.Full
}

func newPlaylistProxy(r *request, source lb.Stream) playlistProxy {
	own := params.OfResource(params.OfViewer(r.URL.RawQuery))
	unlisted := r.server.Streams.VHosts.Unlisted(r.Host, r.URL.RawQuery)
	tracked := fetch.TrackedRequest(source, r.URL, unlisted, own, r.Field("Authorization"), r.Field("Cookie"))
	tracked.Context = r.Params.Get(params.Context)
	tracked.Host = r.Host
	tracked.Query = own
	tracked.Client = r.Client.Addr()
	tracked.UserAgent = r.Field("User-Agent")
	return playlistProxy{request: r, query: params.ForOrigin(r.URL.RawQuery), tracked: tracked}
}

func (p *playlistProxy) serve(w *http1.Writer) error {
	err := p.admitAtProxy(w, p.tracked.Stream)
	p.show = p.server.Streams.LatestShow(p.showRef)
	p.tracked.Show = p.show.ID

	if err == nil {
		p.resumeContext()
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
	if !isUnsent || !p.isAdmitted(err) {
		return err
	}

	p.tracked.Listed = p.ListedAt(p.tracked.Playlist, p.show.ID)
	sections := p.server.Fetcher.FallbackForError(p.Context(), p.tracked, err)
	if sections == nil {
		return err
	}
	return p.writeFallback(w, sections)
}

// resumeContext keeps the hls_ctx of a viewer that has come back from an edge. Without one, SRS would open
// a session for each reload.
func (p *playlistProxy) resumeContext() {
	const prefix = params.Context + "="

	if p.ReturnID == "" {
		return
	}

	if p.tracked.Context != "" {
		p.Session.NoteContext(prefix + url.QueryEscape(p.tracked.Context))
		return
	}

	if param := p.Session.ContextParam(); param != nil {
		p.query = params.Join(*param, p.query)
		p.tracked.Context = strings.TrimPrefix(*param, prefix)
	}
}

// fetch returns the origin's response, which the caller must close.
func (p *playlistProxy) fetch() (*http1.Response, lb.Origin, error) {
	s := p.server
	build := func(query string) *http1.OriginRequest {
		out := p.originRequest(query)
		p.source = session.NewSource(p.tracked, out)
		s.Handoffs.CatchUp(p.source)
		return out
	}

	next := fetch.Poll{Fetcher: s.Fetcher, Via: p.via, Tracked: p.tracked, Client: p.Client.Addr(), Hinted: p.Hinted, ShowRef: p.showRef}
	unchanged := func() *http1.OriginRequest { return build(p.query) }

	response, origin, err := next.Fetch(p.Context(), unchanged, func() (*http1.Response, lb.Origin, error) {
		return p.forward(hint.Hint{}, s.Fetcher.RenumberQuery(p.tracked, p.via, p.query), build)
	})
	if err != nil {
		return nil, origin, err
	}

	p.show = next.Show
	p.tracked.Show = p.show.ID
	p.source.Tracked.Show = p.show.ID

	return response, origin, nil
}

func (p *playlistProxy) relay(w *http1.Writer) error {
	s := p.server
	response, origin, err := p.fetch()
	if err != nil {
		return err
	}
	defer response.Close()
	p.origin = origin
	p.fingerprint = p.via.FingerprintOf(&origin)
	s.CORS.Learn(p.Request, p.Stream, response)
	p.RestrictCaching(&response.Header)

	err = p.checkResponse(w, response)
	if err != nil {
		return err
	}

	sections := s.Fetcher.FallbackForStatus(p.Context(), p.tracked, p.fingerprint, response.Status)
	if sections != nil {
		return p.writeFallback(w, sections)
	}

	other := response.Header.Get(filename.OtherAddressField)
	switch {
	case other != "" && !p.Hinted, other == filename.WithoutApp: // MediaMTX's cookie check has added a hint
		w.CORS = s.CORS.For(p.Request, p.Stream, p.query)
		p.SendOtherAddress(w, other)
	case response.Status == http.StatusUnauthorized && p.Session.HasServed(): // the player will answer the challenge
		w.RelayError(response)
	case response.Status >= http.StatusBadRequest:
		s.Sessions.Viewers.End(p.Session, http1.StatusError(response.Status)) // there is no stream to hold
		w.RelayError(response)
	case fetch.IsRedirect(response.Status):
		p.relayRedirect(w, response, origin)
	case response.Status != http.StatusOK:
		return w.Relay(response)
	case p.Method == http.MethodHead:
		w.Header = rewrittenHeader(response.AppendHeader(w.Header))
	default:
		return p.relayBody(w, response)
	}
	return nil
}

// checkResponse checks that the viewer may get a response, and notes whether the origin has accepted that viewer.
func (p *playlistProxy) checkResponse(w *http1.Writer, response *http1.Response) error {
	p.NameShow(w, p.show)

	err := p.CheckShow(p.show)
	if err != nil {
		return err
	}

	if response.Status == http.StatusOK || response.Status == http.StatusNotModified {
		p.NoteListed(p.tracked.Playlist, p.show.ID)
	} else {
		p.tracked.Listed = p.ListedAt(p.tracked.Playlist, p.show.ID)
	}

	if response.Status != http.StatusOK || p.CheckOnAir(p.show) == nil {
		return nil
	}

	text, err := playlist.Peek(response)
	if err == nil && playlist.IsLive(text) {
		return p.CheckOnAir(p.show)
	}

	return err
}

func (p *playlistProxy) originRequest(query string) *http1.OriginRequest {
	out := p.server.Client.Forward(p.Request, query)
	out.Header.Del("Range", "If-Range") // hints move the bytes
	switch {
	case p.server.Fetcher.HasFallback(p.tracked, p.via):
		out.Timeout = fetch.FirstPlaylistTimeout
	case p.Params.Has(params.Segment):
		p.via.AllowBlocking(out)
	}
	return out
}

// inputOf describes a section of an origin's response to the rewriter.
func (r *request) inputOf(section continuity.Section, from *lb.Origin) rewrite.Input {
	hosts := slices.Concat([]string{r.Host}, from.Endpoints.HTTP)
	if r.via == nil || section.Origin != r.via.FingerprintOf(from) {
		hosts = append(hosts, r.server.Streams.HostsOf(section.Origin)...)
	}

	return rewrite.Input{Section: section, Path: r.URL.Path, Stream: r.Stream, Key: r.Key, IsGuarded: r.IsGuarded(), Hosts: hosts, Show: r.show.ID}
}

// newRewriter returns a proxy's rewriter for a response of an origin.
func (r *request) newRewriter(section continuity.Section, from lb.Origin) *rewrite.Rewriter {
	with := rewrite.ForProxy(r.inputOf(section, &from), r.server.Streams.Guarded(), r.server.Gate.Rules)
	with.SetViewer(r, r.URL.RawQuery, r.ViewerTag())
	with.OnUnlinked = r.NoteUnlinked
	return with
}

func (p *playlistProxy) relayBody(w *http1.Writer, response *http1.Response) error {
	body, err := playlist.Body(response)
	if err != nil {
		return err
	}

	in := p.server.readers.Get()
	defer p.server.readers.Put(in)
	in.Reset(body)
	w.Header = response.AppendHeader(w.Header)

	start, err := in.Peek(m3u8.MagicSize)
	if err != nil && !errors.Is(err, io.EOF) {
		return http1.OriginFailure(err)
	}
	if len(start) == 0 {
		p.Session.NoteFailure(http1.OriginFailure(errors.New("the playlist is empty, as on a full disk")))
	}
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
	if _, renumbered, known := s.Playlists.Offset(p.tracked, p.fingerprint); known && !renumbered {
		acquired := s.longMemory.TryAcquire(size)
		if !acquired {
			return p.writeStreamed(w, in, size)
		}
		defer s.longMemory.Release(size)
	}

	text, err := playlist.Read(in)
	if errors.Is(err, playlist.ErrTooLong) {
		return cmp.Or(p.writeUnchanged(w, text), err) // it breaks off as a streamed one does
	}
	if err != nil {
		return err
	}
	return p.write(w, text)
}

// writeStreamed sends a playlist of at most size bytes. Its start shows whether it is long.
func (p *playlistProxy) writeStreamed(w *http1.Writer, in *bufio.Reader, size int64) error {
	start, _ := in.Peek(in.Size())
	with := p.newRewriter(continuity.Section{Origin: p.fingerprint}, p.origin)
	with.Expect(start, size)
	err := with.Stream(w, in)
	if err != nil {
		return err
	}
	p.noteTarget(with.Summary)
	return nil
}

// write sends the origin's playlist, renumbered if the stream has moved.
func (p *playlistProxy) write(w *http1.Writer, text []byte) error {
	if p.tracked.Context != "" && !p.retried && playlist.ContextQuery(text, p.URL.Path) != "" {
		return errNewContext // a player rejects a master in place of a media playlist
	}

	sections := p.server.Handoffs.Continue(p.Context(), p.via, p.source, p.origin, text)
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
	err := cmp.Or(p.CheckShow(p.show), p.CheckOnAir(p.show))
	if err != nil {
		return err
	}

	p.NameShow(w, p.show)
	w.CORS = p.server.CORS.Known(p.Request, p.Stream)
	w.Header.Add("Content-Type", playlist.ContentType)
	w.Header.Add("Cache-Control", playlist.PrivateCache)
	return p.writeSections(w, sections)
}

func (p *playlistProxy) writeSections(w *http1.Writer, sections []continuity.Section) error {
	if len(sections) == 1 { // there are more only just after a move
		signed, isShared := p.server.signed.Sign(p.inputOf(sections[0], &p.origin), p.server.Streams.Guarded())
		if isShared {
			return p.writeSigned(w, &signed)
		}
	}

	var with *rewrite.Rewriter
	for _, section := range sections {
		with = p.newRewriter(section, p.origin).After(with)
		err := with.Write(w, section.Text)
		if err != nil {
			return err
		}
	}

	if with != nil {
		p.noteTarget(with.Summary)
	}

	return nil
}

func (p *playlistProxy) writeSigned(w *http1.Writer, signed *rewrite.Signed) error {
	if signed.IsUnlinked {
		p.NoteUnlinked()
	}

	p.noteTarget(signed.Summary)
	return signed.Send(w, p.ViewerTag())
}

// noteTarget gives the sessions the durations and the hls_ctx that a rewriter has read.
func (p *playlistProxy) noteTarget(with rewrite.Summary) {
	if p.via == nil || with.Target == 0 { // a fallback may have no session
		return
	}
	p.server.Sessions.Viewers.SetTarget(p.Session, with.Target)
	p.server.Sessions.Viewers.SetTarget(p.via, with.Target)
	p.Session.NotePlaylist(cmp.Or(with.Longest, with.Target), with.Next)
	p.Session.NoteContext(with.Context)
}

// rewrittenHeader adapts an origin's header to a playlist with hints.
func rewrittenHeader(h http1.Header) http1.Header {
	h.Del("Content-Md5", "Digest", "Accept-Ranges")
	if tag := h.Get("Etag"); tag != "" && !strings.HasPrefix(tag, "W/") {
		h.Set("Etag", "W/"+tag) // same meaning, other bytes
	}
	if h.Get("Cache-Control") == "" && h.Get("Expires") == "" {
		h.Add("Cache-Control", playlist.PrivateCache)
	}
	return h
}
