package cached

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/rewrite"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

// playlistPull is one fetch of a playlist into the cache.
type playlistPull struct {
	resource // a copy, whose queries may change

	previous *entry         // the version before; zero if there is none
	reload   *m3u8.Position // nil: fetch the latest version
	tracked  continuity.Request
	started  time.Time
	lastShow show.Show // for the last playlist, if upstream names none

	// Results.
	entry     *entry
	sections  []continuity.Section // nil: upstream refused
	origin    lb.Origin
	isLocated bool // a search has found it, away from the origin of the pull
}

// fillPlaylist fetches the latest playlist, or the first one that has the position of reload.
func (r *resource) fillPlaylist(ctx context.Context, item *cacheItem, previous *entry, reload *m3u8.Position) error {
	p := playlistPull{resource: *r, previous: cmp.Or(previous, &entry{}), reload: reload, started: time.Now()}
	if p.previous.status == http.StatusOK { // keep the token and the context that work
		p.query = previous.query
		p.viewerQuery = previous.viewerQuery
	}

	err := p.run(ctx)
	if session.MayHaveDied(err) && ctx.Err() == nil { // the stream may be elsewhere now
		err = p.run(ctx)
	}
	if err == nil && p.entry.status == session.ErrOtherFormat.Status && p.previous.status == http.StatusOK { // perhaps only that context is gone
		return r.fillPlaylist(ctx, item, nil, reload)
	}
	if err != nil {
		p.tracked.Sent = time.Now()
		p.sections = p.server.Fetcher.FallbackForError(ctx, p.tracked, err)
		if p.sections == nil {
			return err
		}
		p.entry = p.newEntry(&http1.Response{})
		p.entry.show = p.lastShow
	}

	if p.entry.location != "" {
		return p.storeRedirect(item, p.entry, p.origin)
	}
	if p.sections == nil {
		return item.Begin(p.entry, 0, briefTTL)
	}
	return p.store(item)
}

// run fetches the playlist and renumbers it.
func (p *playlistPull) run(ctx context.Context) error {
	s := p.server
	source := p.source()
	p.tracked = fetch.TrackedRequest(source, p.file, s.Streams.VHosts.Unlisted(p.vhost, ""), params.OfResource(p.hint.Query)+p.variant)
	p.tracked.Host = p.vhost
	p.lastShow = cmp.Or(s.Streams.LatestShow(p.showRef), s.Playlists.Label(p.tracked).Show)
	p.tracked.Show = p.lastShow.ID

	pull, err := s.Sessions.EnterPull(ctx, source, p.client)
	if err != nil {
		return err
	}
	defer s.Sessions.Pulls.Leave(pull)

	p.tracked.Sent = time.Now()
	s.Handoffs.CatchUp(session.NewSource(p.tracked, p.originRequest(pull, p.query))) //nolint:contextcheck // a handoff outlives the request
	text, origin, err := p.followContext(ctx, pull)
	if err != nil {
		if ctx.Err() == nil && !s.Sessions.Outlasts(pull, err) { // ctx ends when all viewers have left
			s.Sessions.Pulls.End(pull, err)
		}
		return err
	}

	fingerprint := route.FingerprintOf(origin)
	p.origin = origin
	p.isLocated = origin.ID != pull.Origin().ID && !params.HasHint(p.query) && !s.Streams.IsPublished(source)
	if p.entry.location != "" {
		return nil
	}

	if p.entry.status != http.StatusOK {
		p.entry.show = cmp.Or(p.entry.show, p.lastShow)
	}
	p.tracked.Show = p.entry.show.ID

	if status := p.entry.status; status != http.StatusOK {
		label := s.Playlists.Label(p.tracked)
		label.Show = p.entry.show
		s.Playlists.SetLabel(p.tracked, label)

		p.sections = s.Fetcher.FallbackForStatus(ctx, p.tracked, fingerprint, status)
		lacksLogin := status == http.StatusUnauthorized && pull.HasServed() // other viewers have one
		if p.sections == nil && !lacksLogin && !p.entry.atOther {
			s.Sessions.Pulls.End(pull, http1.StatusError(status)) // there is no stream to hold
		}
		return nil
	}

	pull.NoteServed()
	s.Sessions.Pulls.SetTarget(pull, m3u8.Parse(string(text)).Target)

	p.sections = s.Handoffs.Continue(ctx, pull, session.NewSource(p.tracked, p.originRequest(pull, p.query)), origin, text)
	if p.sections == nil {
		p.sections = []continuity.Section{{Text: text, Origin: fingerprint}}
	}
	return nil
}

