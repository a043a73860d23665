package admit

import (
	"context"
	"errors"
	"net/http"

	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/transport/http1"
)

// Viewer is one request of a viewer. Call Admit before the response, Finish after it, and always Leave.
type Viewer struct {
	route.File

	ViewerID string   // may be empty
	Session  *Session // from Admit to Leave

	gate     *Gate
	permit   *proxy.Permit
	isPublic bool // the operator has declared its path public
	isTimed  bool // the session's downloads count it

	asked *proxy.Permit // not nil if the rules and hooks have admitted this very request
}

// Permit returns nil until the request has passed Admit or CheckFile, unless nothing is guarded.
func (r *Viewer) Permit() *proxy.Permit { return r.permit }

// Finish ends the response, or refuses the request if serving it has failed with err.
func (r *Viewer) Finish(w *http1.Writer, err error) {
	if err == nil {
		err = w.End()
	}
	if err != nil {
		r.fail(w, err)
	}

	if r.isTimed && r.Hinted {
		r.Session.downloads.noteSegment(w.Status)
	}
	if err != nil || r.Session == nil {
		return
	}

	if w.Status < http.StatusBadRequest {
		r.Session.Served.Store(true)
	}
	if r.IsPlaylist {
		r.Session.downloads.noteReload()
	}
}

// fail refuses the request. The reason goes to the log by ending the session, if there is one.
// A player that drops one request keeps its session.
func (r *Viewer) fail(w *http1.Writer, err error) {
	w.CORS = r.gate.CORS.Known(r.Request, r.Stream)

	_, isOnlyThisGuest := errors.AsType[notAdmittedError](err)
	if r.Session == nil || (isOnlyThisGuest && r.Session.Served.Load()) {
		w.RefuseAndLog(err)
		return
	}

	isDropped := r.Context().Err() != nil
	keepsSession := isDropped || r.gate.Outlasts(r.Session, err)
	if !keepsSession || errors.Is(err, proxy.ErrSlow) {
		r.gate.End(r.Session, err)
	} else if !isDropped {
		r.Session.NoteFailure(err)
	}
	w.Refuse(err)
}

// Admit joins or opens the viewer's session and checks access. It must precede the response.
func (r *Viewer) Admit(w *http1.Writer) error {
	if r.Session != nil {
		return nil
	}

	g := r.gate
	isGranted := false
	viewer, err := g.enter(r.Context(), r.sessionKey(), r.visitor(), g.isUsable,
		func(ctx context.Context, slot *proxy.Slot) (proxy.Session, error) {
			var play proxy.Request
			play, isGranted = r.firstRequest()
			return r.open(ctx, play, slot)
		})
	if err != nil {
		return err
	}

	r.Session = viewer
	if isGranted {
		viewer.Grants.Add(r.grantFor(r.Stream, ByName))
	}

	err = r.checkAccess()
	if err != nil {
		r.Leave() // the session stays: other viewers may share it
		return err
	}

	r.permit = viewer.Permit()
	w.Session = viewer.Session
	r.isTimed = !r.IsPlaylist && !r.IsRecording && !r.IsFile
	if r.isTimed {
		viewer.downloads.begin(w.Conn())
		viewer.Meter().MeasureViewer(&viewer.downloads)
	}
	return nil
}

func (r *Viewer) sessionKey() SessionKey {
	return SessionKey{Stream: r.Stream, Client: r.Client.Addr(), IsPublic: r.isPublic}
}

// hasGrant reports whether any session at the viewer's address has a grant.
func (r *Viewer) hasGrant(grant Grant) bool {
	if r.Session != nil && r.Session.Grants.Has(grant) {
		return true
	}

	return !r.gate.GrantedAt(r.sessionKey(), grant).IsZero()
}

// open opens a viewer's session.
func (r *Viewer) open(ctx context.Context, play proxy.Request, slot *proxy.Slot) (proxy.Session, error) {
	play.Shared = r.gate.Streams.HasCache
	play.Movable = !play.Shared
	play.Primary = true
	play.Slot = slot
	opener := r.gate.Opener
	opened, err := opener.Open(ctx, r.withClient(play))
	isRefused := errors.Is(err, proxy.ErrForbidden) || errors.Is(err, proxy.ErrNoDecision) || errors.Is(err, proxy.ErrTooEarly)
	if !isRefused || !r.hasGrant(r.grantFor(r.Stream, ByName)) {
		r.asked = nil
		if play.Permit == nil {
			r.asked = permitOf(opened, err)
		}

		return opened, err
	}

	// The address was admitted with these very parameters, and a hook may accept a token only once.
	// Safari, for one, loads a playlist and then hands it to a player with another user agent.
	play.Spelling = proxy.Spelling{}
	play.Permit = permits.Link(play.Stream)
	return opener.Open(ctx, r.withClient(play))
}

// HasPassedRules reports whether a session has failed to open only after its viewer was admitted. A peer that does
// not know its rules yet also fails with an outage.
func HasPassedRules(err error) bool { return err != nil && permitOf(nil, err) != nil }

// permitOf returns the permit in the results of [proxy.Opener], or nil.
func permitOf(opened proxy.Session, err error) *proxy.Permit {
	if err == nil {
		return opened.Permit()
	}
	if opening, isOfOpen := errors.AsType[*proxy.OpenError](err); isOfOpen {
		return opening.Permit
	}

	return nil
}

// withClient adds what the client says of itself.
func (r *Viewer) withClient(play proxy.Request) proxy.Request {
	play.UserAgent = proxy.NewUserAgent(r.UserAgent())
	play.Viewer = r.ViewerID
	play.FromPeer = r.IsFromPeer()
	return play
}

// firstRequest returns the request that opens a session. coversFile means that it has all that
// checkAccess would ask.
func (r *Viewer) firstRequest() (play proxy.Request, coversFile bool) {
	if r.Hinted {
		// A fresh hint proves that a peer has admitted the viewer. Its URL may have no token.
		play = r.PlayRequest(r.Stream)
		if r.Hint.Fresh && !r.predatesGuard() {
			play.Permit = permits.Link(r.Stream)
		}

		return play, false
	}

	play = r.PlayByName()
	coversFile = play.Stream == r.Stream // else the placements have just changed
	if !coversFile {
		play = r.PlayRequest(r.Stream)
	}
	return play, coversFile
}

// Leave releases the session, if the request has one.
func (r *Viewer) Leave() {
	if r.isTimed {
		r.Session.downloads.end()
		r.isTimed = false
	}
	if r.Session != nil {
		r.gate.Leave(r.Session)
		r.Session = nil
	}
}
