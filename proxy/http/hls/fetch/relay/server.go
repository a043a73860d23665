// Package relay serves HLS at a proxy: each request goes to the origin, with the viewer's own header. It also
// guards the peer's static files.
package relay

import (
	"cmp"
	"net/http"
	"path"
	"time"

	"golang.org/x/sync/semaphore"

	"srsx/lb"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/handoff"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/rewrite"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

// Config configures a [Server]. All fields are required.
type Config struct {
	Streams   *route.Streams
	Sessions  *session.Registry
	Gate      *admit.Gate
	Fetcher   *fetch.Fetcher
	Handoffs  *handoff.Manager
	Store     *store.Store
	Playlists *continuity.Tracker
	Client    *http1.Client
	CORS      *http1.CORS
}

// Server serves each request from an origin. It is safe for concurrent use.
type Server struct {
	Config

	signed     rewrite.Shared
	readers    playlist.Readers
	longMemory *semaphore.Weighted // see maxLongMemory
}

// New returns a server.
func New(config Config) *Server {
	return &Server{Config: config, longMemory: semaphore.NewWeighted(maxLongMemory)}
}

// Sweep frees the memory of old playlists.
func (s *Server) Sweep(now time.Time) { s.signed.Sweep(now) }

// Handler returns the handler of one request.
func (s *Server) Handler(file route.File) http1.Handler {
	return &request{Viewer: s.Gate.Viewer(file), server: s}
}

type request struct {
	admit.Viewer

	server *Server
	via    *session.Session // leads to the file's origin, from admitAtProxy to the end of Serve

	showRef route.ShowRef
	show    show.Show // of the response
}

func (r *request) Serve(w *http1.Writer) {
	defer r.Leave()
	defer r.leavePull()

	source := r.sourceStream()
	r.showRef = r.ShowRef(source)

	if !r.IsPlaylist {
		r.Finish(w, r.proxySegment(w, source))
		return
	}

	p := newPlaylistProxy(r, source)
	err := p.serve(w)
	isAdmitted := r.isAdmitted(err)
	r.Finish(w, err)

	if err != nil && isAdmitted { // else an edge would take the refusal for an outage in the show that it knows
		r.NameShow(w, r.show)
	}
}

// isAdmitted reports whether a viewer whose request has failed with an error may play the stream.
func (r *request) isAdmitted(err error) bool { return r.Session != nil || admit.HasPassedRules(err) }

func (r *request) leavePull() {
	if r.via != nil && r.via != r.Session {
		r.server.Sessions.Pulls.Leave(r.via)
	}
	r.via = nil
}

// forward sends a viewer's request from a proxy. build must copy the viewer's header.
func (r *request) forward(h hint.Hint, query string, build fetch.RequestFor) (*http1.Response, lb.Origin, error) {
	s := r.server
	secret := cmp.Or(r.Params.Get(mediamtx.SessionParameter), r.ReturnID)
	if secret == "" || filename.IsEntry(r.URL.Path) {
		return s.Fetcher.Fetch(r.Context(), r.via, h, build(query), r.Client.Addr())
	}

	return fetch.OriginSession{
		Fetcher: s.Fetcher, Via: r.via, Hint: h, Client: r.Client.Addr(), File: r.URL.Path, Key: fetch.Digest(path.Dir(r.URL.Path), secret),
		Entry: func(more string) *http1.OriginRequest {
			entry := *r.Request
			entry.Request = r.WithContext(r.Context())
			entry.Method = http.MethodGet
			entry.URL = filename.EntryOf(r.URL)
			out := s.Client.Forward(&entry, params.Join(params.Without(query, fetch.SecretParam, params.DirectivePrefix), more))
			out.Header.Del("Range")
			return out
		},
	}.Send(r.Context(), query, build)
}

// relayRedirect sends an origin's redirect, without its page.
func (r *request) relayRedirect(w *http1.Writer, response *http1.Response, origin lb.Origin) {
	w.Status = response.Status
	w.Header = response.AppendHeader(w.Header)
	if location := w.Header.Get("Location"); location != "" {
		with := r.newRewriter(continuity.Section{Origin: route.FingerprintOf(origin)}, origin)
		w.Header.Set("Location", with.Redirect(location, r.IsOfOtherStream))
	}
}

// sourceStream returns the stream whose origin has the file.
func (r *request) sourceStream() lb.Stream {
	if !r.Hinted {
		return r.Stream
	}
	return r.server.Sessions.SourceOf(r.Stream, r.URL)
}

// admitAtProxy admits the viewer, and sets the session that leads to the origin of source.
func (r *request) admitAtProxy(w *http1.Writer, source lb.Stream) error {
	err := r.Admit(w)
	if err != nil {
		return err
	}
	if source == r.Stream {
		r.via = r.Session
		return nil
	}

	pull, err := r.server.Sessions.EnterPull(r.Context(), source, r.Client)
	if err == nil {
		r.via = pull
	}
	return err
}
