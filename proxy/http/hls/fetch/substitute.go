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
	"srsx/proxy"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/http1"
)

// A player polls one media playlist for good, but each kind of origin has that under another name. After a
// move between kinds, the peer serves the next origin's media playlist under the old name, as a substitute.
//
// That needs one playlist of MPEG-TS segments at both origins. MediaMTX's other variants have fMP4 with the
// sound in a playlist of its own, and a player chooses its tracks only when it starts.

// noteWaiting tells a drain that the player has had no playlist from its new origin yet.
func (p *Poll) noteWaiting(at lb.Origin) {
	last, hasPlayed := p.Via.Sources.Find(p.Tracked)
	if hasPlayed && p.Via.Former.Load() != nil && last.ServedBy != at.ID {
		p.Via.NoteChangeover(proxy.ChangingOver)
	}
}

func (p *Poll) reader(at lb.Origin) *reader {
	return &reader{Listing: store.Listing{Source: p.Source, Origin: at}, fetcher: p.Fetcher, client: p.Tracked.Client}
}

// replace returns what a player gets for an origin's response, which may be that response.
func (p *Poll) replace(ctx context.Context, response *http1.Response, o lb.Origin) (*http1.Response, error) {
	isLost, err := p.hasLostPlaylist(response, o)
	if err != nil {
		return nil, err
	}
	if !isLost {
		return response, nil
	}

	last := p.lastPlaylist(ctx, route.FingerprintOf(o), http.StatusNotFound)
	if last == nil {
		return response, nil
	}

	text := last[len(last)-1].Text
	if m3u8.IsMaster(text) { // for a new viewer
		if isAtOtherAddress(response) && p.Fetcher.hasLeftAddress(ctx, o, p.out) {
			return p.startAgain(response)
		}
		return response, nil
	}

	substitute, err := p.reader(o).openSubstitute(ctx, text, firstPlaylistTimeout)
	if errors.Is(err, admit.ErrOtherFormat) {
		if _, hasPlayed := p.Via.Sources.Find(p.Tracked); hasPlayed {
			p.Via.Sources.Set(p.Tracked.Playlist, nil)
			p.Via.NoteChangeover(proxy.Stranded)
		}
		return p.startAgain(response)
	}
	if err != nil { // the last playlist bridges the wait for the first segment
		response.Status = http.StatusNotFound
		return response, nil //nolint:nilerr // the status says it
	}

	p.Via.Substituted.Store(true)
	return substitute, nil
}

// hasLostPlaylist reports whether an origin may have the media playlist under another name.
func (p *Poll) hasLostPlaylist(response *http1.Response, o lb.Origin) (bool, error) {
	isMissing := response.Status == http.StatusNotFound
	left := p.Via.Former.Load()
	if !isMissing && !isAtOtherAddress(response) && left == nil {
		return false, nil
	}

	profile := p.Fetcher.Streams.ProfileOf(o)
	if !profile.Known || profile.Playlists == kind.Either {
		return false, nil
	}
	if isAtOtherAddress(response) {
		return true, nil
	}
	if !isMissing {
		return p.hasBecomeMaster(response)
	}

	suffix := suffixOf(p.Tracked.Stream, p.out.URL)
	isOfMediaMTX := suffix != "" && suffix != link.NamedPlaylist && suffix != link.FolderPlaylist
	return isOfMediaMTX && (profile.Playlists == kind.ByName || p.Via.HasChangedFormat(p.Fetcher.Streams)), nil
}

// hasBecomeMaster reports whether an address that had a media playlist now leads to a master playlist, as
// after a move from nginx. The body can still be read afterwards.
func (p *Poll) hasBecomeMaster(response *http1.Response) (bool, error) {
	last, wasMedia := p.Via.Sources.Find(p.Tracked)
	if !wasMedia || strings.Contains(last.URL.RawQuery, link.ContextParam+"=") {
		return false, nil
	}
	if response.Status != http.StatusOK || response.Length <= 0 || response.Length > maxMaster {
		return cookieCheckOf(response) != "", nil
	}

	text, err := peekPlaylist(response)
	return m3u8.IsMaster(text), err
}

// maxMaster bounds a master playlist with one rendition, in bytes.
const maxMaster = 4 << 10

// startAgain answers a player as a new viewer, and never with the last playlist.
func (p *Poll) startAgain(response *http1.Response) (*http1.Response, error) {
	if isAtOtherAddress(response) {
		response.Status = http.StatusFound
	}
	followsMaster := !p.Hint.Stream.IsZero() // so a redirect is of no use
	if followsMaster || response.Status >= http.StatusBadRequest {
		return nil, admit.ErrOtherFormat
	}
	return response, nil
}

var errNoSubstitute = errors.New("the origin has no other playlist of the stream")

// playlistLink leads to one of a stream's playlists at an origin.
type playlistLink struct {
	suffix string // what follows /app/name
	query  string // it may hold the origin's session
}

// suffixOf returns what follows /app/name in the path of a playlist, or "" if no kind of origin has that name.
func suffixOf(stream lb.Stream, file *url.URL) string {
	if link.IsAddressOf(stream, file, link.NamedPlaylist) {
		return link.NamedPlaylist
	}

	name := path.Base(file.Path)
	if detect.Any().FolderFiles.Has(name) && link.IsAddressOf(stream, file, "/"+name) {
		return "/" + name
	}
	return ""
}

// substituteKey keeps viewers apart, because each has its own session at the origin.
func (r *reader) substituteKey() Key {
	origin := route.FingerprintOf(r.Origin)
	return Digest(string(origin[:]), r.Tracked.Playlist, r.Tracked.Audience, r.Tracked.Context, r.client.String())
}

