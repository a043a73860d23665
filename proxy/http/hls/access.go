package hls

import (
	"cmp"
	"crypto/hmac"
	"path"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/identify"
)

// A session covers an address and a stream, and a hint covers a folder. Both are too coarse for
// access: viewers share addresses, and streams share folders. So a request passes in one of two ways:
//
//   - Its link shows that a playlist of its stream lists the file. The link is signed over the path,
//     so only the vhost is left to check.
//   - The rules and hooks allow every stream that the file may belong to by its name.

// checkAccess authorizes what a request asks beyond its session.
func (r *request) checkAccess() error {
	err := r.checkLink()
	if err != nil {
		return err
	}
	if r.isLinked() {
		return r.checkVHosts()
	}
	play := r.playByName()
	if r.isPlaylist && play.Stream == r.stream && r.wasRedirected() {
		play.Admitted = true // its other readings are still checked
	}
	if !r.isPlaylist && play.Stream == r.stream && r.isCoveredBySession() {
		play.Admitted = true
		play.Forms = withoutName(play.Forms, r.URL.Path) // it changes with each segment; see checkUnsized
		if len(play.Aliases)+len(play.Forms) == 0 && play.Unclear == nil {
			return nil
		}
	}
	return r.authorize(play)
}

// isLinked reports whether the request's hint is for this very file or series.
func (r *request) isLinked() bool {
	switch {
	case !r.hinted:
		return false
	case r.predatesGuard() && !r.mayUseSession(), r.predatesRevocation():
		return false
	case r.isListed(), isOwnFile(r.stream, r.URL.Path):
		return true
	default:
		return r.hint.opens(r.URL.Path) && r.playByName().Stream == r.stream
	}
}

// isListed reports whether the request proves that a playlist of its stream lists such a file.
func (r *request) isListed() bool {
	if r.hint.run != "" || r.hint.short {
		return true // it is for one file or series
	}
	values := r.params[paramHint]
	return r.hinted && len(values) > 1 && hmac.Equal([]byte(values[1]), []byte(r.key.prove(values[0], r.URL.Path)))
}

// isCoveredBySession reports whether a segment needs no link and no token, because it is named after the
// stream of an admitted viewer at this address. A wrong link or a lock ends that, unless the viewer got no links.
func (r *request) isCoveredBySession() bool {
	named, err := r.named()
	if err != nil || r.session == nil {
		return false
	}

	isBare := !r.params.Has(paramHint) && r.mayUseSession()
	if r.isGuarded() && !isBare && !r.session.unlinked.Load() {
		return false
	}

	return named.Folder == r.stream || slices.ContainsFunc(readingsOf(named), func(s lb.Stream) bool {
		file := "/" + s.App + "/" + s.Name + named.Ext
		return isOwnFile(r.stream, file) || isInFolder(r.stream, file)
	})
}

// checkVHosts authorizes a link that is used in another vhost than its own. The URIs in a playlist
// lose ?vhost=, so the default vhost counts only if it has a stream of that name.
func (r *request) checkVHosts() error {
	for _, vhost := range r.server.config.VHosts.PossibleVHosts(r.Host, r.URL.RawQuery) {
		other := r.stream
		other.VHost = vhost
		if other == r.stream {
			continue
		}
		if vhost == lb.DefaultVHost && !r.mayMeanDefault(other) {
			continue
		}
		err := r.authorize(r.playRequest(other))
		if err != nil {
			return err
		}
	}
	return nil
}

// mayMeanDefault reports whether a link without a vhost may reach the default vhost's stream. An edge
// names the link's vhost to upstream, and so does a path that starts with it.
func (r *request) mayMeanDefault(other lb.Stream) bool {
	isInPath := strings.HasPrefix(r.URL.Path, "/"+r.stream.VHost+"/")
	return r.resource == nil && !isInPath && r.server.isPublished(other)
}

// playRequest returns the request to play a stream with the viewer's parameters.
func (r *request) playRequest(stream lb.Stream) proxy.Request {
	return proxy.Request{
		Stream: stream, Protocol: lb.HTTP, Kind: "hls", Client: r.Client,
		Host: r.Host, Query: r.URL.RawQuery, Page: r.Referer(),
	}
}

