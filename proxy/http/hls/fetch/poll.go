package fetch

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

// maxLongMemory bounds the long playlists that viewers hold, in bytes, except those of streams that have moved.
const maxLongMemory = 6 << 20

// Poll is a request for a playlist. A proxy makes one for each viewer, and an edge one for all. Call Close at the end.
type Poll struct {
	Request
	admit.Source // the caller sets only Tracked

	Viewer *admit.Viewer  // nil at an edge
	Reload *m3u8.Position // for which an edge waits; a viewer has it in its query

	// The results.
	Response *http1.Response // nil after StandIn
	Origin   lb.Origin
	Show     show.Show
	Sections []link.Section // the playlist, or the last one in place of the response; nil: there is none
	Rest     *bufio.Reader  // for a viewer: all of a body that is not read yet. Sections has its start.
	RestSize int64          // at most, in bytes

	buffer       *bufio.Reader // may hold the text of Sections
	reserved     int64         // bytes of longMemory
	isSubstitute bool          // Response is not the origin's own
}

// IsStandIn reports whether Sections has the last playlist.
func (p *Poll) IsStandIn() bool {
	return p.Sections != nil && (p.Response == nil || p.Response.Status != http.StatusOK)
}

// LookUpShow sets the show that this peer knows. An edge outside the cluster has only the last one that upstream has
// named. That may be over by now, so no new viewer gets its last playlist.
func (p *Poll) LookUpShow() {
	p.Show = p.Fetcher.Streams.LatestShow(p.ShowRef)
	if p.Viewer == nil && p.Show == (show.Show{}) {
		p.Show = p.Fetcher.Playlists.Status(p.Tracked, fingerprint.Full{}).Label.Show
		p.Show.IsOver = p.Show.IsOver || p.Show.ID != ""
	}

	p.Tracked.Show = p.Show.ID
}

// Run asks the origin, and sets the results.
func (p *Poll) Run(ctx context.Context) error {
	for began := time.Now(); ; {
		err := p.runOnce(ctx)
		if err != nil || !p.isEarly(began) {
			return err
		}

		p.Close()
		if !jobs.Sleep(ctx, firstSegmentInterval) {
			return context.Cause(ctx)
		}
	}
}

func (p *Poll) runOnce(ctx context.Context) error {
	const maxTries = 3

	p.Hint.Fresh = false // a playlist comes from the stream's current origin
	p.Tracked.Sent = time.Now()

	for try := 1; ; try++ {
		text, err := p.await(ctx)
		if err != nil {
			return err
		}

		// SRS leads to an hls_ctx by a master playlist. An edge keeps that context to itself. A viewer that has one
		// would reject the master, and SRS knows it by now.
		query := contextQuery(text, p.File.Path)
		isForViewer := p.Viewer != nil && p.Tracked.Context == ""
		if query == "" || isForViewer || try == maxTries {
			p.finish(ctx, text)
			return nil
		}

		// SRS repeats no token in its answer to a context that it has adopted. The next origin will ask for one again.
		isAdopted := strings.Contains("&"+p.Query+"&", "&"+query+"&")
		if p.Viewer == nil && !isAdopted {
			p.Query = query
		}
	}
}

// await returns the text of a 200. It waits for the first segment of a show, or of a channel that has just started:
// players give up after a 404, also those that are admitted to two shows in a row.
func (p *Poll) await(ctx context.Context) ([]byte, error) {
	for began := time.Now(); ; {
		p.Close()
		p.LookUpShow()
		before := p.Show

		err := p.send(ctx)
		if err != nil {
			return nil, err
		}

		if named := p.Fetcher.Streams.TakeShow(p.Response, p.ShowRef); named != (show.Show{}) || p.Response.Status == http.StatusOK {
			p.Show = named
			p.Tracked.Show = named.ID
		}
		if p.Show.ID != before.ID && !p.Show.Began.IsZero() { // the response may be from before this show
			continue
		}

		patience, err := p.hideLeftovers(ctx)
		if err != nil {
			return nil, err
		}

		pause := firstSegmentInterval
		switch {
		case p.Response.Status != http.StatusNotFound || isAtOtherAddress(p.Response):
			return p.read()
		case p.isStarting():
			pause = pollInterval
		case p.Show.IsOver || time.Since(began) >= patience || p.Fetcher.hasFallback(&p.Tracked, p.Via):
			return nil, nil
		}

		p.Close()
		if !jobs.Sleep(ctx, pause) {
			return nil, context.Cause(ctx)
		}
	}
}

// send sets the response: the origin's own, or a substitute.
func (p *Poll) send(ctx context.Context) error {
	query := p.originQuery()
	p.prepare(query)
	if p.Fetcher.hasFallback(&p.Tracked, p.Via) {
		p.out.Timeout = firstPlaylistTimeout
	}
	if p.isGuardedManifest() || p.Fetcher.Visit(p.Tracked.Stream, p.Via.Origin()).ID != 0 { // the viewer's own copy may be a leftover
		p.out.Header.Del("If-Modified-Since", "If-None-Match")
	}

	p.Source = admit.Source{Permit: p.Via.Permit(), Tracked: p.Tracked, URL: *p.out.URL, Host: p.out.Host, Header: p.out.Header}
	p.Fetcher.catchUp(&p.Source) //nolint:contextcheck // a handoff outlives the request

	if p.Via.Substituted.Load() {
		p.Origin = p.Via.Origin()
		p.Response = p.reader(p.Origin).reopenSubstitute(ctx, firstPlaylistTimeout)
		if p.Response != nil {
			p.isSubstitute = true
			return nil
		}
	}

	response, origin, err := p.sendInSession(ctx, query)
	if err != nil {
		return err
	}

	p.Origin = origin
	p.Response, err = p.replace(ctx, response, origin)
	p.isSubstitute = p.Response != response
	if p.isSubstitute {
		response.Close()
	}
	if err == nil && p.Response.Status == http.StatusNotFound {
		p.noteWaiting(origin)
	}

	return err
}

