package identify

import (
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"srsx/proxy"
	"srsx/proxy/inet/urltext"
)

// A request is plain if every origin finds the same host, path and parameters in it. This file
// lists what a plain request may contain, and not what origins do with the rest. So a form that
// is unknown here is not plain.

// Reasons why a request is not plain. The client and the log get them, and they are metric labels.
var (
	errCharacter = unclear("the name has a character that origins read differently")
	errEscape    = unclear("the name has an escaped separator or a double escape")
	errWord      = unclear("it has a word that origins replace, such as ...vhost...")
	errFolder    = unclear("the app ends like a media file")
	errHost      = unclear("a host or vhost is no host name")
	errTcURL     = unclear("write it as SCHEME://HOST/APP, and ? before the parameters")
	errSlash     = unclear("write each slash in its parameters as %2F")
	errReadings  = unclear("it has too many dots, folders, slashes or vhosts")

	// ErrParameters is for parameters that may select another stream or direction.
	ErrParameters = unclear("name the stream and the direction once, before other parameters")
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

// checkQuery allows any token. The protocols check the parameters that select a stream.
func checkQuery(query string) error {
	if hasReservedWord(query) {
		return errWord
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

// HasPlainKeys reports whether every parser finds the same value for each of the keys. It is so
// if a key occurs once at most, directly after the separator, and has one value. SRS counts fields
// from the start, so an earlier parameter with a missing or second equals sign may shift the key.
func HasPlainKeys(text string, separator byte, keys ...string) bool {
	var seen []string
	before := separator
	counted := true   // all parsers agree on the number of fields so far
	afterKey := false // the field is the value of one of the keys
	for index := 0; text != ""; index++ {
		field, after, rest := cutField(text)
		isKey := index%2 == 0 && before == separator && after == '=' && !slices.Contains(seen, field)
		isValue := index%2 == 1 && before == '='
		isListed := slices.Contains(keys, field)
		hasClearRole := counted && (isKey || isValue)
		if isListed && !hasClearRole {
			return false
		}
		if afterKey && after == '=' {
			return false
		}
		afterKey = isListed && isKey
		if afterKey {
			seen = append(seen, field)
		}
		isDoubled := field == "" && before == '&' && after == '&'
		isURLMark := after == '#' || (after == '?' && separator == '&')
		counted = counted && !isDoubled && !isURLMark
		before = after
		text = rest
	}
	return true
}

// cutField cuts text at the first of fieldEnds. end is 0 if there is none.
func cutField(text string) (field string, end byte, rest string) {
	at := strings.IndexAny(text, fieldEnds)
	if at < 0 {
		return text, 0, ""
	}
	return text[:at], text[at], text[at+1:]
}
