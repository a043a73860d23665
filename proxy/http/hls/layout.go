package hls

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/origin/srs"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/http1"
)

// A stream's playlist has two addresses, /live/cam.m3u8 and /live/cam/index.m3u8, and an origin serves
// one. A viewer of the other is redirected. That redirect has no hint: the next request is checked by
// its own name, and shares the cache with those that came there directly.
const (
	namedPlaylist  = ".m3u8"
	folderPlaylist = "/" + mediamtx.EntryPlaylist

	// otherAddressField marks a response whose playlist is at the other address. An edge gets it from
	// upstream, and writes the Location with each viewer's own query.
	otherAddressField = "X-Srsx-Other-Address"
	// Its values. To srsx, MediaMTX's path "cam" is live/cam, but its playlist is /cam/index.m3u8.
	otherSuffix = "1"
	withoutApp  = "without-app"
)

// otherAddress returns the other path of a playlist, and the same as a relative reference.
func otherAddress(file, form string) (absolute, relative string) {
	if form == withoutApp {
		absolute = "/" + path.Base(path.Dir(file)) + folderPlaylist
		return absolute, "../.." + absolute
	}
	if stream, isFolder := strings.CutSuffix(file, folderPlaylist); isFolder {
		return stream + namedPlaylist, "../" + path.Base(stream) + namedPlaylist
	}

	stream := strings.TrimSuffix(file, namedPlaylist)
	return stream + folderPlaylist, "./" + path.Base(stream) + folderPlaylist
}

// isAddressOf reports whether a path ends with a stream's app, its name and a suffix.
func isAddressOf(stream lb.Stream, file *url.URL, suffix string) bool {
	end := "/" + stream.App + "/" + stream.Name + suffix
	raw := identify.RawPath(file)
	return strings.HasSuffix(raw, end) || (strings.HasSuffix(raw, suffix) && strings.HasSuffix(file.Path, end))
}

// profileOf returns the profile of an origin, or of a peer of the cluster that stands for one.
func (s *Server) profileOf(o lb.Origin) kind.Profile {
	if _, isOrigin := s.config.Finder.Origin(o.ID); !isOrigin {
		return kind.Profile{Dialect: kind.Dialect{Playlists: kind.Either}}
	}
	return s.config.VHosts.OriginProfile(o)
}

// hasOtherAddress reports whether an origin that has answered a request for a playlist with a status
// has it at the other address. Two redirects never form a loop: an origin that may have either layout
// must show the playlist in its folder.
func (s *Server) hasOtherAddress(ctx context.Context, stream lb.Stream, o lb.Origin, out *http1.OriginRequest, status int) bool {
	isMissing := status == http.StatusNotFound
	if isMissing && isAddressOf(stream, out.URL, folderPlaylist) {
		profile := s.profileOf(o)
		return profile.Known && profile.Playlists == kind.ByName
	}

	// To MediaMTX, /live/stream.m3u8 is a file of the path "live", which this viewer must not get.
	isWrong := status >= http.StatusBadRequest || mediamtx.IsFolderFile(path.Base(out.URL.Path))
	if !isWrong || isEntry(out.URL.Path) || !isAddressOf(stream, out.URL, namedPlaylist) {
		return false
	}

	profile := s.profileOf(o)
	if profile.Playlists != kind.ByName {
		return profile.Playlists == kind.InFolder
	}

	// A second request for every unknown name would double the load of a flood. SRS reports its publishers,
	// but a stream may have come to another origin unseen.
	placement, _, _ := s.config.Finder.Lookup(stream)
	_, isSRS := profile.Kind.(srs.Kind)
	mayExist := placement.Publishing || !isSRS
	return isMissing && profile.Known && mayExist && s.probeOtherAddress(ctx, o, out)
}

// hasOnePartPath reports whether an origin that has answered a request for /live/cam/index.m3u8 with a status
// has the stream as "cam".
func (s *Server) hasOnePartPath(ctx context.Context, stream lb.Stream, o lb.Origin, out *http1.OriginRequest, status int) bool {
	isMissing := status >= http.StatusBadRequest && !isDenial(status)
	if !isMissing || out.URL.Path != "/live/"+stream.Name+folderPlaylist || !s.isPublished(stream) {
		return false
	}
	if profile := s.profileOf(o); !profile.OnePartPaths || profile.Playlists != kind.InFolder {
		return false
	}

	file := url.URL{Path: "/" + stream.Name + folderPlaylist, RawQuery: out.URL.RawQuery}
	reader := originReader{source: source{host: out.Host, header: out.Header}, server: s, origin: o}
	response, err := reader.get(ctx, file, probeTimeout)
	if err != nil {
		return errors.Is(err, http1.ErrTimeout) // MediaMTX holds the request until its first segment is complete
	}
	response.Close()
	return true
}

func (s *Server) probeOtherAddress(ctx context.Context, o lb.Origin, out *http1.OriginRequest) bool {
	if isEntry(out.URL.Path) {
		return s.probe(ctx, o, out, replaceSuffix(*out.URL, folderPlaylist, namedPlaylist))
	}
	return s.probe(ctx, o, out, replaceSuffix(*out.URL, namedPlaylist, folderPlaylist))
}

// replaceSuffix changes the end of a path, and keeps the spelling of the rest.
func replaceSuffix(file url.URL, from, to string) url.URL {
	for _, form := range []*string{&file.Path, &file.RawPath, &file.Opaque} {
		if *form != "" {
			*form = strings.TrimSuffix(*form, from) + to
		}
	}
	return file
}

// hasLeftAddress confirms otherAddressField before the last playlist is given up. A playlist that is missing
// in its folder may only be waiting for the next origin's first segment.
func (s *Server) hasLeftAddress(ctx context.Context, o lb.Origin, out *http1.OriginRequest) bool {
	return !isEntry(out.URL.Path) || s.probeOtherAddress(ctx, o, out)
}

func isAtOtherAddress(response *http1.Response) bool {
	return response.Header.Get(otherAddressField) != ""
}

// sendOtherAddress redirects an admitted viewer. form is a value of otherAddressField.
func (r *request) sendOtherAddress(w *http1.Writer, form string) {
	next := r.grantFor(r.stream, byRedirect)
	file, location := otherAddress(identify.RawPath(r.URL), form)
	next.file = file
	r.session.grants.add(next)

	if r.URL.RawQuery != "" {
		location += "?" + r.URL.RawQuery
	}
	w.Status = http.StatusFound
	w.Header.Add("Location", location)
	w.Header.Add("Cache-Control", "no-store") // the stream may move
	w.Header.Add(otherAddressField, form)
}

// wasRedirected reports whether the viewer was admitted to its stream at the other address, with the same
// parameters. A hook may accept a token only once.
func (r *request) wasRedirected() bool {
	return r.session != nil && r.session.grants.has(r.grantFor(r.stream, byRedirect))
}
