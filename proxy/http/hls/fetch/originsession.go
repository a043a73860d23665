package fetch

import (
	"context"
	"net/http"
	"path"

	"srsx/lb"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/detect"
	"srsx/proxy/transport/http1"
)

// MediaMTX serves the files of a stream only within a session, which is valid at one origin and for one
// address. A peer opens a new session when the origin refuses the old one.
//
//   - An edge keeps the sessions to itself, as it does SRS's hls_ctx: one for each folder, login and token.
//     Viewers never see the secret, so they share URIs and segments.
//   - A proxy passes the viewer's secret on. After a move, or if another peer has opened the session, it
//     puts the new secret in its place.
//
// Upstream may be a peer in front of several kinds of origins, so the responses tell that there are
// sessions, and not the origin's kind.
const maxOriginSessions = 1 << 16

// sendInSession sends r.out, and repeats it in a new session if the origin refuses the old one. The caller must close
// the response.
func (r *Request) sendInSession(ctx context.Context, query string) (*http1.Response, lb.Origin, error) {
	response, origin, err := r.locate(ctx)
	if err != nil || r.SessionKey == (Key{}) {
		return response, origin, err
	}

	isEntry := link.IsEntry(r.File.Path)
	if check := cookieCheckOf(response); isEntry && check != "" {
		response.Close()
		r.prepare(link.JoinQuery(query, check))

		return r.locate(ctx)
	}
	if isEntry || !r.isRefused(response) {
		return response, origin, nil
	}
	response.Close()

	entry := *r
	entry.File = link.EntryOf(r.File)
	entry.prepare(r.EntryQuery)

	response, origin, err = entry.sendInSession(ctx, r.EntryQuery)
	if err != nil || response.Status >= http.StatusBadRequest {
		return response, origin, err // this refusal has the cause, and the challenge for a password
	}

	text, err := ReadPlaylist(response)
	response.Close()
	if err != nil {
		return nil, origin, err
	}

	r.keepSecret(text)
	r.prepare(query)

	return r.locate(ctx)
}

// cookieCheckOf returns the parameter of a redirect that begins a session, or "".
func cookieCheckOf(response *http1.Response) string {
	if !IsRedirect(response.Status) {
		return ""
	}

	return detect.Any().Sessions.CheckIn(response.Header.Get("Location"))
}

// isRefused reports whether a response may mean that the session is missing or has ended.
func (r *Request) isRefused(response *http1.Response) bool {
	if response.Status != http.StatusUnauthorized {
		return false
	}
	return response.Header.Get(ChallengeField) == "" && detect.Any().FolderFiles.Has(path.Base(r.File.Path))
}

// HasSession reports whether the peer has opened a session for the file. That of a substitute is sealed in its links.
func (r *Request) HasSession() bool {
	return r.Fetcher.secrets.Contains(r.SessionKey) || detect.Any().Sessions.HasSecret(r.Hint.Query)
}

func (r *Request) withSecret(query string) string {
	if r.SessionKey == (Key{}) || link.IsEntry(r.File.Path) {
		return query
	}

	secret, isKnown := r.Fetcher.secrets.Get(r.SessionKey)
	if !isKnown {
		return query
	}

	return link.JoinQuery(WithoutSecret(query), secret)
}

// WithoutSecret removes the secret of a session from a query.
func WithoutSecret(query string) string {
	for _, s := range detect.Any().Sessions {
		query = link.WithoutParams(query, s.Parameter+"=")
	}

	return query
}

// keepSecret stores the secret in a playlist that has opened a session.
func (r *Request) keepSecret(entry []byte) {
	if secret := detect.Any().Sessions.SecretOf(entry); secret != "" {
		r.Fetcher.secrets.Add(r.SessionKey, secret)
	}
}

// takeSecret keeps the secret of a new session, and returns the playlist without any.
func (r *Request) takeSecret(playlist []byte) []byte {
	if link.IsEntry(r.File.Path) {
		r.keepSecret(playlist)
	}
	if !r.HasSession() {
		return playlist
	}
	return detect.Any().Sessions.WithoutSecrets(playlist)
}
