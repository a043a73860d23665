package link

import (
	"net/url"
	"path"
	"strings"
	"time"

	"srsx/proxy/gate/show"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/transport/http1"
)

// ParseURI is [url.Parse] that accepts a bare percent sign.
func ParseURI(text string) (*url.URL, error) {
	name, query, hasQuery := strings.Cut(text, "?")
	name = urltext.EscapeBarePercent(name)
	if hasQuery {
		name += "?" + query
	}
	return url.Parse(name)
}

// originURI is a URI that leads to the origin.
type originURI struct {
	text     string // for the viewer, without host and fragment
	fragment string // with its #
	file     string // absolute and decoded
	query    string // for the origin
	chosen   bool   // a viewer can choose the file, so its hint must not say that it is listed
}

// originURIOf reports whether a URI leads to the origin and needs a hint.
func (r *Rewriter) originURIOf(text string) (l originURI, ok bool) {
	if at := strings.IndexByte(text, '#'); at >= 0 {
		l.fragment = text[at:]
		text = text[:at]
	}

	written, _, _ := strings.Cut(text, "?")
	name, chosen := r.viewer.expand(written)
	query, _ := r.upstream.expand(text[len(written):])
	r.expanded += len(name) + len(query)

	u, err := ParseURI(name + query)
	if err != nil || u.Path == "" || strings.HasPrefix(name, "{$") {
		return l, false // an unknown variable may name another host
	}

	if !r.in.HidesQuery && HasHint(u.RawQuery) && KindOf(u.Path) == Playlist {
		return l, false // upstream is a peer
	}

	file := u.Path

	switch {
	case u.Host != "" && http1.HasHost(u, r.in.Hosts...):
		// Players cannot reach the origin's address, so keep only the path.
		_, behind, _ := strings.Cut(name, "//")
		text = behind[strings.IndexByte(behind, '/'):] + text[len(written):]
	case u.Host != "", u.Scheme != "":
		file = r.fileAtOtherHost(u)
		if file == "" {
			return l, false
		}
	case strings.Contains(name, "?"):
		text = name + text[len(written):]
	}

	l.text = text
	l.file = (&url.URL{Path: r.in.Path}).ResolveReference(&url.URL{Path: file}).Path
	l.query = u.RawQuery
	l.chosen = chosen
	return l, true
}

// fileAtOtherHost returns the path with which a segment on another host comes back to a peer, as from a CDN. It is ""
// unless that segment needs a link, and has the folder of the playlist and the name of its stream.
func (r *Rewriter) fileAtOtherHost(u *url.URL) string {
	needsLink := r.in.IsGuarded || HasHint(u.RawQuery)
	if !needsLink || KindOf(u.Path) == Playlist {
		return ""
	}

	folder, _ := path.Split(r.in.Path)
	inFolder := strings.LastIndex(u.Path, folder)
	named := strings.LastIndex(u.Path, "/"+r.in.Stream.App+"/"+r.in.Stream.Name)
	if inFolder < 0 || named < 0 || !IsNamedAfter(r.in.Stream, u.Path[named:]) {
		return ""
	}

	return u.Path[min(inFolder, named):]
}

// seriesKey is the same for the URIs of a section that can share a short or public hint.
type seriesKey struct {
	series      Series
	query, mark string
	isLate      bool
}

// appendURI appends the result of resolve. The next segment of a series mostly gets the same query as the last.
func (r *Rewriter) appendURI(to []byte, text string) []byte {
	name, query, _ := strings.Cut(text, "?")
	mark, _, _ := strings.Cut(r.mark, sequenceMark)

	key := seriesKey{series: SeriesOf(name), query: query, mark: mark, isLate: r.isLate()}
	if r.lastQuery != "" && key == r.lastSeries {
		return append(append(to, name...), r.lastQuery...)
	}

	uri, isForSeries := r.resolve(text)
	isLiteral := strings.HasPrefix(uri, name+"?") && !strings.ContainsAny(name, "%{")
	if isForSeries && isLiteral {
		r.lastSeries = key
		r.lastQuery = uri[len(name):]
	}

	return append(to, uri...)
}

func (r *Rewriter) isLate() bool { return r.long && r.Next >= longPlaylist }

// resolve returns a URI with the hint, if it leads to the origin. isForSeries says that the hint is for all its numbers.
func (r *Rewriter) resolve(text string) (uri string, isForSeries bool) {
	l, ok := r.originURIOf(text)
	if !ok {
		return text, false
	}

	isPlaylist := KindOf(l.file) == Playlist
	h := r.hintOf(l)
	after := r.ViewerQuery
	if isPlaylist {
		var forEdge string
		h.Show, forEdge = r.admissionTo(l)
		after = JoinQuery(JoinQuery(after, forEdge), r.viewer.exports)
	}

	hint, isForSeries := r.encode(h, l)
	name, query, _ := strings.Cut(l.text, "?")
	switch {
	case r.in.HidesQuery:
		query = HintParam + "=" + hint
	case isPlaylist:
		r.isPersonal = true
		query = JoinQuery(query, WithRun(HintParam+"="+hint, r.section.Run))
		after = JoinQuery(after, r.credentialsFor(l))
	default:
		query = JoinQuery(withoutLink(r.cutContext(query)), WithRun(HintParam+"="+hint, r.section.Run))
	}

	return name + "?" + JoinQuery(query, after) + l.fragment, isForSeries && !isPlaylist
}

