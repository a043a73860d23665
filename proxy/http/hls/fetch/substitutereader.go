package fetch

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/transport/http1"
)

var errNoSubstitute = errors.New("the origin has no other playlist of the stream")

// playlistLink leads to one of a stream's playlists at an origin.
type playlistLink struct {
	suffix string // what follows /app/name
	query  string // it may hold the origin's session
}

// suffixOf returns what follows /app/name in the path of a playlist, or "" if no kind of origin has that name.
func suffixOf(stream lb.Stream, file *url.URL) string {
	if filename.IsAddressOf(stream, file, filename.NamedPlaylist) {
		return filename.NamedPlaylist
	}

	name := path.Base(file.Path)
	if mediamtx.IsFolderFile(name) && filename.IsAddressOf(stream, file, "/"+name) {
		return "/" + name
	}
	return ""
}

// substituteKey keeps viewers apart, because each has its own session at the origin.
func (r *Reader) substituteKey() Key {
	origin := route.FingerprintOf(r.Origin)
	return Digest(string(origin[:]), r.Tracked.Playlist, r.Tracked.Audience, r.Tracked.Context, r.client.String())
}

// reopenSubstitute reads the playlist that openSubstitute has found. It returns nil if that fails.
func (r *Reader) reopenSubstitute(ctx context.Context, timeout time.Duration) *http1.Response {
	link, known := r.fetcher.substitutes.Get(r.substituteKey())
	if !known {
		return nil
	}

	response, err := r.followLink(ctx, link, nil, timeout)
	if err != nil {
		r.fetcher.substitutes.Remove(r.substituteKey())
	}
	return response
}

// openSubstitute finds the origin's media playlist as a new viewer does, and returns it with URIs that are
// relative to the reader's address. The error is session.ErrOtherFormat if it cannot follow the playlist last.
// The timeout is for each request. The caller must close the response.
func (r *Reader) openSubstitute(ctx context.Context, last []byte, timeout time.Duration) (*http1.Response, error) {
	query := params.Without(r.URL.RawQuery, params.Context+"=", params.DirectivePrefix)
	if mediamtx.HasSession(query) {
		query = params.Without(query, SecretParam)
	}

	for _, suffix := range r.entries() {
		response, err := r.followLink(ctx, playlistLink{suffix, query}, last, timeout)
		if !errors.Is(err, errNoSubstitute) {
			return response, err
		}
	}
	return nil, errNoSubstitute
}

// entries returns the suffixes at which a new viewer may start.
func (r *Reader) entries() []string {
	stream := r.Tracked.Stream
	profile := r.fetcher.Streams.ProfileOf(r.Origin)
	if !profile.Known || profile.Playlists == kind.Either || suffixOf(stream, &r.URL) == "" {
		return nil
	}
	if profile.Playlists == kind.InFolder {
		return []string{filename.FolderPlaylist}
	}

	// The playlist in the folder may be that of a stream called "index", for which the viewer has no permission.
	namesake := lb.Stream{VHost: stream.VHost, App: stream.App + "/" + stream.Name, Name: "index"}
	if r.fetcher.Streams.IsPlaced(namesake) || len(r.fetcher.Streams.Finder.History(namesake)) > 0 {
		return []string{filename.NamedPlaylist}
	}
	return []string{filename.NamedPlaylist, filename.FolderPlaylist}
}

func (r *Reader) followLink(ctx context.Context, link playlistLink, last []byte, timeout time.Duration) (*http1.Response, error) {
	const maxSteps = 3 // the cookie check, the master playlist and the media playlist
	own := suffixOf(r.Tracked.Stream, &r.URL)

	for range maxSteps {
		file := replaceSuffix(r.URL, own, link.suffix)
		file.RawQuery = link.query
		response, err := r.do(ctx, file, timeout)
		if err != nil {
			return nil, err
		}
		if isCookieCheck(response) {
			response.Close()
			link.query = params.Join(link.query, mediamtx.CookieCheck)
			continue
		}

		text, err := r.textOfSubstitute(response)
		if err != nil {
			response.Close()
			return nil, err
		}
		if m3u8.IsMaster(text) {
			response.Close()
			link, err = link.onlyRendition(text, file.Path, own)
			if err != nil {
				return nil, err
			}
			continue
		}
		if isFragmented(text) || isFragmented(last) {
			response.Close()
			return nil, session.ErrOtherFormat
		}

		r.fetcher.substitutes.Add(r.substituteKey(), link)
		response.SetBody(prefixURIs(text, r.pathTo(link, own)))
		return response, nil
	}
	return nil, errNoSubstitute
}

