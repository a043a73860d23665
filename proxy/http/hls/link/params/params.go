// Package params edits the query of an HLS link. Other parameters keep their order and spelling.
package params

import (
	"slices"
	"strconv"
	"strings"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/access"
)

// Separator joins texts in hints and keys. It occurs in no stream name, run or query.
const Separator = "\n"

// Query parameters.
const (
	Hint    = "srsx"
	Run     = "srsxrun"    // keeps the URIs of a stream's runs apart; see [continuity.Section]
	Viewer  = "srsxviewer" // the viewer's id
	Context = "hls_ctx"    // SRS's session id
	pull    = access.PullParameter

	// Delivery directives of low-latency HLS (rfc8216bis section 6.2.5).
	DirectivePrefix = "_HLS_"
	Segment         = "_HLS_msn"
	Part            = "_HLS_part"
	Skip            = "_HLS_skip"
)

// ForOrigin removes the parameters that a peer has added to a playlist's URIs.
func ForOrigin(query string) string {
	return Without(query, Hint+"=", Run+"=", pull+"=", Viewer+"=")
}

// OfViewer returns the viewer's own parameters, such as its token.
func OfViewer(query string) string {
	query = strings.Trim(Without(query, Hint+"=", Viewer+"=", DirectivePrefix), "&")
	for strings.Contains(query, "&&") {
		query = strings.ReplaceAll(query, "&&", "&")
	}
	return strings.ReplaceAll(query, `"`, "%22") // it may go into a quoted attribute
}

// OfResource returns the parameters that distinguish files of one path.
func OfResource(query string) string {
	return Without(query, Context+"=", Hint+"=", pull+"=", Viewer+"=")
}

// Without removes parameters by prefix. The others keep their order and spelling, because they
// may be signed.
func Without(query string, prefixes ...string) string {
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

// Join joins two queries, of which either may be empty.
func Join(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "&" + b
}

// WithRun adds the parameter [Run], except for the first run, which is 0.
func WithRun(query string, run int) string {
	if run == 0 {
		return query
	}
	return Join(query, Run+"="+strconv.Itoa(run))
}

// ReloadPosition returns the position that a blocking reload waits for, or nil.
func ReloadPosition(params Query) *m3u8.Position {
	if !params.Has(Segment) {
		return nil
	}

	segment, err := strconv.ParseUint(params.Get(Segment), 10, 31)
	if err != nil {
		return nil
	}

	part, err := strconv.ParseUint(params.Get(Part), 10, 16)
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
	query = Join(query, Segment+"="+strconv.Itoa(at.Segment))
	if at.Part != m3u8.WholeSegment {
		query = Join(query, Part+"="+strconv.Itoa(at.Part))
	}
	return query
}

// HasHint reports whether a query has a hint, valid or not.
func HasHint(query string) bool { return strings.Contains("&"+query, "&"+Hint+"=") }