// playByName returns the request to play the stream that the file belongs to by its name, with all
// others that it may belong to.
func (r *request) playByName() proxy.Request {
	named, err := r.named()
	if err != nil {
		play := r.playRequest(r.stream)
		play.Unclear = identify.ErrPath
		return play
	}
	var play proxy.Request
	if r.isPlaylist {
		play = r.playRequest(r.server.streamOfPlaylist(named))
		play.Spelling = named.Spelling
		if play.Stream != named.Stream {
			play.Spelling = asFileOf(play.Stream, named)
			play.Forms = append(withoutName(play.Forms, r.URL.Path), named.Written)
		}
	} else {
		play = r.playRequest(r.server.ownerOfSegment(named))
		play.Spelling = asFileOf(play.Stream, named)
		play.Forms = append(play.Forms, named.Written) // a recording may have just its stream's name
		play = r.guardRecording(play, named)
	}
	play = identify.Resolve(play, r.server.config.Finder)
	play.Aliases = append(slices.Clip(play.Aliases), r.server.namesakesOf(play.Stream)...)
	return play
}

// asFileOf returns the spelling of a request for a file of owner.
func asFileOf(owner lb.Stream, named identify.Target) proxy.Spelling {
	spelling := proxy.Spelling{Written: owner, Unlisted: named.Unlisted, Unclear: named.Unclear}
	for _, alias := range named.Aliases {
		inVHost := owner
		inVHost.VHost = alias.VHost
		if inVHost != owner {
			spelling.Aliases = append(spelling.Aliases, inVHost)
		}
	}
	spelling.Forms = slices.DeleteFunc(slices.Clone(named.Forms), func(form lb.Stream) bool { return form == owner })
	return spelling
}

// withoutName removes the streams that have the whole name of a file.
func withoutName(streams []lb.Stream, file string) []lb.Stream {
	name := identify.TrimMediaExt(path.Base(file))
	return slices.DeleteFunc(streams, func(s lb.Stream) bool { return identify.Unescape(s.Name) == name })
}

// ownerOfSegment returns the stream that a segment or recording is named after: a placed one, or else
// the name without its number.
func (s *Server) ownerOfSegment(named identify.Target) lb.Stream {
	stream, placed := s.guessStream(named)
	if !named.Folder.IsZero() {
		return stream
	}
	if file := named.Stream.Name + named.Ext; mayBeRecording(file) && (!placed || recordingName.MatchString(file)) {
		owner, isTold := ownerOfRecording(named)
		if isTold && owner.Name != stream.Name {
			return owner
		}
	}
	if placed {
		return stream
	}
	if folder, isNested := folderOf(stream); isNested && dashName.MatchString(stream.Name) {
		return folder
	}
	stream.Name = cmp.Or(segmentSuffix.ReplaceAllString(stream.Name, ""), stream.Name)
	return stream
}

// namesakesOf returns the published streams of other vhosts with the name of one that is not
// published. By default SRS writes the files of all vhosts to one folder.
func (s *Server) namesakesOf(stream lb.Stream) (found []lb.Stream) {
	if !s.config.Guarded() || s.isPublished(stream) {
		return nil
	}
	for _, vhost := range append(s.config.VHosts.Listed(), lb.DefaultVHost) {
		stream.VHost = vhost
		if s.isPublished(stream) {
			found = append(found, stream)
		}
	}
	return found
}

// checkUnsized authorizes a segment without a length: cam-2.ts may be the live stream cam-2.
func (r *request) checkUnsized() error {
	named, err := r.named()
	mayBeLive := err == nil && kindOf(named.Ext) == liveOrSegmentFile
	isKnownSegment := r.hinted && !r.server.isPlaced(named.Stream)
	if mayBeLive && !isKnownSegment {
		return r.authorize(r.playRequest(named.Stream))
	}
	return nil
}

// grantFor returns the grant that this request needs to play a stream.
func (r *request) grantFor(stream lb.Stream, kind grantKind) grant {
	file := identify.RawPath(r.URL)
	if kind == bySession {
		file = seriesOf(file).scope()
	}
	return grant{stream: stream, host: r.Host, file: file, query: viewerQuery(r.URL.RawQuery), kind: kind}
}

// authorize asks the rules and hooks, once per session.
func (r *request) authorize(play proxy.Request) error {
	ask := r.server.config.Authorize
	if ask == nil {
		return nil
	}
	kind := byName
	if play.Admitted {
		kind = bySession
	}
	return r.once(r.grantFor(play.Stream, kind), func() error { return ask(r.Context(), r.withClient(play)) })
}

// once runs a check unless the session has passed it. A static file has no session.
func (r *request) once(key grant, check func() error) error {
	if r.session != nil && r.session.grants.has(key) {
		return nil
	}
	err := check()
	if err == nil && r.session != nil {
		r.session.grants.add(key)
	}
	return err
}
