package fetch

import (
	"context"
	"net/http"
	"net/netip"
	"path"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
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

	SecretParam = mediamtx.SessionParameter + "="
)

// RequestFor builds the request for a file with a query.
type RequestFor func(query string) *http1.OriginRequest

// OriginSession sends the requests for one file.
type OriginSession struct {
	Fetcher *Fetcher
	Via     *session.Session
	Hint    hint.Hint
	Client  netip.Addr
	File    string
	Key     Key // of the secret
	// Entry builds the request for the playlist that opens a session, with more parameters.
	Entry RequestFor
}

// SecretOf returns the secret of a session, or "".
func (f *Fetcher) SecretOf(key Key) string {
	secret, _ := f.secrets.Get(key)
	return secret
}

// Send returns the response, which the caller must close.
func (o OriginSession) Send(ctx context.Context, query string, build RequestFor) (*http1.Response, lb.Origin, error) {
	if filename.IsEntry(o.File) {
		return o.sendEntry(ctx, query, build)
	}

	response, origin, err := o.fetch(ctx, build(o.withSecret(query)))
	if err != nil || !o.isRefused(response) {
		return response, origin, err
	}

	response.Close()
	response, origin, err = o.sendEntry(ctx, "", o.Entry)
	if err != nil || response.Status >= http.StatusBadRequest {
		return response, origin, err // this refusal has the cause, and the challenge for a password
	}

	text, err := playlist.Read(response)
	response.Close()
	if err != nil {
		return nil, origin, err
	}

	o.Fetcher.KeepSecret(o.Key, text)
	return o.fetch(ctx, build(o.withSecret(query)))
}

func (o OriginSession) sendEntry(ctx context.Context, query string, build RequestFor) (*http1.Response, lb.Origin, error) {
	response, origin, err := o.fetch(ctx, build(query))
	if err != nil || !isCookieCheck(response) {
		return response, origin, err
	}
	response.Close()
	return o.fetch(ctx, build(params.Join(query, mediamtx.CookieCheck)))
}

func isCookieCheck(response *http1.Response) bool {
	return IsRedirect(response.Status) && mediamtx.IsCookieCheck(response.Header.Get("Location"))
}

func (o OriginSession) fetch(ctx context.Context, out *http1.OriginRequest) (*http1.Response, lb.Origin, error) {
	return o.Fetcher.Fetch(ctx, o.Via, o.Hint, out, o.Client)
}

// isRefused reports whether a response may mean that the session is missing or has ended.
func (o OriginSession) isRefused(response *http1.Response) bool {
	if response.Status != http.StatusUnauthorized {
		return false
	}
	return response.Header.Get(ChallengeField) == "" && mediamtx.IsFolderFile(path.Base(o.File))
}

func (o OriginSession) withSecret(query string) string {
	secret := o.Fetcher.SecretOf(o.Key)
	if secret == "" {
		return query
	}
	return params.Join(params.Without(query, SecretParam), SecretParam+secret)
}

// KeepSecret stores the secret in a playlist that has opened a session.
func (f *Fetcher) KeepSecret(key Key, entry []byte) {
	if secret := mediamtx.SessionOf(entry); secret != "" {
		f.secrets.Add(key, secret)
	}
}
