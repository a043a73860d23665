package cached

import (
	"context"
	"path"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/transport/http1"
)

func (r *resource) sessionKey() fetch.Key {
	return fetch.Digest(r.stream.String(), r.vhost, path.Dir(r.file.Path), r.login, r.header.Get("Cookie"))
}

// hasSession reports whether the edge has a session for the file. That of a substitute is sealed in its links.
func (r *resource) hasSession() bool {
	return r.server.Fetcher.SecretOf(r.sessionKey()) != "" || mediamtx.HasSession(r.hint.Query)
}

// send sends an edge's request. The caller must close the response.
func (r *resource) send(ctx context.Context, pull *session.Session, query string, build fetch.RequestFor) (*http1.Response, lb.Origin, error) {
	return fetch.OriginSession{
		Fetcher: r.server.Fetcher, Via: pull, Hint: r.hint, Client: r.client.Addr(), File: r.file.Path, Key: r.sessionKey(),
		Entry: func(more string) *http1.OriginRequest {
			entry := *r
			entry.file = filename.EntryOf(r.file)
			return entry.originRequest(pull, params.Join(r.unlistedQuery(), more))
		},
	}.Send(ctx, query, build)
}

// takeSecret keeps the secret of a new session, and returns the playlist without any.
func (r *resource) takeSecret(playlist []byte) []byte {
	if filename.IsEntry(r.file.Path) {
		r.server.Fetcher.KeepSecret(r.sessionKey(), playlist)
	}
	if !r.hasSession() {
		return playlist
	}
	return mediamtx.WithoutSession(playlist)
}