// read returns the text of a 200, or only its start if it sets Rest.
func (p *Poll) read() ([]byte, error) {
	if p.Response.Status != http.StatusOK || p.out.Method == http.MethodHead {
		return nil, nil
	}

	body, err := playlistBody(p.Response)
	if err != nil {
		return nil, err
	}

	p.buffer = p.Fetcher.buffers.Get().(*bufio.Reader) //nolint:errcheck // the pool holds nothing else
	p.buffer.Reset(body)

	start, err := p.buffer.Peek(link.MaxLine)
	switch {
	case errors.Is(err, io.EOF):
		return start, nil
	case err != nil:
		return nil, http1.OriginFailure(err)
	case p.Viewer != nil && !p.mayHoldLong(start):
		p.Rest = p.buffer
		return start, nil
	}

	text, err := ReadPlaylist(p.buffer)
	if errors.Is(err, link.ErrTooLong) && p.Viewer != nil { // it breaks off as one without room does
		p.buffer.Reset(bytes.NewReader(text))
		p.Rest = p.buffer

		return text[:link.MaxLine], nil
	}

	return text, err
}

// mayHoldLong reports whether a viewer's long playlist is read whole: if it needs renumbering or may be refused,
// or if there is memory. Otherwise other requests keep track of it.
func (p *Poll) mayHoldLong(start []byte) bool {
	p.RestSize = p.Response.Length
	if p.RestSize < 0 || p.RestSize > maxLongMemory {
		p.RestSize = maxLongMemory
	}

	if !m3u8.IsPlaylist(start) {
		return p.isGuardedManifest()
	}

	status := p.Fetcher.Playlists.Status(p.Tracked, route.FingerprintOf(p.Origin))
	if status.IsRenumbered || !status.IsKnown || p.Show.IsOver {
		return true
	}

	fits := p.Fetcher.longMemory.TryAcquire(p.RestSize)
	if fits {
		p.reserved = p.RestSize
	}

	return fits
}

// finish sets the sections, which are renumbered if the stream has moved, and lets the store keep their segments.
func (p *Poll) finish(ctx context.Context, text []byte) {
	status := p.Response.Status
	if p.Viewer != nil && (status == http.StatusOK || status == http.StatusNotModified) {
		p.Viewer.NoteListed(p.Tracked.Playlist, p.Show.ID)
	}

	if status != http.StatusOK {
		p.Sections = p.lastPlaylist(ctx, route.FingerprintOf(p.Origin), status)
		return
	}

	if p.Viewer == nil {
		text = p.takeSecret(text)
	}

	own := link.Section{Text: text, Origin: route.FingerprintOf(p.Origin)}
	if p.Rest != nil || !m3u8.IsPlaylist(text) {
		p.Sections = []link.Section{own}
		return
	}

	f := p.Fetcher
	placement, _, _ := f.Streams.Finder.Lookup(p.Tracked.Stream)
	if !m3u8.IsMaster(text) {
		p.Via.NoteSource(p.Source, p.Origin.ID)
		f.followRendition(p.Via, &p.Source, own.Origin, &placement) //nolint:contextcheck // a handoff outlives the request
	}

	p.Tracked.HasEncoder = placement.Publishing && !placement.Found()

	var isEarly bool
	read := func(server lb.OriginID) (fingerprint.Full, string) { return p.readEarlier(ctx, server) }
	p.Sections, isEarly = f.Playlists.Continue(ctx, p.Tracked, continuity.Response{Server: p.Origin.ID, Origin: own.Origin, Text: text}, read)
	if isEarly {
		p.Response.Status = http.StatusNotFound
		p.Response.SetBody(nil)

		return
	}

	if len(p.Sections) > 1 {
		if check := f.Playlists.DueCheck(p.Tracked); check != nil {
			go p.reader(lb.Origin{}).checkEarlier(f.ctx, check) //nolint:contextcheck // it outlives the request
		}
	}

	if p.Sections == nil {
		p.Sections = []link.Section{own}
	} else {
		p.Response.Header.Del("Etag", "Last-Modified")
	}

	if last := p.Sections[len(p.Sections)-1]; last.Origin == own.Origin { // else viewers do not get these segments yet
		f.Store.Keep(&store.Listing{Source: p.Source, Origin: p.Origin, Run: last.Run}, text) //nolint:contextcheck // a download outlives the request
	}
}

// Close frees the results, except Origin and Show.
func (p *Poll) Close() {
	if p.Response != nil {
		p.Response.Close()
	}
	if p.buffer != nil {
		p.Fetcher.buffers.Put(p.buffer)
	}
	if p.reserved > 0 {
		p.Fetcher.longMemory.Release(p.reserved)
	}

	p.Response = nil
	p.Sections = nil
	p.Rest = nil
	p.buffer = nil
	p.reserved = 0
}
