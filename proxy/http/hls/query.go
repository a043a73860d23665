package hls

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/access"
)

// Query parameters.
const (
	paramHint    = "srsx"
	paramRun     = "srsxrun"    // keeps the URIs of a stream's runs apart; see [continuity.Section]
	paramViewer  = "srsxviewer" // the viewer's id; see viewer.go
	paramContext = "hls_ctx"    // SRS's session id
	paramPull    = access.PullParameter

	// Delivery directives of low-latency HLS (rfc8216bis section 6.2.5).
	directivePrefix = "_HLS_"
	paramSegment    = "_HLS_msn"
	paramPart       = "_HLS_part"
	paramSkip       = "_HLS_skip"
)

// OriginQuery removes the parameters that a peer has added to a playlist's URIs.
func OriginQuery(query string) string {
	return without(query, paramHint+"=", paramRun+"=", paramPull+"=", paramViewer+"=")
}

// viewerQuery returns the viewer's own parameters, such as its token.
func viewerQuery(query string) string {
	params := strings.FieldsFunc(without(query, paramHint+"=", paramViewer+"=", directivePrefix), func(r rune) bool { return r == '&' })
	return strings.ReplaceAll(strings.Join(params, "&"), `"`, "%22") // it may go into a quoted attribute
}

// resourceQuery returns the parameters that distinguish files of one path.
func resourceQuery(query string) string {
	return without(query, paramContext+"=", paramHint+"=", paramPull+"=", paramViewer+"=")
}

// without removes parameters by prefix. The others keep their order and spelling, because they
// may be signed.
func without(query string, prefixes ...string) string {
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

func joinQuery(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "&" + b
}

func withRun(query string, run int) string {
	if run == 0 {
		return query
	}
	return joinQuery(query, paramRun+"="+strconv.Itoa(run))
}

// reloadPosition returns the position that a blocking reload waits for, or nil.
func reloadPosition(params url.Values) *m3u8.Position {
	if !params.Has(paramSegment) {
		return nil
	}
	segment, err := strconv.ParseUint(params.Get(paramSegment), 10, 31)
	if err != nil {
		return nil
	}
	part, err := strconv.ParseUint(params.Get(paramPart), 10, 16)
	if err != nil {
		return &m3u8.Position{Segment: int(segment), Part: m3u8.WholeSegment}
	}
	return &m3u8.Position{Segment: int(segment), Part: int(part)}
}

// withReload adds the directives of a blocking reload, unless at is nil.
func withReload(query string, at *m3u8.Position) string {
	if at == nil {
		return query
	}
	query = joinQuery(query, paramSegment+"="+strconv.Itoa(at.Segment))
	if at.Part != m3u8.WholeSegment {
		query = joinQuery(query, paramPart+"="+strconv.Itoa(at.Part))
	}
	return query
}

func hasHint(query string) bool { return strings.Contains("&"+query, "&"+paramHint+"=") }
