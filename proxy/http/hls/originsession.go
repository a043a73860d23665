package hls

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/transport/http1"
)

// MediaMTX serves the files of a stream only within a session, which is valid at one origin and for one
// address. A peer opens a new session when the origin refuses the old one.
//
//   - An edge keeps the sessions to itself, as it does SRS's hls_ctx: one for each folder and login.
//     Viewers never see the secret, so they share URIs and segments.
//   - A proxy passes the viewer's secret on. After a move, or if another peer has opened the session, it
//     puts the new secret in its place.
//
// Upstream may be a peer in front of several kinds of origins, so the responses tell that there are
// sessions, and not the origin's kind.
const (
	maxOriginSessions = 1 << 16
	// entryTTL is how long an edge keeps a playlist that opens a session. Each counts as a reader for 30 s.
	entryTTL = 5 * time.Second

	secretParam = mediamtx.SessionParameter + "="
)

// requestFor builds the request for a file with a query.
type requestFor func(query string) *http1.OriginRequest

// originSession sends the requests for one file.
type originSession struct {
	server *Server
	via    *session
	hint   hint
	client netip.Addr
	file   string
	key    fileKey // of the secret
	// entry builds the request for the playlist that opens a session, with more parameters.
	entry requestFor
}

// secretOf returns the secret of a session, or "".
func (s *Server) secretOf(key fileKey) string {
	secret, _ := s.secrets.Get(key)
	return secret
}

func isEntry(file string) bool { return path.Base(file) == mediamtx.EntryPlaylist }

// entryOf returns the playlist that opens a session for a file.
func entryOf(file *url.URL) *url.URL { return file.JoinPath("..", mediamtx.EntryPlaylist) }

// send returns the response, which the caller must close.
func (o originSession) send(ctx context.Context, query string, build requestFor) (*http1.Response, lb.Origin, error) {
	if isEntry(o.file) {
		return o.sendEntry(ctx, query, build)
	}
	response, origin, err := o.fetch(ctx, build(o.withSecret(query)))
	if err != nil || !o.isRefused(response) {
		return response, origin, err
	}
	response.Close()
	response, origin, err = o.sendEntry(ctx, "", o.entry)
	if err != nil || response.Status >= http.StatusBadRequest {
		return response, origin, err // this refusal has the cause, and the challenge for a password
	}
	text, err := readPlaylist(response)
	response.Close()
	if err != nil {
		return nil, origin, err
	}
	o.server.keepSecret(o.key, text)
	return o.fetch(ctx, build(o.withSecret(query)))
}

func (o originSession) sendEntry(ctx context.Context, query string, build requestFor) (*http1.Response, lb.Origin, error) {
	response, origin, err := o.fetch(ctx, build(query))
	if err != nil || !isCookieCheck(response) {
		return response, origin, err
	}
	response.Close()
	return o.fetch(ctx, build(joinQuery(query, mediamtx.CookieCheck)))
}

func isCookieCheck(response *http1.Response) bool {
	return isRedirect(response.Status) && mediamtx.IsCookieCheck(response.Header.Get("Location"))
}

func (o originSession) fetch(ctx context.Context, out *http1.OriginRequest) (*http1.Response, lb.Origin, error) {
	return o.server.fetchAnywhere(ctx, o.via, o.hint, out, o.client)
}

// isRefused reports whether a response may mean that the session is missing or has ended.
func (o originSession) isRefused(response *http1.Response) bool {
	if response.Status != http.StatusUnauthorized {
		return false
	}
	return response.Header.Get(challengeField) == "" && mediamtx.IsFolderFile(path.Base(o.file))
}

func (o originSession) withSecret(query string) string {
	secret := o.server.secretOf(o.key)
	if secret == "" {
		return query
	}
	return joinQuery(without(query, secretParam), secretParam+secret)
}

// keepSecret stores the secret in a playlist that has opened a session.
func (s *Server) keepSecret(key fileKey, entry []byte) {
	if secret := mediamtx.SessionOf(entry); secret != "" {
		s.secrets.Add(key, secret)
	}
}

// forward sends a viewer's request from a proxy. build must copy the viewer's header.
func (r *request) forward(h hint, query string, build requestFor) (*http1.Response, lb.Origin, error) {
	s := r.server
	secret := r.params.Get(mediamtx.SessionParameter)
	if secret == "" || isEntry(r.URL.Path) {
		return s.fetchAnywhere(r.Context(), r.via, h, build(query), r.Client.Addr())
	}
	return originSession{
		server: s, via: r.via, hint: h, client: r.Client.Addr(), file: r.URL.Path, key: digest(path.Dir(r.URL.Path), secret),
		entry: func(more string) *http1.OriginRequest {
			entry := *r.Request
			entry.Request = r.WithContext(r.Context())
			entry.Method = http.MethodGet
			entry.URL = entryOf(r.URL)
			out := s.config.Client.Forward(&entry, joinQuery(without(query, secretParam, directivePrefix), more))
			out.Header.Del("Range")
			return out
		},
	}.send(r.Context(), query, build)
}

func (r *resource) sessionKey() fileKey {
	return digest(r.stream.String(), r.vhost, path.Dir(r.file.Path), r.login, r.header.Get("Cookie"))
}

// hasSession reports whether the edge has a session for the file. That of a substitute is sealed in its links.
func (r *resource) hasSession() bool {
	return r.server.secretOf(r.sessionKey()) != "" || mediamtx.HasSession(r.hint.query)
}

// send sends an edge's request. The caller must close the response.
func (r *resource) send(ctx context.Context, pull *session, query string, build requestFor) (*http1.Response, lb.Origin, error) {
	return originSession{
		server: r.server, via: pull, hint: r.hint, client: r.client.Addr(), file: r.file.Path, key: r.sessionKey(),
		entry: func(more string) *http1.OriginRequest {
			entry := *r
			entry.file = entryOf(r.file)
			return entry.originRequest(pull, joinQuery(r.unlistedQuery(), more))
		},
	}.send(ctx, query, build)
}

// takeSecret keeps the secret of a new session, and returns the playlist without any.
func (r *resource) takeSecret(playlist []byte) []byte {
	if isEntry(r.file.Path) {
		r.server.keepSecret(r.sessionKey(), playlist)
	}
	if !r.hasSession() {
		return playlist
	}
	return mediamtx.WithoutSession(playlist)
}
