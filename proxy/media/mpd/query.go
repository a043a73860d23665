package mpd

import (
	"bytes"
	"encoding/xml"
	"html"
	"io"
	"regexp"
	"slices"
	"strings"
)

var (
	attribute = regexp.MustCompile(`([\w:.-]+)\s*=\s*("[^"]*"|'[^']*')`)
	absolute  = regexp.MustCompile(`^([a-zA-Z][\w+.-]*:)?//`)
)

// addressAttributes returns the names of an element's attributes that hold an address.
func addressAttributes(element string) []string {
	switch element {
	case "SegmentTemplate":
		return []string{"media", "initialization", "index"}
	case "SegmentURL":
		return []string{"media", "index"}
	case "Initialization", "RepresentationIndex", "BitstreamSwitching":
		return []string{"sourceURL"}
	default:
		return nil
	}
}

// WithQuery adds a query to the addresses of a manifest's files, and leaves all other bytes as they are. wants gets each
// address behind its BaseURLs, and chooses. What follows a malformed part stays unchanged. fits is false if the result
// would exceed limit bytes.
func WithQuery(text []byte, query string, limit int, wants func(uri string) bool) (result []byte, fits bool) {
	e := editor{text: text, query: query, limit: limit, wants: wants, open: []element{{}}}

	in := xml.NewDecoder(bytes.NewReader(text))
	in.CharsetReader = func(_ string, same io.Reader) (io.Reader, error) { return same, nil } // addresses are ASCII

	for len(e.result) <= limit {
		start := int(in.InputOffset())

		token, err := in.RawToken()
		if err != nil {
			return append(e.result, text[e.copied:]...), true
		}

		e.read(token, start, int(in.InputOffset()))
	}

	return nil, false
}

// editor is one call of [WithQuery].
type editor struct {
	text  []byte
	query string
	limit int
	wants func(uri string) bool

	open   []element // from the document to the innermost; never empty
	result []byte
	copied int // bytes of text
}

type element struct {
	name string
	base string // of the addresses in it
}

// read takes the token between two offsets.
func (e *editor) read(token xml.Token, start, end int) {
	inner := e.open[len(e.open)-1]

	switch token := token.(type) {
	case xml.StartElement:
		e.open = append(e.open, element{name: token.Name.Local, base: inner.base})
		e.editTag(token.Name.Local, start, end)
	case xml.EndElement:
		e.open = e.open[:max(len(e.open)-1, 1)]
	case xml.CharData:
		if inner.name == "BaseURL" {
			e.editBase(start, end)
		}
	}
}

func (e *editor) editTag(name string, start, end int) {
	names := addressAttributes(name)
	if names == nil {
		return
	}

	query := e.query
	if name == "SegmentTemplate" {
		query = strings.ReplaceAll(query, "$", "$$")
	}

	tag := e.text[start:end]
	for _, at := range attribute.FindAllSubmatchIndex(tag, -1) {
		if slices.Contains(names, string(tag[at[2]:at[3]])) {
			e.add(query, start+at[4]+1, start+at[5]-1)
		}
	}
}

// editBase reads a BaseURL. In a Representation, that may be the address of its only file.
func (e *editor) editBase(start, end int) {
	const maxBase = 1 << 10 // bytes; the host is at the start

	end = start + len(bytes.TrimRight(e.text[start:end], " \t\r\n"))
	uri := e.uriAt(start, end)
	parent := &e.open[len(e.open)-2]

	isFile := parent.name == "Representation" && !strings.HasSuffix(uri, "/")
	if isFile {
		e.add(e.query, start, end)
	}

	base := behind(parent.base, uri)
	parent.base = base[:min(len(base), maxBase)]
}

// add adds a query to the address between two offsets, unless that has it already.
func (e *editor) add(query string, start, end int) {
	uri := e.uriAt(start, end)
	if uri == "" || strings.Contains(uri, "#") || len(e.result) > e.limit {
		return
	}

	_, own, hasQuery := strings.Cut(uri, "?")
	isRepeated := strings.Contains("&"+own+"&", "&"+query+"&")
	if isRepeated || !e.wants(behind(e.open[len(e.open)-1].base, uri)) {
		return
	}

	separator := "?"
	if hasQuery {
		separator = "&"
	}

	e.result = append(e.result, e.text[e.copied:end]...)
	e.result = append(e.result, html.EscapeString(separator+query)...)
	e.copied = end
}

func (e *editor) uriAt(start, end int) string {
	return strings.TrimSpace(html.UnescapeString(string(e.text[start:end])))
}

// behind returns an address with the host and the folders of its base. It does not resolve dots.
func behind(base, uri string) string {
	if absolute.MatchString(uri) {
		return uri
	}

	return base + uri
}
