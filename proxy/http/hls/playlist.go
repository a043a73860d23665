package hls

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// relayPlaylist polls the origin in the name of a proxy's viewer.
func (r *request) relayPlaylist(w *http1.Writer) error {
	err := r.enterOrigin(w)
	if !r.isAdmitted(err) {
		return err
	}

	poll := r.newPoll()
	defer poll.Close()

	if err == nil {
		r.resumeContext(&poll)
		err = poll.Run(r.Context())
	} else {
		poll.LookUpShow()
	}
	if err != nil {
		err = poll.StandIn(r.Context(), err)
	}

	r.show = poll.Show
	if err != nil {
		return err
	}

	a := r.server.newPollReply(r.input(), &poll)

	err = r.checkReply(w, &a)
	if err != nil {
		return err
	}

	if poll.IsStandIn() {
		w.CORS = r.server.gate.CORS.Known(r.Request, r.Stream)
		w.Header.Add("Content-Type", playlistType)
		w.Header.Add("Cache-Control", admit.PrivateCache)

		return r.sendPlaylist(w, &a)
	}

	return r.relayResponse(w, &poll, &a)
}

func (r *request) newPoll() fetch.Poll {
	own := link.QueryOfResource(link.QueryOfViewer(r.URL.RawQuery))
	unlisted := r.server.streams.VHosts.Unlisted(r.Host, r.URL.RawQuery)

	tracked := fetch.TrackedRequest(r.source, r.server.masterOf(r.Stream), r.URL, unlisted, own, r.Field("Authorization"), r.Field("Cookie"))
	tracked.Context = r.Params.Get(link.ContextParam)
	tracked.Host = r.Host
	tracked.Query = own
	tracked.Client = r.Client.Addr()
	tracked.UserAgent = r.Field("User-Agent")

	return fetch.Poll{Request: r.ownRequest(link.QueryForOrigin(r.URL.RawQuery)), Source: admit.Source{Tracked: tracked}, Viewer: &r.Viewer}
}

// resumeContext keeps the hls_ctx of a viewer that has come back from an edge. Without one, SRS would open
// a session for each reload.
func (r *request) resumeContext(p *fetch.Poll) {
	const maxReturn = 256 // bytes; SRS makes 16, and an edge as many

	if r.ReturnID == "" || len(r.ReturnID)+len(p.Tracked.Context) > maxReturn {
		return
	}

	if p.Tracked.Context != "" {
		r.Session.Returned.Store(&admit.Return{ID: strings.Clone(r.ReturnID), Context: strings.Clone(p.Tracked.Context)})
		return
	}

	if last := r.Session.Returned.Load(); last != nil && last.ID == r.ReturnID {
		p.Query = link.JoinQuery(link.ContextParam+"="+url.QueryEscape(last.Context), p.Query)
		p.Tracked.Context = last.Context
	}
}

// relayResponse sends a reply with the origin's own header.
func (r *request) relayResponse(w *http1.Writer, p *fetch.Poll, a *reply) error {
	cors := r.server.gate.CORS
	response := p.Response
	cors.Learn(r.Request, r.Stream, response)
	r.RestrictCaching(&response.Header)

	switch {
	case a.otherForm != "":
		w.CORS = cors.For(r.Request, r.Stream, p.Query)
		r.SendOtherAddress(w, a.otherForm)
	case a.status == http.StatusUnauthorized && r.Session.Served.Load(): // the player will answer the challenge
		w.RelayError(response)
	case a.status >= http.StatusBadRequest:
		r.server.gate.End(r.Session, http1.StatusError(a.status)) // there is no stream to hold
		w.RelayError(response)
	case fetch.IsRedirect(a.status):
		w.Header = response.AppendHeader(w.Header)
		r.sendRedirect(w, a)
	case a.status != http.StatusOK:
		return w.Relay(response)
	default:
		w.Header = response.AppendHeader(w.Header)
		return r.relayBody(w, p, a)
	}

	return nil
}

func (r *request) relayBody(w *http1.Writer, p *fetch.Poll, a *reply) error {
	start := a.sections[0].Text
	if m3u8.IsPlaylist(start) || !w.HasBody() {
		w.Header = rewrittenHeader(w.Header)
	}

	switch {
	case len(start) == 0 && !w.HasBody():
		return nil
	case len(start) == 0:
		r.Session.NoteFailure(http1.OriginFailure(errors.New("the playlist is empty, as on a full disk")))
		return nil
	case p.Rest == nil:
		return r.sendPlaylist(w, a)
	case !m3u8.IsPlaylist(start):
		w.Length = p.Response.Length
		return w.Copy(p.Rest)
	}

	with := r.newRewriter(a)
	with.Expect(start, p.RestSize)

	err := with.Stream(w, p.Rest)
	if err == nil {
		r.notePlaylist(&with.Summary)
	}

	return err
}

const playlistType = "application/vnd.apple.mpegurl"

// rewrittenHeader adapts an origin's header to a playlist with hints.
func rewrittenHeader(h http1.Header) http1.Header {
	h.Del("Content-Md5", "Digest", "Accept-Ranges")
	if tag := h.Get("Etag"); tag != "" && !strings.HasPrefix(tag, "W/") {
		h.Set("Etag", "W/"+tag) // same meaning, other bytes
	}
	if h.Get("Cache-Control") == "" && h.Get("Expires") == "" {
		h.Add("Cache-Control", admit.PrivateCache)
	}
	return h
}
