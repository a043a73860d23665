package wire

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"srsx/proxy"
)

// The errors of [ParseStreamID].
var (
	ErrStreamID = proxy.Refusal{Status: http.StatusBadRequest, Reason: "malformed stream id"}
	ErrMode     = proxy.Refusal{Status: http.StatusMethodNotAllowed, Reason: "stream id asks for a mode other than publish and request"}
)

// KeysMark starts a stream ID that is a list of keys.
const KeysMark = "#!::"

// UnescapeMark restores the # of a [KeysMark] that is written as %23. VLC ends a URL at #, and decodes no escapes.
func UnescapeMark(text string) string {
	keys, isEscaped := strings.CutPrefix(text, "%23!::")
	if !isEscaped {
		return text
	}

	return KeysMark + keys
}

// StreamID is a parsed stream ID.
type StreamID struct {
	Path    string // app/name, or a name alone
	Host    string // virtual host; may be empty
	Query   string // parameters as in a URL, without a question mark
	Publish bool   // else request
}

// ParseStreamID reads a stream id in the forms that SRS accepts:
//
//	app/name?key=value                      request; the app may be missing
//	#!::r=app/name,m=publish,key=value      libsrt's access control guidelines
//	#!::h=host,r=app/name,m=request
//	#!::h=app/name,m=publish                of older SRS
//	#!::h=host/app/name,m=publish
//
// Like SRS, it treats "?", "&" and ";" as a comma, and the last of duplicate keys wins. It also
// reads MediaMTX's form, and returns its user and password as the parameters u and s:
//
//	read:app/name[:user:password][:key=value]
//	publish:app/name[:user:password][:key=value]
func ParseStreamID(text string) (StreamID, error) {
	keys, ok := strings.CutPrefix(text, KeysMark)
	if !ok {
		if strings.HasPrefix(text, "#!:") {
			return StreamID{}, fmt.Errorf("%w: want #!:: before its keys", ErrStreamID)
		}
		if HasAction(text) {
			return parseAction(text)
		}
		path, query, _ := strings.Cut(text, "?")
		return StreamID{Path: path, Query: query}, nil
	}
	var id StreamID
	var host, resource string
	var parameters []string
	for key := range strings.FieldsFuncSeq(keys, func(r rune) bool { return strings.ContainsRune(",?&;", r) }) {
		name, value, _ := strings.Cut(key, "=")
		switch name {
		case "h":
			host = value
		case "r":
			resource = value
		case "m":
			if !strings.EqualFold(value, "publish") && !strings.EqualFold(value, "request") {
				return StreamID{}, ErrMode
			}
			id.Publish = strings.EqualFold(value, "publish")
		default:
			parameters = append(parameters, key)
		}
	}
	id.Host, id.Path = splitHost(host)
	if resource != "" {
		id.Path = resource
	}
	id.Query = strings.Join(parameters, "&")
	return id, nil
}

// HasAction reports whether a stream ID has MediaMTX's form.
func HasAction(text string) bool {
	action, _, found := strings.Cut(text, ":")
	return found && (strings.EqualFold(action, "read") || strings.EqualFold(action, "publish"))
}

func parseAction(text string) (StreamID, error) {
	parts := strings.Split(strings.TrimSuffix(text, "#feedbackplay"), ":") // some players append that
	path, query, _ := strings.Cut(parts[1], "?")
	parameters := []string{query}
	switch rest := parts[2:]; len(rest) {
	case 0:
	case 1:
		parameters = append(parameters, rest[0])
	case 2, 3:
		parameters = append(parameters, rest[2:]...)
		parameters = append(parameters, "u="+rest[0], "s="+rest[1])
	default:
		return StreamID{}, fmt.Errorf("%w: want ACTION:PATH[:USER:PASSWORD][:QUERY]", ErrStreamID)
	}
	query = strings.Join(slices.DeleteFunc(parameters, func(p string) bool { return p == "" }), "&")
	return StreamID{Path: path, Query: query, Publish: strings.EqualFold(parts[0], "publish")}, nil
}

// splitHost parses h=, which is host, app/name or host/app/name.
func splitHost(h string) (host, path string) {
	first, rest, ok := strings.Cut(h, "/")
	switch {
	case !ok:
		return h, ""
	case strings.Contains(rest, "/"):
		return first, rest
	default:
		return "", h
	}
}
