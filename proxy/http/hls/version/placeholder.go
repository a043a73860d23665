package version

import (
	"bytes"
	"slices"
	"strings"

	"srsx/proxy/http/hls/link/params"
)

// placeholder stands for the viewer's own part of a URI. It never leaves the process.
const placeholder = "~own!"

// split returns a playlist with placeholders, for which it may use a buffer, and the text that they stand for. That
// is the first query, wherever it is repeated: MediaMTX writes the viewer's query into each URI. Of SRS's
// hls_ctx it is only the value, because later steps look for the name.
func split(buffer, text []byte) (common []byte, own string) {
	start := bytes.IndexByte(text, '?')
	if start < 0 || bytes.Contains(text, []byte(placeholder)) {
		return text, ""
	}

	query := text[start:]
	if end := slices.IndexFunc(query, endsURI); end >= 0 {
		query = query[:end]
	}

	value, isContext := bytes.CutPrefix(query[1:], []byte(params.Context+"="))
	if !isOpaque(value) || (isContext && slices.Contains(value, '&')) {
		return text, ""
	}

	for {
		at := bytes.Index(text, query)
		if at < 0 {
			return append(buffer, text...), string(value)
		}

		end := at + len(query)
		buffer = append(buffer, text[:end]...)
		if end == len(text) || endsURI(text[end]) {
			buffer = append(buffer[:len(buffer)-len(value)], placeholder...)
		}
		text = text[end:]
	}
}

func endsURI(c byte) bool { return c == '\n' || c == '\r' || c == '"' }

// isOpaque reports whether a part of a query means nothing to the parser of playlists and to this proxy.
func isOpaque(value []byte) bool {
	isSpecial := func(c byte) bool { return c <= ' ' || c >= 0x7f || c == '#' || c == '?' || c == ',' || c == '{' }
	hasKnownName := bytes.Contains(value, []byte(params.Hint)) || bytes.Contains(value, []byte(params.Context))
	return len(value) > 0 && !hasKnownName && !slices.ContainsFunc(value, isSpecial)
}

// Fill puts a viewer's own part, as [Cache.Get] has returned it, back into a text.
func Fill(common, own string) string {
	if own == "" {
		return common
	}
	return strings.ReplaceAll(common, placeholder, own)
}

// AppendFilled appends the result of [Fill].
func AppendFilled(to []byte, common, own string) []byte {
	for own != "" {
		before, after, found := strings.Cut(common, placeholder)
		if !found {
			break
		}

		to = append(append(to, before...), own...)
		common = after
	}
	return append(to, common...)
}
