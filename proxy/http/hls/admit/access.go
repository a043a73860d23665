package admit

import (
	"crypto/hmac"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/permits"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
)

// A session covers an address and a stream, and a hint covers a folder. Both are too coarse for
// access: strangers share addresses, and streams share folders. So a request passes in one of two ways:
//
//   - Its link shows that a playlist of its stream lists the file. The link is signed over the path,
//     so only the vhost is left to check.
//   - The rules and hooks allow every stream that the file may belong to by its name. A session only
//     remembers what they have said to the very same parameters.

// checkAccess authorizes what a request asks beyond its session.
func (r *Viewer) checkAccess() error {
	err := r.checkLink()
	if err != nil {
		return err
	}
	if r.IsLinked() {
		return r.checkVHosts()
	}

	isOwnAddress := r.IsPlaylist && !r.Hinted // its name has decided r.Stream
	if isOwnAddress && r.Session != nil && r.Session.Grants.Has(r.grantFor(r.Stream, ByName)) {
		return nil
	}
	return r.checkName()
}

// checkName authorizes each stream that the file may belong to by its name.
func (r *Viewer) checkName() error {
	play := r.PlayByName()
	if r.IsPlaylist && play.Stream == r.Stream && r.wasRedirected() {
		play.Permit = permits.Link(r.Stream) // its other readings are still checked
	}
	if !r.IsPlaylist && play.Stream == r.Stream && r.isCovered() {
		play.Permit = permits.Link(r.Stream)
		if play.IsSegment && r.Session.HasPlaylist.Load() { // so its stream is no made-up name
			play.File = ""
		}

		play.Forms = route.WithoutName(play.Forms, r.URL.Path) // it changes with each segment; see CheckUnsized
		if len(play.Aliases)+len(play.Forms) == 0 && play.Unclear == nil && play.File == "" {
			return nil
		}
	}
	return r.authorize(play)
}

// IsLinked reports whether the request's hint is for this very file or series.
func (r *Viewer) IsLinked() bool {
	switch {
	case !r.Hinted:
		return false
	case r.predatesGuard(), r.hasExpired():
		return false
	case r.isListed(), link.IsOwnFile(r.Stream, r.URL.Path):
		return true
	default:
		return r.Hint.Opens(r.URL.Path) && r.PlayByName().Stream == r.Stream
	}
}

// isListed reports whether the request proves that a playlist of its stream lists such a file.
func (r *Viewer) isListed() bool {
	if r.Hint.Run != "" || r.Hint.Short {
		return true // it is for one file or series
	}
	hint, rest, _ := r.Params.Cut(link.HintParam)
	proof := rest.Get(link.HintParam)
	return r.Hinted && proof != "" && hmac.Equal([]byte(proof), []byte(r.Key.Prove(hint, r.URL.Path)))
}

// isCovered reports whether a segment needs no new decision on its stream. It is named after a stream that is open to
// all, or it has the parameters with which the viewer has got a manifest.
func (r *Viewer) isCovered() bool {
	named, err := r.Named()
	if err != nil || r.Session == nil || (r.IsGuarded() && !r.FollowsManifest()) {
		return false
	}

	return named.Folder == r.Stream || slices.ContainsFunc(route.ReadingsOf(named), func(s lb.Stream) bool {
		file := "/" + s.App + "/" + s.Name + named.Ext
		return link.IsOwnFile(r.Stream, file) || link.IsInFolder(r.Stream, file)
	})
}

// checkVHosts authorizes a link that is used in another vhost than its own. The URIs in a playlist
// lose ?vhost=, so the default vhost counts only if it has a stream of that name.
func (r *Viewer) checkVHosts() error {
	for _, vhost := range r.gate.Streams.VHosts.PossibleVHosts(r.Host, r.URL.RawQuery) {
		other := r.Stream
		other.VHost = vhost
		if other == r.Stream {
			continue
		}

		if vhost == lb.DefaultVHost && !r.mayMeanDefault(other) {
			continue
		}

		err := r.authorize(r.PlayRequest(other))
		if err != nil {
			return err
		}
	}
	return nil
}

