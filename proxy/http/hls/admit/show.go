package admit

import (
	"net/http"
	"net/url"
	"time"

	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/transport/http1"
)

// Links and sessions outlast the show for which a viewer has got them. So each response says which show it is of,
// and CheckShow lets it pass only to a viewer of that show. An edge outside the cluster learns the show only from
// the response, so all peers check then.

// errShowIsOver is for the playlist that an origin keeps after the encoder has left.
var errShowIsOver = notAdmittedError{proxy.Refusal{Status: http.StatusNotFound, Reason: "the show has ended"}}

// notAdmittedError refuses one guest, and not the session, which other guests may share.
type notAdmittedError struct{ error }

func (e notAdmittedError) Unwrap() error { return e.error }

// CheckShow returns nil if the viewer may get a response of a show. It asks the rules and hooks once for each show.
// For a live media playlist, call CheckOnAir too.
func (r *Viewer) CheckShow(of show.Show) error {
	ignoresShows := r.IsPull() && r.Field(route.ShowField) == ""
	if ignoresShows && r.IsGuarded() {
		return notAdmittedError{proxy.ErrEdgeTooOld}
	}

	if r.isListedSegment() {
		return r.checkListedSegment(of)
	}
	if !r.IsGuarded() {
		return nil
	}

	if !r.IsPlaylist {
		return r.checkNamedSegment(of)
	}

	err := r.checkRendition(of.ID)
	if err != nil {
		return notAdmittedError{err}
	}

	err = r.admitTo(of)
	if err != nil || r.Session == nil {
		return err
	}

	grant := r.showGrant(of)
	if r.isViewerOf(of) {
		grant.Kind = ToShow
	}

	if grant.Query != "" || !r.hasLinkTo(of) { // else it would fit the old links of other guests, which have no token either
		r.Session.Grants.Add(grant)
	}
	if grant.Kind == ToShow && r.IsFromPeer() {
		r.Session.Grants.Add(Grant{Show: of.ID, Kind: ToPull})
	}

	return nil
}

// checkNamedSegment is CheckShow for a file without a link. After a show, only its recordings are open to new viewers.
func (r *Viewer) checkNamedSegment(of show.Show) error {
	err := r.admitTo(of)
	if err != nil || link.MayBeRecording(r.URL.Path) {
		return err
	}

	return r.CheckOnAir(of)
}

// HasPlaylistOf reports whether the viewer's parameters have brought a playlist of a show while that was on air.
func (r *Viewer) HasPlaylistOf(of show.Show) bool {
	return r.hasGrant(r.showGrant(show.Show{ID: of.ID}))
}

// CheckOnAir refuses the live playlist of a show that was over when the viewer came.
func (r *Viewer) CheckOnAir(of show.Show) error {
	if of.IsOver && r.IsGuarded() && !r.isViewerOf(of) {
		return errShowIsOver
	}

	return nil
}

func (r *Viewer) isListedSegment() bool { return r.Hinted && !r.IsPlaylist && r.IsLinked() }

// checkListedSegment asks no rule or hook, because the link is all that such a request has.
func (r *Viewer) checkListedSegment(of show.Show) error {
	// A link without a show is from before the first one that is known.
	predatesShows := r.Hint.Show == "" && of.ID != "" && r.IsGuarded()

	if predatesShows || r.Hint.Show.Precedes(of.ID) {
		return ErrOtherShow
	}

	return nil
}

// IsNew reports whether the rules and hooks have admitted the viewer with this very request.
func (r *Viewer) IsNew() bool { return r.asked != nil }

// isViewerOf reports whether the viewer was admitted while a show was on air.
func (r *Viewer) isViewerOf(of show.Show) bool {
	isAdmittedNow := r.IsNew() && !of.IsOver && of.ID.CheckExpiry(r.asked.Grant()) == nil

	return r.hasLinkTo(of) || isAdmittedNow || r.HasPlaylistOf(of) || r.isPullOf(of)
}

// isPullOf lets an edge finish a show, although the proof in its query has changed since the show's end.
func (r *Viewer) isPullOf(of show.Show) bool {
	return r.IsNew() && r.asked.Grant().By == proxy.ByEdge && r.Session != nil && r.Session.Grants.Has(Grant{Show: of.ID, Kind: ToPull})
}

func (r *Viewer) hasLinkTo(of show.Show) bool {
	return r.IsPlaylist && of.ID != "" && r.Hint.Show == of.ID && r.IsLinked()
}

// showGrant holds for all files, but only for the same parameters: guests may share a session, also with an edge.
// So they include the proof of a pull, whose other parameters may be a guest's expired ticket.
func (r *Viewer) showGrant(of show.Show) Grant {
	query := link.WithoutParams(link.QueryOfViewer(r.URL.RawQuery), link.ContextParam+"=")

	grant := Grant{Query: query + r.Field("Authorization"), Show: of.ID, Kind: ToShow}
	if of.IsOver {
		grant.Kind = AfterShow
	}

	return grant
}

// admitTo authorizes the viewer as a new one, unless that was done for the show. One without an ID may be any.
func (r *Viewer) admitTo(of show.Show) error {
	if of.ID == "" || r.isViewerOf(of) || r.hasGrant(r.showGrant(of)) {
		return nil
	}

	if !r.IsNew() {
		play := r.PlayRequest(r.Stream)
		play.Returns = false // that would stand for the hooks' earlier consent

		permit, err := r.gate.Authorize(r.Context(), r.withClient(play))
		if err != nil {
			return notAdmittedError{err}
		}

		r.asked = permit
	}

	// The rules know only the shows of the viewer's own stream, which may be a master playlist.
	err := of.ID.CheckExpiry(r.asked.Grant())
	if err != nil {
		return notAdmittedError{err}
	}

	return nil
}

// ShowOfPlaylist returns the show of a playlist that this one links to, as far as this peer knows.
func (r *Viewer) ShowOfPlaylist(file string) show.Show {
	linked := &url.URL{Path: file}
	if !r.HasGuard || !r.gate.Guards(r.Stream, linked) {
		return show.Show{}
	}

	return r.gate.Streams.LatestShow(r.ShowRefOf(r.gate.SourceOf(r.Stream, linked)))
}

// AdmissionTo returns what the viewer's link to a playlist of a show may prove: its ID, or nothing.
func (r *Viewer) AdmissionTo(of show.Show) show.ID {
	if r.Hinted && !of.IsOver { // a master behind SRS's own. Its links lose the token, so the hooks must see that now.
		_ = r.admitTo(of) // the rendition answers with the refusal
	}

	if of.ID == "" || !r.isViewerOf(of) {
		return ""
	}

	return of.ID
}

// NameShow tells an edge the show of the response.
func (r *Viewer) NameShow(w *http1.Writer, of show.Show) {
	if of != (show.Show{}) && r.IsFromPeer() {
		w.Header.Set(route.ShowField, of.String())
	}
}

// NoteListed records that the origin has sent the viewer a playlist, by its name in package continuity.
func (r *Viewer) NoteListed(playlist string, of show.ID) {
	r.Session.Grants.Add(r.listedGrant(playlist, of))
}

// ListedAt returns when NoteListed was last called for this viewer, or zero. Until then the origin had accepted it.
func (r *Viewer) ListedAt(playlist string, of show.ID) time.Time {
	return r.gate.GrantedAt(r.sessionKey(), r.listedGrant(playlist, of))
}

func (r *Viewer) listedGrant(playlist string, of show.ID) Grant {
	return Grant{File: playlist, Query: r.Field("User-Agent"), Show: of, Kind: ByOrigin}
}