// reopenSubstitute reads the playlist that openSubstitute has found. It returns nil if that fails.
func (r *reader) reopenSubstitute(ctx context.Context, timeout time.Duration) *http1.Response {
	next, known := r.fetcher.substitutes.Get(r.substituteKey())
	if !known {
		return nil
	}

	response, err := r.followLink(ctx, next, nil, timeout)
	if err != nil {
		r.fetcher.substitutes.Remove(r.substituteKey())
	}
	return response
}

// openSubstitute finds the origin's media playlist as a new viewer does, and returns it with URIs that are
// relative to the reader's address. The error is admit.ErrOtherFormat if it cannot follow the playlist last.
// The timeout is for each request. The caller must close the response.
func (r *reader) openSubstitute(ctx context.Context, last []byte, timeout time.Duration) (*http1.Response, error) {
	query := link.WithoutParams(r.URL.RawQuery, link.ContextParam+"=", link.DirectivePrefix)
	if detect.Any().Sessions.HasSecret(query) {
		query = WithoutSecret(query)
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
func (r *reader) entries() []string {
	stream := r.Tracked.Stream
	profile := r.fetcher.Streams.ProfileOf(r.Origin)
	if !profile.Known || profile.Playlists == kind.Either || suffixOf(stream, &r.URL) == "" {
		return nil
	}
	if profile.Playlists == kind.InFolder {
		return []string{link.FolderPlaylist}
	}

	// The playlist in the folder may be that of a stream called "index", for which the viewer has no permission.
	namesake := lb.Stream{VHost: stream.VHost, App: stream.App + "/" + stream.Name, Name: "index"}
	if r.fetcher.Streams.IsPlaced(namesake) || len(r.fetcher.Streams.Finder.History(namesake)) > 0 {
		return []string{link.NamedPlaylist}
	}
	return []string{link.NamedPlaylist, link.FolderPlaylist}
}

func (r *reader) followLink(ctx context.Context, next playlistLink, last []byte, timeout time.Duration) (*http1.Response, error) {
	const maxSteps = 3 // two master playlists and the media playlist
	own := suffixOf(r.Tracked.Stream, &r.URL)

	for range maxSteps {
		file := replaceSuffix(r.URL, own, next.suffix)
		file.RawQuery = next.query
		response, err := r.open(ctx, file, timeout)
		if err != nil {
			return nil, err
		}

		text, err := r.textOfSubstitute(response)
		if err != nil {
			response.Close()
			return nil, err
		}
		if m3u8.IsMaster(text) {
			response.Close()
			next, err = next.onlyRendition(text, file.Path, own)
			if err != nil {
				return nil, err
			}
			continue
		}
		if isFragmented(text) || isFragmented(last) {
			response.Close()
			return nil, admit.ErrOtherFormat
		}

		r.fetcher.substitutes.Add(r.substituteKey(), next)
		response.SetBody(prefixURIs(r.withinShow(ctx, text, &file), r.pathTo(next, own)))
		if response.Length == 0 {
			response.Status = http.StatusNotFound
		}

		return response, nil
	}
	return nil, errNoSubstitute
}

func (r *reader) textOfSubstitute(response *http1.Response) ([]byte, error) {
	// Only a player that starts again can answer a challenge. But an origin that refuses the publisher too
	// undoes the move, and then the player must still be there.
	if IsDenial(response.Status) && r.hasTakenOver() {
		return nil, admit.ErrOtherFormat
	}
	if response.Status != http.StatusOK {
		return nil, errNoSubstitute
	}
	return peekPlaylist(response)
}

// hasTakenOver reports whether the origin is the stream's primary, and the move there is over.
func (r *reader) hasTakenOver() bool {
	placement, _, _ := r.fetcher.Streams.Finder.Lookup(r.Tracked.Stream)
	isMoving := slices.ContainsFunc(placement.Copies, func(c lb.Copy) bool { return c.State == lb.Leaving })
	return placement.Origin == r.Origin.ID && !isMoving
}

// onlyRendition returns the link in the master playlist that l leads to, at the path file. own is the
// suffix that the player polls.
func (l playlistLink) onlyRendition(master []byte, file, own string) (playlistLink, error) {
	if query := contextQuery(master, file); query != "" {
		return playlistLink{l.suffix, query}, nil
	}

	var links []playlistLink
	for line := range m3u8.Lines(string(master)) {
		if uri, _ := uriOf(line); uri != "" {
			name, query, _ := strings.Cut(uri, "?")
			links = append(links, playlistLink{"/" + name, query})
		}
	}

	if slices.ContainsFunc(links, func(other playlistLink) bool { return other.suffix == own }) {
		return l, errNoSubstitute // the origin is about to have the playlist itself
	}
	if len(links) != 1 || l.suffix != link.FolderPlaylist || !link.PlainName.MatchString(links[0].suffix[1:]) {
		return l, admit.ErrOtherFormat
	}
	return links[0], nil
}

// pathTo returns the relative path from the folder of the suffix own to that of a link.
func (r *reader) pathTo(next playlistLink, own string) string {
	if (own == link.NamedPlaylist) == (next.suffix == link.NamedPlaylist) {
		return ""
	}
	if own != link.NamedPlaylist {
		return "../"
	}
	return "./" + strings.TrimSuffix(path.Base(r.URL.EscapedPath()), link.NamedPlaylist) + "/"
}

// prefixURIs puts a folder before each relative URI of a playlist.
func prefixURIs(text []byte, folder string) (out []byte) {
	for line := range m3u8.Lines(string(text)) {
		uri, at := uriOf(line)
		out = append(out, line.Raw[:at]...)

		u, err := link.ParseURI(uri)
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
