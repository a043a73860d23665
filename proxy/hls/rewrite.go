package hls

import (
	"bytes"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/proxy/hls/continuity"
	"srsx/proxy/http1"
)

// rewriter adds a hint to each URI of a playlist that leads to the origin. It works on lines and
// quoted attributes, so all other bytes pass unchanged, also unknown tags (RFC 8216 section 4.1).
type rewriter struct {
	base  *url.URL // the playlist's path
	hosts []string // absolute URIs with these hosts lead to the origin
	run   int      // see paramRun

	// A proxy sets sign, whose hint follows the origin's query. An edge sets seal, whose hint
	// replaces that query and is followed by viewerQuery.
	sign        func(file string) string
	seal        func(file, query string) string
	viewerQuery string

	lastSeries series        // of the last plain file name
	lastParams string        // added to that name
	target     time.Duration // EXT-X-TARGETDURATION, once it has been read
}

// newRewriter returns a rewriter without sign and seal. The playlist was fetched from hosts.
func (s *Server) newRewriter(section continuity.Section, playlist string, hosts []string) *rewriter {
	origin, _ := s.findOrigin(section.Origin)
	return &rewriter{base: &url.URL{Path: playlist}, hosts: slices.Concat(hosts, origin.Endpoints.HTTP), run: section.Run}
}

// write sends rewritten lines one by one: hints make a hostile playlist many times longer.
func (r *rewriter) write(w *http1.Writer, text []byte) error {
	for line := range bytes.Lines(text) {
		if len(line) > maxLine {
			return errPlaylistTooLong
		}
		if _, err := w.Write(r.line(w.AvailableBuffer(), line)); err != nil {
			return err
		}
	}
	return nil
}

// appendAll appends rewritten lines, up to a limit.
func (r *rewriter) appendAll(to, text []byte) ([]byte, error) {
	for line := range bytes.Lines(text) {
		if len(line) > maxLine || len(to) > 8*maxPlaylist {
			return nil, errPlaylistTooLong
		}
		to = r.line(to, line)
	}
	return to, nil
}

// line appends one line and keeps its line ending.
func (r *rewriter) line(to, line []byte) []byte {
	end := len(line)
	for end > 0 && (line[end-1] == '\n' || line[end-1] == '\r') {
		end--
	}
	text := line[:end]
	switch {
	case end > 0 && text[0] == '#':
		if bytes.HasPrefix(text, []byte("#EXT-X-")) {
			return append(r.tag(to, text), line[end:]...)
		}
		return append(to, line...)
	case len(bytes.TrimSpace(text)) == 0:
		return append(to, line...)
	default:
		return append(r.uri(to, text), line[end:]...)
	}
}

// tag appends a tag with hints in its attributes (RFC 8216 section 4.2). An unclosed quote ends the
// list.
func (r *rewriter) tag(to, tag []byte) []byte {
	colon := bytes.IndexByte(tag, ':') + 1
	if string(tag[:colon]) == "#EXT-X-TARGETDURATION:" {
		r.target = parseSeconds(tag[colon:])
	}
	if bytes.IndexByte(tag, '"') < 0 {
		return append(to, tag...)
	}
	to = append(to, tag[:colon]...)
	for tag = tag[colon:]; colon > 0 && len(tag) > 0; {
		value := bytes.IndexAny(tag, "=,") + 1
		if value == 0 {
			break
		}
		name := bytes.TrimSpace(tag[:value-1])
		quoted := tag[value-1] == '=' && value < len(tag) && tag[value] == '"'
		to = append(to, tag[:value]...)
		tag = tag[value:]
		if !quoted {
			continue // an unquoted value ends at the comma, as an empty name
		}
		length := bytes.IndexByte(tag[1:], '"')
		if length < 0 {
			break
		}
		to = append(to, '"')
		if text := tag[1 : 1+length]; isURI(string(name)) {
			to = r.uri(to, text)
		} else {
			to = append(to, text...)
		}
		to = append(to, '"')
		tag = tag[length+2:]
	}
	return append(to, tag...)
}

// isURI covers URI itself and the attributes of EXT-X-DATERANGE and EXT-X-CONTENT-STEERING.
func isURI(name string) bool {
	return name == "URI" || strings.HasSuffix(name, "-URI") || name == "X-ASSET-LIST"
}

func parseSeconds(text []byte) time.Duration {
	n, err := strconv.ParseUint(string(bytes.TrimSpace(text)), 10, 16)
	if err != nil {
		return 0
	}
	return time.Duration(n) * time.Second
}

// uri appends a URI, with the hint if it leads to the origin. Most are plain file names of one
// series, which need no resolving and share their hint.
func (r *rewriter) uri(to, text []byte) []byte {
	name, query, hasQuery := bytes.Cut(text, []byte("?"))
	sameSeries := len(name) > 0 && r.lastSeries.contains(name)
	if r.seal != nil || !sameSeries && !plainName.Match(name) || hasQuery && !isPlainQuery(query) {
		return append(to, r.resolve(string(text))...)
	}
	if !sameSeries {
		r.lastSeries = seriesOf(string(name))
		r.lastParams = r.signedParams(path.Join(path.Dir(r.base.Path), string(name)))
	}
	delimiter := byte('?')
	if hasQuery {
		delimiter = '&'
	}
	return append(append(append(to, text...), delimiter), r.lastParams...)
}

func (r *rewriter) signedParams(file string) string {
	return withRun(paramHint+"="+r.sign(file), r.run)
}

// plainName matches a file name that needs no escaping and is not only dots.
var plainName = regexp.MustCompile(`^\.*[\w-][\w.-]*$`)

func isPlainQuery(query []byte) bool {
	isSpecial := func(c byte) bool { return c <= ' ' || c >= 0x7f || c == '#' }
	return !slices.ContainsFunc(query, isSpecial) && !bytes.Contains(query, []byte(paramHint+"="))
}

// resolve returns a URI with the hint, if it leads to the origin.
func (r *rewriter) resolve(text string) string {
	if strings.HasPrefix(text, "{$") {
		return text // a variable: its value may be another host's
	}
	u, err := url.Parse(text)
	if err != nil || u.Opaque != "" || r.seal == nil && without(u.RawQuery, paramHint+"=") != u.RawQuery {
		return text
	}
	if u.Host != "" {
		if !http1.HasHost(u, r.hosts...) {
			return text
		}
		// Players cannot reach the origin's address, so keep only the path.
		_, behind, _ := strings.Cut(text, "//")
		at := strings.IndexAny(behind, "/?#")
		if at < 0 || behind[at] != '/' {
			return text
		}
		text = behind[at:]
	} else if u.Scheme != "" || u.Path == "" {
		return text
	}
	text, fragment, hasFragment := strings.Cut(text, "#")
	file := r.base.ResolveReference(&url.URL{Path: u.Path}).Path
	switch name, _, hasQuery := strings.Cut(text, "?"); {
	case r.seal != nil:
		text = name + "?" + joinQuery(paramHint+"="+r.seal(file, withRun(u.RawQuery, r.run)), r.viewerQuery)
	case hasQuery:
		text += "&" + r.signedParams(file)
	default:
		text += "?" + r.signedParams(file)
	}
	if hasFragment {
		text += "#" + fragment
	}
	return text
}