// followContext reads the playlist behind SRS's hls_ctx. That context is the edge's own, and
// viewers never see it.
func (p *playlistPull) followContext(ctx context.Context, pull *session.Session) ([]byte, lb.Origin, error) {
	const maxTries = 3
	for try := 1; ; try++ {
		text, origin, err := p.read(ctx, pull)
		query := playlist.ContextQuery(text, p.file.Path)
		if err != nil || query == "" || try == maxTries {
			return text, origin, err
		}
		p.query = query
	}
}

// fetch returns upstream's response, which the caller must close. It sets p.entry.
func (p *playlistPull) fetch(ctx context.Context, pull *session.Session) (*http1.Response, lb.Origin, error) {
	build := func(query string) *http1.OriginRequest {
		out := p.originRequest(pull, query)
		if p.server.Fetcher.HasFallback(p.tracked, pull) {
			out.Timeout = fetch.FirstPlaylistTimeout
		}
		return out
	}

	next := fetch.Poll{Fetcher: p.server.Fetcher, Via: pull, Tracked: p.tracked, Hinted: !p.hint.Stream.IsZero(), ShowRef: p.showRef}
	unchanged := func() *http1.OriginRequest { return build(p.query) }

	response, origin, err := next.Fetch(ctx, unchanged, func() (*http1.Response, lb.Origin, error) {
		return p.send(ctx, pull, p.server.Fetcher.RenumberQuery(p.tracked, pull, params.WithReload(p.query, p.reload)), build)
	})
	if err != nil {
		return nil, origin, err
	}

	p.entry = p.newEntry(response)
	p.entry.show = next.Show

	return response, origin, nil
}

// read makes one request and sets p.entry.
func (p *playlistPull) read(ctx context.Context, pull *session.Session) (text []byte, origin lb.Origin, err error) {
	response, origin, err := p.fetch(ctx, pull)
	if err != nil {
		return nil, origin, err
	}
	defer response.Close()
	if response.Status == http.StatusOK {
		var body io.Reader
		body, err = playlist.Body(response)
		if err == nil {
			text, err = playlist.Read(body)
		}
	}

	p.entry.header.Del("Content-Encoding") // the body has been decompressed
	if fetch.IsAtOtherAddress(response) && p.hint.Stream.IsZero() {
		p.entry.atOther = true
		p.entry.otherForm = strings.Clone(response.Header.Get(filename.OtherAddressField))
		p.entry.location = ""
		if response.Status != http.StatusNotFound { // only a 404 may get the last playlist
			p.entry.status = http.StatusFound
		}
	}
	return p.takeSecret(text), origin, err
}

// store puts the playlist into the cache with sealed hints, followed by its delta update and
// its compressed copy.
func (p *playlistPull) store(item *cacheItem) (err error) {
	var text []byte
	for _, section := range p.sections {
		text = append(text, section.Text...)
	}
	e := p.entry
	last := p.sections[len(p.sections)-1]
	e.status = http.StatusOK
	e.atOther = false
	e.query = p.query
	media := m3u8.Parse(string(text))
	e.media = media.Summary
	e.run = p.nameRun(e.media)
	e.preloadKey = p.preloadKey(media.NextPart, last.Run)
	e.header.Del("Content-Md5", "Digest", "Etag", "Last-Modified")
	e.header.Add("Cache-Control", maxAge(playlistTTL(e.media)))
	text, err = p.addHints(text)
	if err != nil {
		return err
	}
	e.fullSize = int64(len(text))
	if e.templates == nil {
		compressed := compressLong(text)
		if media.SkipUntil > 0 {
			text = append(text, m3u8.Delta(string(text))...)
		}
		text = append(text, compressed...)
		e.gzipSize = int64(len(compressed))
	}

	defer item.Rename(p.key) // the result of a blocking reload is the latest version for all
	ttl := reloadInterval(e.media)
	if e.show.ID != "" { // the next show may replace even a playlist that has ended
		ttl = min(ttl, liveTTL)
	}
	if filename.IsEntry(p.file.Path) && p.hasSession() {
		ttl = entryTTL
	}
	err = item.Begin(e, int64(len(text)), ttl)
	if err == nil {
		_, err = item.Write(text)
	}
	return err
}

