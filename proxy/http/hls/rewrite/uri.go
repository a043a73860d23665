package rewrite

import (
	"net/url"
	"path"
	"strings"

	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

// appendURI appends a URI, with the hint if it leads to the origin. Most are plain file names of one
// series, which need no resolving and share their hint.
func (r *Rewriter) appendURI(to []byte, text string) []byte {
	name, query, _ := strings.Cut(text, "?")
	sameSeries := name != "" && r.lastSeries.Contains(name)
	isPlainSegment := sameSeries || isPlainSegmentName(name)
	if r.seal != nil || !isPlainSegment || !isPlainQuery(query) {
		return append(to, r.resolve(text)...)
	}

	if !sameSeries || r.isGuarded {
		r.lastSeries = filename.SeriesOf(name)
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
	return filename.PlainName.MatchString(name) && filename.KindOf(name) != filename.Playlist
}

func isPlainQuery(query string) bool {
	isSpecial := func(c rune) bool { return c <= ' ' || c >= 0x7f || c == '#' }
	return !strings.ContainsFunc(query, isSpecial) && !strings.Contains(query, params.Hint+"=")
}

// originURI is a URI that leads to the origin.
type originURI struct {
	text     string // for the viewer, without host and fragment
	fragment string // with its #
	file     string // absolute and decoded
	query    string // for the origin
	chosen   bool   // a viewer can choose the file, so its hint must not say that it is listed
	mark     string // see version.go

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
	u, err := playlist.ParseURI(name + query)
	if err != nil || u.Path == "" || strings.HasPrefix(name, "{$") {
		return l, false // an unknown variable may name another host
	}

	if r.seal == nil && params.HasHint(u.RawQuery) {
		return l, false // upstream is a peer
	}

	switch {
	case u.Host != "" && http1.HasHost(u, r.hosts...):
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
	name, query, hasQuery := strings.Cut(l.text, "?")
	switch {
	case !ok:
		r.noteUnlinked(text)
		return text
	case r.seal != nil:
		return name + "?" + r.sealedParams(l) + l.fragment
	case filename.KindOf(l.file) != filename.Playlist:
		return name + "?" + params.Join(r.cutContext(query), r.signedParams(l)) + l.fragment
	case hasQuery:
		return l.text + "&" + r.signedParams(l) + l.fragment
	default:
		return name + "?" + r.signedParams(l) + l.fragment
	}
}

func (r *Rewriter) noteUnlinked(uri string) {
	name, _, _ := strings.Cut(uri, "?")
	isSegment := filename.KindOf(name) == filename.Segment || filename.KindOf(name) == filename.LiveOrSegment
	if isSegment && r.OnUnlinked != nil {
		r.OnUnlinked()
	}
}

// reported returns the URI of a rendition report. Players do not fetch it, but look for a URI of the
// master that starts with it. So it gets no hint, which may differ from the master's.
func (r *Rewriter) reported(text string) string {
	l, ok := r.originURIOf(text)
	if !ok {
		return text
	}
	if r.seal != nil {
		l.text, _, _ = strings.Cut(l.text, "?")
	}
	return l.text
}

func (r *Rewriter) signedParams(l originURI) string {
	if filename.KindOf(l.file) == filename.Playlist {
		r.isPersonal = true

		var forEdge string
		l.admission, forEdge = r.admissionTo(l)
		added := params.Join(r.hintParams(l, r.sign(l)), forEdge)
		return params.Join(params.Join(added, r.viewer.exports), r.credentialsFor(l))
	}

	hint := r.shortHint(originURI{file: l.file, chosen: l.chosen})
	if hint == "" {
		hint = r.sign(l)
	}
	return r.hintParams(l, hint)
}

func (r *Rewriter) hintParams(l originURI, hint string) string {
	if l.chosen {
		hint, _, _ = strings.Cut(hint, "&") // without the proof
	}

	return params.WithRun(params.Hint+"="+hint, r.run)
}

// showPrefix starts a parameter that tells an edge the show of a linked playlist. Each rendition may have its own.
// All releases keep parameters of this name from the origin.
const showPrefix = params.Hint + "=show."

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
	l.query = params.WithRun(l.query, r.run)
	if filename.KindOf(l.file) == filename.Playlist {
		l.query = params.Join(params.Without(l.query, variablePrefix), r.upstream.exports)

		var forEdge string
		l.admission, forEdge = r.admissionTo(l)
		own = params.Join(params.Join(own, forEdge), r.viewer.exports)
	}

	hint := r.shortHint(l)
	if hint == "" {
		hint = r.seal(l)
	}
	return params.Join(params.Hint+"="+hint, own)
}

// shortHint returns "" unless the link gets a short hint.
func (r *Rewriter) shortHint(l originURI) string {
	isLate := r.long && r.sequence >= longPlaylist
	if !isLate || l.chosen || r.isGuarded {
		return ""
	}
	if strings.HasPrefix(l.mark, sequenceMark) {
		l.mark = "" // one short hint is for the whole series
	}

	last := &r.lastShort
	if s := filename.SeriesOf(l.file); s != last.series || l.query != last.query || l.mark != last.mark {
		last.mark = l.mark
		last.series = s
		last.query = l.query
		last.hint = r.shorten(l)
	}
	return last.hint
}

// credentialsFor returns the viewer's credentials, unless the origin has put them in the link.
func (r *Rewriter) credentialsFor(l originURI) string {
	if r.rules == nil {
		return ""
	}
	if own := r.rules.Credentials(r.viewer.query); own != r.rules.Credentials(l.query) {
		return own
	}
	return ""
}
