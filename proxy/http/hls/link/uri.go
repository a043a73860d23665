package link

import (
	"net/url"
	"path"
	"strings"
	"time"

	"srsx/proxy/inet/urltext"
	"srsx/proxy/session/show"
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

// appendURI appends a URI, with the hint if it leads to the origin. Most are plain file names of one
// series, which need no resolving and share their hint.
func (r *Rewriter) appendURI(to []byte, text string) []byte {
	name, query, _ := strings.Cut(text, "?")
	sameSeries := name != "" && r.lastSeries.Contains(name)
	isPlainSegment := sameSeries || isPlainSegmentName(name)
	if r.in.IsEdge || !isPlainSegment || !isPlainQuery(query) {
		return append(to, r.resolve(text)...)
	}

	if !sameSeries || r.in.IsGuarded {
		r.lastSeries = SeriesOf(name)
		r.lastParams = r.signedParams(originURI{file: path.Join(path.Dir(r.base.Path), name)})
	}

	to = append(append(to, name...), '?')
	query = r.cutContext(query)
	if query != "" {
		to = append(append(to, query...), '&')
	}
	return append(to, r.lastParams...)
}

func isPlainSegmentName(name string) bool {
	return PlainName.MatchString(name) && KindOf(name) != Playlist
}

func isPlainQuery(query string) bool {
	isSpecial := func(c rune) bool { return c <= ' ' || c >= 0x7f || c == '#' }
	return !strings.ContainsFunc(query, isSpecial) && !strings.Contains(query, HintParam+"=")
}

// originURI is a URI that leads to the origin.
type originURI struct {
	text     string // for the viewer, without host and fragment
	fragment string // with its #
	file     string // absolute and decoded
	query    string // for the origin
	chosen   bool   // a viewer can choose the file, so its hint must not say that it is listed
	mark     string // see marker

	admission show.ID // that the link to a playlist proves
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
	u, err := ParseURI(name + query)
	if err != nil || u.Path == "" || strings.HasPrefix(name, "{$") {
		return l, false // an unknown variable may name another host
	}

	if !r.in.IsEdge && HasHint(u.RawQuery) {
		return l, false // upstream is a peer
	}

	switch {
	case u.Host != "" && http1.HasHost(u, r.in.Hosts...):
		// Players cannot reach the origin's address, so keep only the path.
		_, behind, _ := strings.Cut(name, "//")
		text = behind[strings.IndexByte(behind, '/'):] + text[len(written):]
	case u.Host != "", u.Scheme != "":
		return l, false
	case strings.Contains(name, "?"):
		text = name + text[len(written):]
	}

	l.text = text
	l.file = r.base.ResolveReference(&url.URL{Path: u.Path}).Path
	l.query = u.RawQuery
	l.chosen = chosen
	l.mark = r.mark
	return l, true
}

// resolve returns a URI with the hint, if it leads to the origin.
func (r *Rewriter) resolve(text string) string {
	l, ok := r.originURIOf(text)
	name, query, _ := strings.Cut(l.text, "?")
	switch {
	case !ok:
		name, _, _ = strings.Cut(text, "?")
		r.IsUnlinked = r.IsUnlinked || KindOf(name) == Segment || KindOf(name) == LiveOrSegment

		return text
	case r.in.IsEdge:
		return name + "?" + r.sealedParams(l) + l.fragment
	case KindOf(l.file) != Playlist:
		return name + "?" + JoinQuery(r.cutContext(query), r.signedParams(l)) + l.fragment
	default:
		return name + "?" + JoinQuery(query, r.signedParams(l)) + l.fragment
	}
}

// reported returns the URI of a rendition report. Players do not fetch it, but look for a URI of the
// master that starts with it. So it gets no hint, which may differ from the master's.
func (r *Rewriter) reported(text string) string {
	l, ok := r.originURIOf(text)
	if !ok {
		return text
	}
	if r.in.IsEdge {
		l.text, _, _ = strings.Cut(l.text, "?")
	}
	return l.text
}

func (r *Rewriter) signedParams(l originURI) string {
	if KindOf(l.file) == Playlist {
		r.isPersonal = true

		var forEdge string
		l.admission, forEdge = r.admissionTo(l)
		added := JoinQuery(r.hintParams(l, r.signer.Sign(r.hintOf(l), l.file, time.Now())), forEdge)
		return JoinQuery(JoinQuery(added, r.viewer.exports), r.credentialsFor(l))
	}

	hint := r.shortHint(originURI{file: l.file, chosen: l.chosen})
	if hint == "" {
		hint = r.signer.Sign(r.hintOf(l), l.file, time.Now())
	}
	return r.hintParams(l, hint)
}

func (r *Rewriter) hintParams(l originURI, hint string) string {
	if l.chosen {
		hint, _, _ = strings.Cut(hint, "&") // without the proof
	}

	return WithRun(HintParam+"="+hint, r.run)
}

// showPrefix starts a parameter that tells an edge the show of a linked playlist. Each rendition may have its own.
// All releases keep parameters of this name from the origin.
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

func (r *Rewriter) sealedParams(l originURI) string {
	own := r.ViewerQuery
	l.query = WithRun(l.query, r.run)
	if KindOf(l.file) == Playlist {
		l.query = JoinQuery(WithoutParams(l.query, variablePrefix), r.upstream.exports)

		var forEdge string
		l.admission, forEdge = r.admissionTo(l)
		own = JoinQuery(JoinQuery(own, forEdge), r.viewer.exports)
	}

	hint := r.shortHint(l)
	if hint == "" {
		hint = r.in.Key.Seal(r.hintOf(l), l.file, time.Now())
	}
	return JoinQuery(HintParam+"="+hint, own)
}

// shortHint returns "" unless the link gets a short hint.
func (r *Rewriter) shortHint(l originURI) string {
	isLate := r.long && r.Next >= longPlaylist
	if !isLate || l.chosen || r.in.IsGuarded {
		return ""
	}
	if strings.HasPrefix(l.mark, sequenceMark) {
		l.mark = "" // one short hint is for the whole series
	}

	last := &r.lastShort
	if s := SeriesOf(l.file); s != last.series || l.query != last.query || l.mark != last.mark {
		last.mark = l.mark
		last.series = s
		last.query = l.query
		last.hint = r.signer.Shorten(r.hintOf(l), l.file, time.Now())
	}
	return last.hint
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
	if r.Context != "" && query == r.Context {
		return ""
	}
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
	return r.resolve(location)
}