// addHints rewrites the text of all sections. If the result depends on the viewer, it sets the entry's
// templates instead.
func (p *playlistPull) addHints(text []byte) (hinted []byte, err error) {
	if !m3u8.IsPlaylist(text) {
		return text, nil
	}

	var with *rewrite.Rewriter
	isPersonal := m3u8.IsMaster(text) || rewrite.NeedsURL(text)
	for _, section := range p.sections {
		if !p.isLocated && !isPersonal && bytes.Contains(section.Text, []byte(params.Hint+"=")) {
			clear(section.Origin[:]) // any upstream peer can follow these links, so ours need not change with that peer
		}

		with = p.newRewriter(section, p.origin.Endpoints.HTTP, p.entry).After(with)
		if isPersonal {
			hinted = text
			p.entry.templates = append(p.entry.templates, template{with, int64(len(section.Text))})
			continue
		}

		with.OnUnlinked = func() { p.entry.unlinked = true }
		hinted, err = with.AppendAll(hinted, string(section.Text))
		if err != nil {
			return nil, err
		}
	}
	return hinted, nil
}

// compressLong returns a long playlist in gzip, where equal hints take no room, or nil.
func compressLong(text []byte) []byte {
	if !rewrite.IsLong(text) {
		return nil
	}
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestSpeed) // the level is valid, and a buffer never fails
	_, _ = w.Write(text)
	_ = w.Close()
	return out.Bytes()
}

// preloadKey returns the cache key of the part that the playlist announces, or "".
func (p *playlistPull) preloadKey(uri string, run int) string {
	u, err := p.file.Parse(uri)
	if uri == "" || err != nil || p.entry.media.Target == 0 {
		return ""
	}
	return p.cacheKey(string(p.entry.show.ID)+p.entry.run, u, params.WithRun(u.RawQuery, run))
}

// permanentRun is the run of the names in a master playlist.
const permanentRun = "0"

// nameRun names the run of a playlist. A restarted stream reuses its names for other media. So a
// new run starts when the sequence goes back, or could have done so unseen.
func (p *playlistPull) nameRun(now m3u8.Summary) string {
	if now.Target == 0 {
		return permanentRun
	}

	last := continuity.Label{Run: p.previous.run, Media: p.previous.media, At: p.previous.created}
	if last.Media.Target == 0 {
		last = p.server.Playlists.Label(p.tracked)
	}

	regrowth := time.Duration(min(now.Next.Segment, math.MaxInt16)) * now.Longest // of a stream that starts again at 0
	isRecent := p.started.Sub(last.At) < max(3*last.Media.Target, min(regrowth, p.server.Sessions.Hold))
	isFallback := p.origin.ID == "" // the last version again, while upstream does not answer
	isSame := (now.Ended && last.Media == now) || (isFallback && last.Media.Next == now.Next)
	wentBack := now.First < last.Media.First || last.Media.Next.After(now.Next)

	run := last.Run
	if !isSame && (wentBack || !isRecent) {
		run = strconv.FormatInt(time.Now().UnixMilli(), 36)
	}

	p.server.Playlists.SetLabel(p.tracked, continuity.Label{Run: run, Media: now, At: time.Now(), Show: p.entry.show})

	return run
}

func (e *entry) isRecent() bool {
	age := time.Since(e.created)

	return age < 3*e.media.Target && (e.show.ID == "" || age < liveTTL) // the show may have changed
}
