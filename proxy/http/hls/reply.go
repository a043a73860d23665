package hls

import (
	"bytes"
	"cmp"
	"net/http"
	"strings"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/media/mpd"
	"srsx/proxy/transport/http1"
)

// reply is an origin's answer as viewers get it: one viewer of a proxy, or all viewers of an edge.
type reply struct {
	status    int
	show      show.Show
	otherForm string // if viewers go to the other address: the value of [link.OtherAddressField]
	location  string // of a redirect

	// Of a playlist. The link of a redirect has one section without a text.
	input    link.Input
	sections []link.Section // each viewer's links are made from them, unless signed is set
	signed   *link.Signed
	hasEnded bool // it is a playlist to which nothing will be added
	isOver   bool // it is the live playlist of a show that has ended
}

// newReply describes a response, which is nil if only the last playlist is left. in has no origin's hosts yet.
func (s *Server) newReply(in link.Input, response *http1.Response, from *lb.Origin, of show.Show, sections []link.Section) reply {
	in.Show = of.ID
	in.Hosts = append(in.Hosts, from.Endpoints.HTTP...)
	a := reply{status: http.StatusOK, show: of, input: in, sections: sections}

	origin := route.FingerprintOf(*from)
	for _, section := range sections {
		if section.Origin != origin {
			a.input.Hosts = append(a.input.Hosts, s.streams.HostsOf(section.Origin)...)
		}
	}

	if sections != nil {
		a.hasEnded = s.streams.Guarded() && hasEnded(sections[len(sections)-1].Text)
		if of.IsOver {
			media := parseSections(sections)
			a.isOver = (media.Target > 0 && !media.Ended) || mpd.IsLive(sections[0].Text)
		}

		return a
	}

	a.status = response.Status
	if fetch.IsRedirect(a.status) {
		header := response.AppendHeader(nil)
		a.location = strings.Clone(header.Get("Location"))
		a.sections = []link.Section{{Origin: origin}}
	}

	return a
}

// hasEnded works on the start of a long playlist too, if that states its type.
func hasEnded(text []byte) bool {
	isStaticManifest := mpd.IsManifest(text) && !mpd.IsLive(text)

	return isStaticManifest || bytes.Contains(text, []byte("-ENDLIST")) || bytes.Contains(text, []byte("PLAYLIST-TYPE:VOD"))
}

func parseSections(sections []link.Section) m3u8.Media {
	var text strings.Builder
	for _, section := range sections {
		text.Write(section.Text)
	}

	return m3u8.Parse(text.String())
}

// newPollReply is newReply for the results of a poll.
func (s *Server) newPollReply(in link.Input, p *fetch.Poll) reply {
	a := s.newReply(in, p.Response, &p.Origin, p.Show, p.Sections)
	if p.Sections != nil {
		return a
	}

	// A player that has followed a master cannot use another address. But MediaMTX's cookie check adds a hint too.
	form := p.Response.Header.Get(link.OtherAddressField)
	if p.Hint.Stream.IsZero() || form == link.WithoutApp {
		a.otherForm = strings.Clone(form)
	}

	return a
}

// checkReply checks that the viewer may get a reply.
func (r *request) checkReply(w *http1.Writer, a *reply) error {
	err := r.checkShow(w, a.show)
	if err == nil && a.isOver {
		err = r.CheckOnAir(a.show)
	}
	if err == nil && a.hasEnded {
		err = r.CheckRecording()
	}
	if err == nil && link.IsManifest(r.URL.Path) && a.sections != nil && mpd.IsManifest(a.sections[0].Text) {
		r.NoteManifest()
		r.NotePlayed()
	}

	return err
}

// newRewriter returns the viewer's own rewriter for a reply.
func (r *request) newRewriter(a *reply) *link.Rewriter {
	with := link.NewRewriter(a.input)
	with.SetViewer(r, r.URL.RawQuery, r.ViewerTag())
	with.Begin(a.sections[0])

	leadsToPlaylists := a.location != "" || m3u8.IsMaster(a.sections[0].Text)
	if r.resource != nil && r.IsPlaylist && leadsToPlaylists { // a proxy's origin repeats that query itself
		with.ViewerQuery = r.resource.viewerQuery
	}

	return with
}

// sendRedirect sends an origin's redirect, without its page.
func (r *request) sendRedirect(w *http1.Writer, a *reply) {
	w.Status = a.status
	if a.location != "" {
		w.Header.Set("Location", r.newRewriter(a).Redirect(a.location, r.IsOfOtherStream))
	}
}

// sendPlaylist sends the body of a reply. w has the header already.
func (r *request) sendPlaylist(w *http1.Writer, a *reply) error {
	if a.signed != nil {
		return r.sendSigned(w, a.signed)
	}

	if text := a.sections[0].Text; !m3u8.IsPlaylist(text) {
		return r.sendManifest(w, a, text)
	}

	if !a.input.HidesQuery && len(a.sections) == 1 { // there are several only after a move
		if signed := r.server.signed.Sign(&a.input, a.sections[0]); signed != nil {
			return r.sendSigned(w, signed)
		}
	}

	with := r.newRewriter(a)
	for _, section := range a.sections {
		with.Begin(section)

		err := with.Write(w, section.Text)
		if err != nil {
			return err
		}
	}

	r.notePlaylist(&with.Summary)

	return nil
}

func (r *request) sendSigned(w *http1.Writer, signed *link.Signed) error {
	r.notePlaylist(&signed.Summary)

	return signed.Send(w, r.ViewerTag())
}

// notePlaylist gives the sessions what a rewriter has read. A last playlist and a static one may have none.
func (r *request) notePlaylist(read *link.Summary) {
	if r.Session == nil || read.Target == 0 {
		return
	}

	r.NotePlayed()
	r.server.gate.SetTarget(r.Session, read.Target)
	r.Session.NotePlaylist(cmp.Or(read.Longest, read.Target), read.Next)
	r.Session.NoteContext(read.Context)

	if r.via != nil {
		r.server.gate.SetTarget(r.via, read.Target)
	}
}
