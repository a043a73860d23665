package link

import (
	"crypto/rand"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"srsx/proxy/gate/access"
	"srsx/proxy/media/m3u8"
)

// The functions of this file edit a query. Other parameters keep their order and spelling.

// Separator joins texts in hints and keys. It occurs in no stream name, run or query.
const Separator = "\n"

// Query parameters.
const (
	HintParam    = "srsx"
	RunParam     = "srsxrun"    // keeps the URIs of a stream's runs apart; see [Section]
	ViewerParam  = "srsxviewer" // the viewer's id
	ContextParam = "hls_ctx"    // SRS's session id
	pullParam    = access.PullParameter

	// Delivery directives of low-latency HLS (rfc8216bis section 6.2.5).
	DirectivePrefix = "_HLS_"
	SegmentParam    = "_HLS_msn"
	PartParam       = "_HLS_part"
	SkipParam       = "_HLS_skip"
)

// QueryForOrigin removes the parameters that a peer has added to a playlist's URIs.
func QueryForOrigin(query string) string {
	return WithoutParams(query, HintParam+"=", RunParam+"=", pullParam+"=", ViewerParam+"=")
}

// linkIn returns the parameters that a peer has added to the URI of a segment, or "".
func linkIn(query string) string {
	if !HasHint(query) {
		return ""
	}

	return strings.Join(slices.DeleteFunc(strings.Split(query, "&"), func(param string) bool { return withoutLink(param) == param }), "&")
}

// withoutLink removes those parameters.
func withoutLink(query string) string { return WithoutParams(query, HintParam+"=", RunParam+"=") }

// QueryOfViewer returns the viewer's own parameters, such as its token.
func QueryOfViewer(query string) string {
	query = strings.Trim(WithoutParams(query, HintParam+"=", ViewerParam+"=", DirectivePrefix), "&")
	for strings.Contains(query, "&&") {
		query = strings.ReplaceAll(query, "&&", "&")
	}
	return strings.ReplaceAll(query, `"`, "%22") // it may go into a quoted attribute
}

// QueryOfResource returns the parameters that distinguish files of one path.
func QueryOfResource(query string) string {
	return WithoutParams(query, ContextParam+"=", HintParam+"=", pullParam+"=", ViewerParam+"=")
}

// WithoutParams removes parameters by prefix. The others keep their order and spelling, because they
// may be signed.
func WithoutParams(query string, prefixes ...string) string {
	if !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.Contains(query, prefix) }) {
		return query
	}

	rest := make([]string, 0, 8)
	for param := range strings.SplitSeq(query, "&") {
		if !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(param, prefix) }) {
			rest = append(rest, param)
		}
	}
	return strings.Join(rest, "&")
}

// JoinQuery joins two queries, of which either may be empty.
func JoinQuery(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "&" + b
}

// WithRun adds the parameter [RunParam], except for the first run, which is 0.
func WithRun(query string, run int) string {
	if run == 0 {
		return query
	}
	return JoinQuery(query, RunParam+"="+strconv.Itoa(run))
}

// ReloadPosition returns the position that a blocking reload waits for, or nil.
func ReloadPosition(params Params) *m3u8.Position {
	if !params.Has(SegmentParam) {
		return nil
	}

	segment, err := strconv.ParseUint(params.Get(SegmentParam), 10, 31)
	if err != nil {
		return nil
	}

	part, err := strconv.ParseUint(params.Get(PartParam), 10, 16)
	if err != nil {
		return &m3u8.Position{Segment: int(segment), Part: m3u8.WholeSegment}
	}
	return &m3u8.Position{Segment: int(segment), Part: int(part)}
}

// WithReload adds the directives of a blocking reload, unless at is nil.
func WithReload(query string, at *m3u8.Position) string {
	if at == nil {
		return query
	}
	query = JoinQuery(query, SegmentParam+"="+strconv.Itoa(at.Segment))
	if at.Part != m3u8.WholeSegment {
		query = JoinQuery(query, PartParam+"="+strconv.Itoa(at.Part))
	}
	return query
}

// NewContext returns a value for [ContextParam]. SRS takes any.
func NewContext() string { return strings.ToLower(rand.Text()[:8]) }

// HasHint reports whether a query has a hint, valid or not.
func HasHint(query string) bool { return Params(query).Has(HintParam) }

// Params is a query as it is written. A request needs few of its parameters, so a map would cost more.
type Params string

// Cut returns the first value of a name, decoded, and the parameters that follow it.
func (p Params) Cut(name string) (value string, rest Params, found bool) {
	for p != "" {
		param, after, _ := strings.Cut(string(p), "&")
		p = Params(after)

		if written, isNamed := strings.CutPrefix(param, name+"="); isNamed {
			value, _ = url.QueryUnescape(written)
			return value, p, true
		}
	}

	return "", "", false
}

// Get returns the first value of a name, or "" if that is missing or malformed.
func (p Params) Get(name string) string {
	value, _, _ := p.Cut(name)
	return value
}

// Has reports whether there is a parameter of a name.
func (p Params) Has(name string) bool {
	_, _, found := p.Cut(name)
	return found
}
