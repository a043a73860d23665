package hls

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/http1"
)

// request is a viewer's request for a playlist or a segment. "Segment" stands for any file that
// a playlist lists, also keys and parts. It implements [http1.Handler].
type request struct {
	*http1.Request

	server *Server
	key    HintKey
	params url.Values
	reload *m3u8.Position // of a blocking reload, else nil

	viewerID string // may be empty

	// Set by identify.
	hint       hint
	stream     lb.Stream // that the viewer's session and permission are for
	isPlaylist bool
	hinted     bool // it has a valid hint

	// See unlisted.go.
	isRecording bool // by a name that no segment has
	isFile      bool // upstream has sent it with a length
	isStatic    bool // it is in this peer's own folder

	// Set by named.
	target    identify.Target
	targetErr error
	hasTarget bool

	resource *resource // at an edge
	session  *session  // from admit to the end of Serve
	isTimed  bool      // the session's downloads count it
	via      *session  // at a proxy: leads to the file's origin, from admitAtProxy to the end of Serve
}

func (s *Server) newRequest(from *http1.Request) *request {
	return &request{Request: from, server: s, key: s.config.HintKey(), params: from.URL.Query()}
}

// Route returns the handler of a request, or nil if the request is not for HLS.
func (s *Server) Route(from *http1.Request) http1.Handler { return s.route(s.newRequest(from)) }

// RouteFile is Route for a request that looked like one for a live stream, until upstream sent a file.
func (s *Server) RouteFile(from *http1.Request) http1.Handler {
	r := s.newRequest(from)
	r.isFile = true
	return cmp.Or(s.route(r), http1.Refuse(errNoSegment))
}

func (s *Server) route(r *request) http1.Handler {
	r.reload = reloadPosition(r.params)
	r.viewerID = r.findViewerID()
	err := r.identify()
	if !r.hinted && !r.isPlaylist && kindOf(r.URL.Path) != unknownFile {
		err = r.identifyUnlisted(err)
	}
	switch {
	case errors.Is(err, errNotHLS):
		return nil
	case errors.Is(err, errNoSegment) && s.config.Guarded():
		return http1.HandlerFunc(r.refuseMissing)
	case err != nil:
		return http1.Refuse(err)
	case s.cache != nil:
		r.resource = newResource(r)
	}
	return r
}

// refuseMissing tells only a viewer with permission that no stream has a segment.
func (r *request) refuseMissing(w *http1.Writer) {
	w.RefuseAndLog(cmp.Or(r.authorize(r.playByName()), error(errNoSegment)))
}

func (r *request) Serve(w *http1.Writer) {
	defer r.leave()
	var err error
	switch {
	case r.resource != nil:
		err = r.serveFromCache(w)
	case r.isPlaylist:
		err = newPlaylistProxy(r).serve(w)
	default:
		err = r.proxySegment(w)
	}
	if err == nil {
		err = w.End()
	}
	if err != nil {
		r.fail(w, err)
	} else if r.session != nil && w.Status < http.StatusBadRequest {
		r.session.noteServed()
	}
}

// fail refuses the request. The reason goes to the log by ending the session, if there is one.
// A player that drops one request keeps its session.
func (r *request) fail(w *http1.Writer, err error) {
	w.CORS = r.server.config.CORS.Known(r.Request, r.stream)
	if r.session == nil {
		w.RefuseAndLog(err)
		return
	}
	isDropped := r.Context().Err() != nil
	keepsSession := isDropped || r.server.outlasts(r.session, err)
	if !keepsSession || errors.Is(err, proxy.ErrSlow) {
		r.server.viewers.end(r.session, err)
	}
	w.Refuse(err)
}

// admit joins or opens the viewer's session and checks access. It must precede the response.
func (r *request) admit(w *http1.Writer) error {
	if r.session != nil {
		return nil
	}
	s := r.server
	shared := r.resource != nil
	isGranted := false
	viewer, err := s.viewers.enterAs(r.Context(), r.sessionKey(), r.visitor(),
		func(open *session) bool { return shared || s.isUsable(open) },
		func(ctx context.Context, slot *proxy.Slot) (proxy.Session, error) {
			var play proxy.Request
			play, isGranted = r.firstRequest()
			return r.open(ctx, play, slot)
		})
	if err != nil {
		return err
	}
	r.session = viewer
	if isGranted {
		viewer.grants.add(r.grantFor(r.stream, byName))
		viewer.admitted.Store(true)
	}
	err = r.checkAccess()
	if err != nil {
		r.leave() // the session stays: other viewers may share it
		return err
	}
	r.noteAdmitted()

	w.Session = viewer.Session
	r.isTimed = !r.isPlaylist && !r.isRecording && !r.isFile
	if r.isTimed {
		viewer.downloads.begin(w.Conn())
		viewer.Meter().MeasureViewer(&viewer.downloads)
	}
	return nil
}

func (r *request) sessionKey() sessionKey { return sessionKey{r.stream, r.Client.Addr()} }

// open opens a viewer's session.
func (r *request) open(ctx context.Context, play proxy.Request, slot *proxy.Slot) (proxy.Session, error) {
	play.Shared = r.resource != nil
	play.Movable = !play.Shared
	play.Primary = true
	play.Slot = slot
	opener := r.server.config.Opener
	opened, err := opener.Open(ctx, r.withClient(play))
	isRefused := errors.Is(err, proxy.ErrForbidden) || errors.Is(err, proxy.ErrNoDecision)
	if !isRefused || !r.server.viewers.hasGrant(r.sessionKey(), r.grantFor(r.stream, byName)) {
		return opened, err
	}
	// The address was admitted with these very parameters, and a hook may accept a token only once.
	// Safari, for one, loads a playlist and then hands it to a player with another user agent.
	play.Spelling = proxy.Spelling{}
	play.Admitted = true
	return opener.Open(ctx, r.withClient(play))
}

// withClient adds what the client says of itself.
func (r *request) withClient(play proxy.Request) proxy.Request {
	play.UserAgent = proxy.NewUserAgent(r.UserAgent())
	play.Viewer = r.viewerID
	play.FromPeer = r.isFromPeer()
	return play
}

// firstRequest returns the request that opens a session. coversFile means that it has all that
// checkAccess would ask.
func (r *request) firstRequest() (play proxy.Request, coversFile bool) {
	if r.hinted {
		// A fresh hint proves that a peer has admitted the viewer. Its URL may have no token.
		play = r.playRequest(r.stream)
		play.Admitted = r.hint.fresh && !r.predatesGuard() && !r.predatesRevocation()
		return play, false
	}
	play = r.playByName()
	coversFile = play.Stream == r.stream // else the placements have just changed
	if !coversFile {
		play = r.playRequest(r.stream)
	}
	return play, coversFile
}

func (r *request) leave() {
	if r.via != nil && r.via != r.session {
		r.server.pulls.leave(r.via)
	}
	r.via = nil
	if r.isTimed {
		r.session.downloads.end()
		r.isTimed = false
	}
	if r.session != nil {
		r.server.viewers.leave(r.session)
		r.session = nil
	}
}
