package hls

import (
	"context"
	"net/http"
	"path"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/transport/http1"
)

// An edge keeps MediaMTX's HLS sessions to itself, as it does SRS's hls_ctx: one for each folder and
// login. Viewers never see the secret, so they share URIs and segments. Upstream may be a peer in front
// of several kinds of origins, so the responses tell that there are sessions, and not the origin's kind.

const (
	maxOriginSessions = 1 << 16
	// entryTTL is how long the edge keeps a playlist that opens a session. Each counts as a reader for 30 s.
	entryTTL = 5 * time.Second
)

// requestFor builds the request for a file with a query.
type requestFor func(query string) *http1.OriginRequest

func (r *resource) sessionKey() fileKey {
	return digest(r.stream.String(), r.vhost, path.Dir(r.file.Path), r.login)
}

// secret returns that of the edge's session at the origin, or "".
func (r *resource) secret() string {
	if r.server.secrets.Len() == 0 {
		return ""
	}
	secret, _ := r.server.secrets.Get(r.sessionKey())
	return secret
}

func (r *resource) isEntry() bool { return path.Base(r.file.Path) == mediamtx.EntryPlaylist }

// send requests the file from upstream. It opens a session if the origin asks for one. The caller must
// close the response.
func (r *resource) send(ctx context.Context, pull *session, query string, build requestFor) (*http1.Response, lb.Origin, error) {
	if r.isEntry() {
		return r.sendEntry(ctx, pull, query, build)
	}
	response, origin, err := r.fetch(ctx, pull, build(withSecret(query, r.secret())))
	if err != nil || !r.lacksSession(response) {
		return response, origin, err
	}
	response.Close()
	entry := *r
	entry.file = r.file.JoinPath("..", mediamtx.EntryPlaylist)
	response, origin, err = entry.sendEntry(ctx, pull, r.entryQuery, func(query string) *http1.OriginRequest {
		return entry.originRequest(pull, query)
	})
	if err != nil || response.Status >= http.StatusBadRequest {
		return response, origin, err // this refusal has the cause, and the challenge for a password
	}
	text, err := readPlaylist(response)
	response.Close()
	if err != nil {
		return nil, origin, err
	}
	entry.takeSecret(text)
	return r.fetch(ctx, pull, build(withSecret(query, r.secret())))
}

func (r *resource) sendEntry(ctx context.Context, pull *session, query string, build requestFor) (*http1.Response, lb.Origin, error) {
	response, origin, err := r.fetch(ctx, pull, build(query))
	if err != nil || !isRedirect(response.Status) || !mediamtx.IsCookieCheck(response.Header.Get("Location")) {
		return response, origin, err
	}
	response.Close()
	return r.fetch(ctx, pull, build(joinQuery(query, mediamtx.CookieCheck)))
}

func (r *resource) fetch(ctx context.Context, pull *session, out *http1.OriginRequest) (*http1.Response, lb.Origin, error) {
	return r.server.fetchAnywhere(ctx, pull, r.hint, out, r.client.Addr())
}

// lacksSession reports whether a refusal may be for a session that is missing or has ended.
func (r *resource) lacksSession(response *http1.Response) bool {
	isChallenge := response.Header.Get(challengeField) != ""
	return response.Status == http.StatusUnauthorized && !isChallenge && mediamtx.IsFolderFile(path.Base(r.file.Path))
}

// takeSecret keeps the secret of a new session, and returns the playlist without any.
func (r *resource) takeSecret(playlist []byte) []byte {
	if r.isEntry() {
		if secret := mediamtx.SessionOf(playlist); secret != "" {
			r.server.secrets.Add(r.sessionKey(), secret)
		}
	}
	if r.secret() == "" {
		return playlist
	}
	return mediamtx.WithoutSession(playlist)
}

func withSecret(query, secret string) string {
	const param = mediamtx.SessionParameter + "="
	if secret == "" {
		return query
	}
	return joinQuery(without(query, param), param+secret)
}