// hintOf returns the content of a URI's hint, with the show of the segments.
func (r *Rewriter) hintOf(l originURI) Hint {
	if !r.in.HidesQuery {
		h := Hint{Origin: r.section.Origin, Stream: r.in.Stream, Show: r.in.Show, Strict: r.in.IsStrict, Public: !r.in.IsGuarded}
		h.Query = linkIn(l.query)

		return h
	}

	h := Hint{Origin: r.section.Origin, Stream: r.in.Stream, Show: r.in.Show, Query: WithRun(l.query, r.section.Run)}
	if KindOf(l.file) == Playlist {
		h.Query = JoinQuery(WithoutParams(h.Query, variablePrefix), r.upstream.exports)
	}
	if !l.chosen {
		h.Run = r.in.Run + r.mark
	}

	return h
}

// encode chooses the form of a hint.
func (r *Rewriter) encode(h Hint, l originURI) (hint string, isForSeries bool) {
	if r.isLate() && !l.chosen && !r.in.IsGuarded && KindOf(l.file) != Playlist {
		hint = r.signer.Shorten(h, l.file, time.Now())
	}
	if hint != "" {
		return hint, true
	}
	if r.in.HidesQuery {
		return r.in.Key.Seal(h, l.file, time.Now()), false
	}

	hint = r.signer.Sign(h, l.file, time.Now())
	if l.chosen {
		hint, _, _ = strings.Cut(hint, "&") // without the proof
	}

	return hint, h.isForFolder()
}

// reported returns the URI of a rendition report. Players do not fetch it, but look for a URI of the
// master that starts with it. So it gets no hint, which may differ from the master's.
func (r *Rewriter) reported(text string) string {
	l, ok := r.originURIOf(text)
	if !ok {
		return text
	}
	if r.in.HidesQuery {
		l.text, _, _ = strings.Cut(l.text, "?")
	}
	return l.text
}

// showPrefix starts a parameter that tells an edge the show of a linked playlist. Each rendition may have its own.
// Peers keep parameters of this name from the origin.
const showPrefix = HintParam + "=show."

// admissionTo returns the show that the link to a playlist admits to, and the parameter for an edge. Both may be empty.
func (r *Rewriter) admissionTo(l originURI) (admission show.ID, forEdge string) {
	if r.admitted == nil {
		return "", ""
	}

	_, named, _ := strings.Cut(l.query, "&"+showPrefix)
	named, _, _ = strings.Cut(named, "&")
	target := show.Parse(named)
	if target.ID == "" {
		target = r.admitted.ShowOfPlaylist(l.file)
	}

	if target.ID != "" && r.admitted.IsFromPeer() {
		forEdge = showPrefix + target.String()
	}

	return r.admitted.AdmissionTo(target), forEdge
}

// credentialsFor returns the viewer's credentials, unless the origin has put them in the link.
func (r *Rewriter) credentialsFor(l originURI) string {
	if r.admitted == nil {
		return ""
	}
	if own := r.admitted.Credentials(r.viewer.query); own != r.admitted.Credentials(l.query) {
		return own
	}
	return ""
}

// SRS also writes the viewer's hls_ctx into the URI of each segment, only to count its bytes. A proxy
// takes it out, so that caches see one URI for all viewers, and puts it back on the way to the origin.

// cutContext returns the query of a segment without its hls_ctx, which the rewriter keeps.
func (r *Rewriter) cutContext(query string) string {
	for param := range strings.SplitSeq(query, "&") {
		if strings.HasPrefix(param, ContextParam+"=") {
			r.Context = param
		}
	}
	return WithoutParams(query, ContextParam+"=")
}

// A redirect goes to the player, which needs the new URL to resolve a playlist's URIs. Its Location
// gets a hint like a listed URI, so that the next request reaches the same origin.

// Redirect adds the hint, unless the target is no HLS file or belongs to another published stream.
// That stream has its own origin and its own viewers.
func (r *Rewriter) Redirect(location string, isOfOtherStream func(file, query string) bool) string {
	l, ok := r.originURIOf(location)
	if !ok || KindOf(l.file) == UnknownKind || isOfOtherStream(l.file, l.query) {
		return location
	}
	return string(r.appendURI(nil, location))
}
