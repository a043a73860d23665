package hls

import (
	"cmp"
	"errors"
	"net/url"
	"path"

	"srsx/lb"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/origin/detect"
	"srsx/proxy/transport/http1"
)

// request is one request of a viewer.
type request struct {
	admit.Viewer

	server  *Server
	source  lb.Stream     // whose origin has the file
	showRef route.ShowRef // zero unless the file is guarded
	show    show.Show     // of the response

	via      *admit.Session // leads to the origin, if this viewer's own request goes there
	resource *resource      // nil without a cache
}

func (s *Server) newRequest(viewer admit.Viewer) *request {
	r := &request{Viewer: viewer, server: s, source: viewer.Stream}

	isListedByPeer := link.HasHint(r.Hint.Query) // which finds the rendition itself
	if r.Hinted && !isListedByPeer {
		r.source = s.gate.SourceOf(r.Stream, r.URL)
	}

	if r.IsGuarded() {
		r.showRef = r.ShowRefOf(r.source)
	}

	return r
}

// Serve implements [http1.Handler].
func (r *request) Serve(w *http1.Writer) {
	defer r.leave()

	err := r.serveFromCache(w)
	if errors.Is(err, errNotShared) {
		err = r.relay(w)
	}

	isAdmitted := r.isAdmitted(err)
	r.Finish(w, err)

	if err != nil && isAdmitted { // else an edge would take the refusal for an outage in the show that it knows
		r.NameShow(w, r.show)
	}
}

// errNotShared passes a request on from the cache. Nothing has been sent yet.
var errNotShared = errors.New("the viewer needs a request of its own")

// relay asks the origin for this viewer alone.
func (r *request) relay(w *http1.Writer) error {
	if r.IsPlaylist {
		return r.relayPlaylist(w)
	}

	return r.relayOrKeptSegment(w)
}

// isAdmitted reports whether a viewer whose request has failed with an error may play the stream.
func (r *request) isAdmitted(err error) bool { return r.Session != nil || admit.HasPassedRules(err) }

// enterOrigin admits the viewer, and sets the session that leads to the file's origin.
func (r *request) enterOrigin(w *http1.Writer) (err error) {
	err = r.Admit(w)
	if err != nil {
		return err
	}

	if r.source == r.Stream && r.resource == nil {
		r.via = r.Session
		return nil
	}

	pull, err := r.server.gate.EnterPull(r.Context(), r.source, r.Client)
	if err == nil {
		r.via = pull
	}

	return err
}

func (r *request) leave() {
	if r.via != nil && r.via != r.Session {
		r.server.gate.Leave(r.via)
	}

	r.Leave()
}

// ownRequest returns the request in the viewer's name. Past a cache, its query is the one that the link hides.
func (r *request) ownRequest(query string) fetch.Request {
	if r.resource != nil {
		return r.requestPastCache()
	}

	own := fetch.Request{
		Fetcher: r.server.fetcher, Asker: r, Via: r.via, File: r.URL, Query: query, Hint: r.Hint, Client: r.Client.Addr(), ShowRef: r.showRef,
	}

	secret := cmp.Or(detect.Any().Sessions.ValueIn(r.Params), r.ReturnID)
	if secret != "" && !link.IsEntry(r.URL.Path) {
		own.SessionKey = fetch.Digest(path.Dir(r.URL.Path), secret)
		own.EntryQuery = link.WithoutParams(fetch.WithoutSecret(query), link.DirectivePrefix)
	}

	return own
}

// NewRequest implements [fetch.Asker], with the viewer's own header.
func (r *request) NewRequest(via *admit.Session, file *url.URL, query string) *http1.OriginRequest {
	client := r.server.fetcher.Client
	isOwnFile := file.Path == r.URL.Path // else it opens a session at MediaMTX

	switch {
	case r.resource == nil && isOwnFile:
		return client.Forward(r.Request, query)
	case r.resource == nil:
		return client.Forward(r.For(file), query)
	case !isOwnFile:
		return r.resource.NewRequest(via, file, query)
	}

	out := client.Forward(r.Request, access.PullQuery(via, query))
	if !r.resource.isOwn() && (r.Hinted || r.resource.hasSession()) {
		// The edge has fetched the playlist, and the origin may bind its links to that address.
		out.Header = out.Header.Without(namesClient)
	}

	return out
}

// checkShow checks that the viewer may get a response of a show.
func (r *request) checkShow(w *http1.Writer, of show.Show) error {
	r.show = of
	r.NameShow(w, of)

	err := r.CheckShow(of)
	if err != nil {
		return err
	}

	return r.CheckInDoubt(r.showRef, of)
}

// input returns what the viewer's links depend on, but for the hosts of the origin.
func (r *request) input() link.Input {
	if r.resource != nil {
		return r.resource.input()
	}

	return link.Input{
		Path: r.URL.Path, Hosts: append(make([]string, 0, 4), r.Host), Stream: r.Stream,
		IsGuarded: r.IsGuarded(), IsStrict: r.HasGuard,
		Key: r.server.streams.HintKey(), // a peer that starts may have learned it since the request came
	}
}