func (r *Reader) textOfSubstitute(response *http1.Response) ([]byte, error) {
	// Only a player that starts again can answer a challenge. But an origin that refuses the publisher too
	// undoes the move, and then the player must still be there.
	if IsDenial(response.Status) && r.hasTakenOver() {
		return nil, session.ErrOtherFormat
	}
	if response.Status != http.StatusOK {
		return nil, errNoSubstitute
	}
	return playlist.Peek(response)
}

// hasTakenOver reports whether the origin is the stream's primary, and the move there is over.
func (r *Reader) hasTakenOver() bool {
	placement, _, _ := r.fetcher.Streams.Finder.Lookup(r.Tracked.Stream)
	isMoving := slices.ContainsFunc(placement.Copies, func(c lb.Copy) bool { return c.State == lb.Leaving })
	return placement.Origin == r.Origin.ID && !isMoving
}

// onlyRendition returns the link in the master playlist that l leads to, at the path file. own is the
// suffix that the player polls.
func (l playlistLink) onlyRendition(master []byte, file, own string) (playlistLink, error) {
	if query := playlist.ContextQuery(master, file); query != "" {
		return playlistLink{l.suffix, query}, nil
	}

	var links []playlistLink
	for line := range m3u8.Lines(string(master)) {
		if uri, _ := uriOf(line); uri != "" {
			name, query, _ := strings.Cut(uri, "?")
			links = append(links, playlistLink{"/" + name, query})
		}
	}

	if slices.ContainsFunc(links, func(next playlistLink) bool { return next.suffix == own }) {
		return l, errNoSubstitute // the origin is about to have the playlist itself
	}
	if len(links) != 1 || l.suffix != filename.FolderPlaylist || !filename.PlainName.MatchString(links[0].suffix[1:]) {
		return l, session.ErrOtherFormat
	}
	return links[0], nil
}

// pathTo returns the relative path from the folder of the suffix own to that of a link.
func (r *Reader) pathTo(link playlistLink, own string) string {
	if (own == filename.NamedPlaylist) == (link.suffix == filename.NamedPlaylist) {
		return ""
	}
	if own != filename.NamedPlaylist {
		return "../"
	}
	return "./" + strings.TrimSuffix(path.Base(r.URL.EscapedPath()), filename.NamedPlaylist) + "/"
}

// prefixURIs puts a folder before each relative URI of a playlist.
func prefixURIs(text []byte, folder string) (out []byte) {
	for line := range m3u8.Lines(string(text)) {
		uri, at := uriOf(line)
		out = append(out, line.Raw[:at]...)

		u, err := playlist.ParseURI(uri)
		if uri != "" && err == nil && !u.IsAbs() && !strings.HasPrefix(uri, "/") {
			out = append(out, folder...)
		}
		out = append(out, line.Raw[at:]...)
	}
	return out
}

// uriOf returns the URI in a line and its offset in line.Raw, or "".
func uriOf(line m3u8.Line) (uri string, offset int) {
	if line.IsURI() {
		return line.Text, line.Start
	}

	for a := range m3u8.Attributes(line.Value) {
		if a.Name == "URI" && a.Quoted {
			return a.Value, line.Start + len(line.Text) - len(line.Value) + a.Start
		}
	}
	return "", 0
}

func isFragmented(text []byte) bool { return bytes.Contains(text, []byte("#EXT-X-MAP:")) }
