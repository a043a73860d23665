package identify

import (
	"net/http"
	"strings"
	"unicode/utf8"

	"srsx/proxy"
	"srsx/proxy/inet/urltext"
)

// A name is plain if every origin finds the same parts in it. This file lists what a plain name may contain, and
// not what origins do with the rest. So a form that is unknown here is not plain.

// Reasons why a request is not plain. The client and the log get them, and they are metric labels.
var (
	errCharacter = unclear("the name has a character that origins read differently")
	errEscape    = unclear("the name has an escaped separator or a double escape")
	errWord      = unclear("it has a word that origins replace, such as ...vhost...")
	errFolder    = unclear("the app ends like a media file")
	errHost      = unclear("a host or vhost is no host name")
	errReadings  = unclear("it has too many dots, folders or slashes")
	errQuery     = unclear("an origin may find another stream in its parameters")

	// ErrPath is for the path of a file that names no stream.
	ErrPath = unclear("the path has a . or .. part, or no app")
)

func unclear(why string) error {
	return proxy.Refusal{Status: http.StatusForbidden, Reason: "ambiguous address: " + why}
}

// doubt keeps the first reason why the target is not plain. why may be nil.
func (t *Target) doubt(why error) {
	if t.Unclear == nil {
		t.Unclear = why
	}
}

// namePunctuation is what a plain path may have besides letters, digits and bytes outside ASCII.
const namePunctuation = "/-_.~+=@:,;&!$()*'|% "

// checkPath returns nil if a path is plain, both as it is written and decoded.
func checkPath(written string) error {
	if len(written) > 3*maxStreamName || strings.Count(written, "/") > maxForms { // with spaces and empty parts
		return errReadings
	}
	decoded := Unescape(written)
	if Unescape(decoded) != decoded || strings.Count(decoded, "/") != strings.Count(written, "/") {
		return errEscape
	}
	// JSON decoders put U+FFFD in place of bytes that the origin gets as they are.
	if !isMadeOf(decoded, namePunctuation, nonASCII) || strings.Contains(decoded, string(utf8.RuneError)) {
		return errCharacter
	}
	if strings.Contains(decoded, "://") { // it would start another URL
		return errCharacter
	}
	for part := range strings.SplitSeq(strings.ReplaceAll(decoded, " ", ""), "/") {
		if strings.Trim(part, "'") != part { // MediaMTX removes quotes around a URL
			return errCharacter
		}
		// SRS takes MediaMTX's form of an SRT stream ID for such a name.
		isAction := strings.HasPrefix(strings.ToLower(part), "read:") || strings.HasPrefix(strings.ToLower(part), "publish:")
		isReserved := part != instanceApp && hasReservedWord(part)
		if isAction || isReserved {
			return errWord
		}
	}
	return nil
}

// checkFolders returns nil unless a part of an app looks like a media file. The origin would make a
// folder of that name, where another stream has to write its playlist or a segment.
func checkFolders(app string) error {
	for part := range strings.SplitSeq(app, "/") {
		if mediaExt(part) != "" {
			return errFolder
		}
	}
	return nil
}

// hasReservedWord reports whether text has a word that SRS removes, replaces or fills in.
func hasReservedWord(text string) bool {
	return strings.Contains(text, urltext.DottedVHost) || strings.Contains(text, instanceApp) || strings.Contains(text, "__defaultApp__")
}

// checkHost returns nil for a host name or an IP address, with or without a port, and for "".
func checkHost(host string) error {
	if !isMadeOf(host, "-_.:[]%", nonASCII) {
		return errHost
	}
	return nil
}

// checkQuery returns nil unless an origin gets parameters that would need escapes. That happens only while nothing
// is guarded, but the client may still be there when a guard is added.
func (v VHosts) checkQuery(query string, own []string) error {
	if query != "" && !v.escapes() && v.escapeQuery(query, own) != withoutKeys(query, own) {
		return errQuery
	}
	return nil
}

// lastByte is the highest byte that isMadeOf takes for a letter.
type lastByte byte

const (
	onlyASCII lastByte = 0x7f
	nonASCII  lastByte = 0xff
)

// isMadeOf reports whether text has only letters, digits and the given punctuation.
func isMadeOf(text, punctuation string, last lastByte) bool {
	for i := range len(text) {
		c := text[i]
		isLetter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || (utf8.RuneSelf <= c && c <= byte(last))
		isDigit := '0' <= c && c <= '9'
		if !isLetter && !isDigit && strings.IndexByte(punctuation, c) < 0 {
			return false
		}
	}
	return true
}

// fieldEnds are the bytes that end a key or a value for at least one origin.
const fieldEnds = "=&,;?#"