// mayMeanDefault reports whether a link without a vhost may reach the default vhost's stream. An edge
// names the link's vhost to upstream, and so does a path that starts with it.
func (r *Viewer) mayMeanDefault(other lb.Stream) bool {
	isInPath := strings.HasPrefix(r.URL.Path, "/"+r.Stream.VHost+"/")
	namesVHost := r.gate.Streams.HasCache || isInPath
	return !namesVHost && r.gate.Streams.IsPublished(other)
}

// CheckUnsized authorizes a segment without a length: cam-2.ts may be the live stream cam-2.
func (r *Viewer) CheckUnsized() error {
	if r.isPublic && link.KindOf(r.URL.Path) == link.Live {
		return proxy.ErrForbidden // the origin may have taken the name for a stream's
	}

	named, err := r.Named()
	mayBeLive := err == nil && link.KindOf(named.Ext) == link.LiveOrSegment
	isKnownSegment := r.Hinted && !r.gate.Streams.IsPlaced(named.Stream)
	if mayBeLive && !isKnownSegment {
		return r.authorize(r.PlayRequest(named.Stream))
	}
	return nil
}

// grantFor returns the grant that this request needs to play a stream.
func (r *Viewer) grantFor(stream lb.Stream, kind GrantKind) Grant {
	file := identify.RawPath(r.URL)
	if kind == BySession {
		file = link.SeriesOf(file).Scope()
	}

	query := link.QueryOfViewer(r.URL.RawQuery)
	if kind == ByRedirect { // a link may be all that the viewer has shown
		query = link.JoinQuery(query, r.Params.Get(link.HintParam))
	}
	if kind == ByName { // a hook may have judged the login
		query += " " + r.Field("Authorization")
	}

	return Grant{Stream: stream, Host: r.Host, File: file, Query: query, Kind: kind, WhileOpen: !r.Hinted && !r.IsGuarded()}
}

// authorize asks the rules and hooks, once per session.
func (r *Viewer) authorize(play proxy.Request) error {
	kind := ByName
	if play.Permit != nil && (play.File == "" || play.IsSegment) {
		kind = BySession
	}
	return r.once(r.grantFor(play.Stream, kind), func() error {
		permit, err := r.gate.Authorize(r.Context(), r.withClient(play))
		if !r.permit.MayRead(r.Stream) { // a further check may be for another stream
			r.permit = permit
		}
		if err == nil && play.Permit == nil && play.Stream == r.Stream {
			r.asked = permit
		}

		return err
	})
}

// once runs a check unless the session has passed it. A static file has no session.
func (r *Viewer) once(key Grant, check func() error) error {
	if r.Session != nil && r.Session.Grants.Has(key) {
		return nil
	}
	err := check()
	if err == nil && r.Session != nil {
		r.Session.Grants.Add(key)
	}
	return err
}

// CheckRecording authorizes a playlist that has ended. Unless its address is guarded or was published, it may be the
// recording of any stream.
func (r *Viewer) CheckRecording() error {
	if !r.HasGuard || r.Session == nil || r.Session.HasPlaylist.Load() || r.IsGuarded() || r.gate.Streams.IsPublished(r.Stream) {
		return nil
	}

	play := r.PlayRequest(r.Stream)
	play.File = r.URL.Path

	_, err := r.gate.Authorize(r.Context(), r.withClient(play))

	return err
}

// NotePlayed notes that the viewer gets a list of segments. Its token is used by that.
func (r *Viewer) NotePlayed() {
	if r.Session == nil {
		return
	}
	if !r.Session.HasPlaylist.Load() {
		r.Session.HasPlaylist.Store(true)
	}

	if r.HasGuard && r.gate.Played != nil && r.URL.RawQuery != "" {
		_ = r.once(r.grantFor(r.Stream, Played), func() error { // never fails
			r.gate.Played(r.PlayRequest(r.Stream))
			return nil
		})
	}
}

// CheckFile is the admission of a request without a session.
func (r *Viewer) CheckFile() error {
	if r.IsLinked() {
		play := r.PlayRequest(r.Stream)
		play.Permit = permits.Link(r.Stream) // the rules still check the viewer's network
		err := r.authorize(play)
		if err != nil {
			return err
		}
	}

	err := r.checkAccess()
	if err != nil || r.permit.MayRead(r.Stream) {
		return err
	}

	play, _ := r.firstRequest() // the file's name has led to another stream than its hint

	return r.authorize(play)
}
