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

// keysMark starts a stream ID that is a list of keys.
const keysMark = "#!::"

// Form is a way to write a stream ID.
type Form uint8

// The forms.
const (
	Keys   Form = iota // #!::r=app/name,m=publish
	Short              // app/name
	Action             // publish:app/name
)

// Mode is the direction that a stream ID names.
type Mode uint8

// The modes.
const (
	NoMode Mode = iota
	Request
	Publish
)

// StreamID is a parsed stream ID.
type StreamID struct {
	Form  Form
	Mode  Mode
	Path  string // app/name, or a name alone
	Host  string // virtual host; may be empty
	Query string // parameters as in a URL, without a question mark and without the login

	User, Password string // the keys u and s
}

// ParseStreamID reads a stream id in the forms of SRS, MediaMTX and Blackmagic's encoders:
//
//	app/name?key=value                      the app may be missing
//	#!::r=app/name,m=publish,key=value      libsrt's access control guidelines
//	#!::h=host,r=app/name,m=request
//	#!::h=app/name,m=publish                of older SRS
//	#!::h=host/app/name,m=publish
//	#!::bmd_uuid=id,u=app/name              publishes
//	read:app/name[:user:password][:key=value]
//	publish:app/name[:user:password][:key=value]
//
// Like SRS, it treats "?", "&" and ";" as a comma, except in a login. The last of duplicate keys wins.
// The # may be written as %23, because VLC ends a URL at #.
func ParseStreamID(text string) (StreamID, error) {
	for _, mark := range []string{keysMark, "%23!::"} {
		if keys, found := strings.CutPrefix(text, mark); found {
			return parseKeys(keys)
		}
	}

	action, _, hasAction := strings.Cut(text, ":")
	switch {
	case strings.HasPrefix(text, "#!:"):
		return StreamID{}, fmt.Errorf("%w: want #!:: before its keys", ErrStreamID)
	case hasAction && strings.EqualFold(action, "read"):
		return parseAction(Request, text)
	case hasAction && strings.EqualFold(action, "publish"):
		return parseAction(Publish, text)
	default:
		return StreamID{Form: Short}.withPath(text), nil
	}
}

func parseKeys(keys string) (id StreamID, err error) {
	var host, resource string
	var parameters []string
	isBlackmagic := false

	for _, key := range splitKeys(keys) {
		name, value, _ := strings.Cut(key, "=")
		isBlackmagic = isBlackmagic || name == "bmd_uuid"

		switch name {
		case "h":
			host = value
		case "r":
			resource = value
		case "u":
			id.User = value
		case "s":
			id.Password = value
		case "m":
			id.Mode, err = parseMode(value)
		default:
			parameters = append(parameters, key)
		}
		if err != nil {
			return StreamID{}, err
		}
	}

	id.Query = strings.Join(parameters, "&")
	id.Host, id.Path = splitHost(host)
	if resource != "" {
		id.Path = resource
	}

	if isBlackmagic && id.Mode == NoMode {
		id.Mode = Publish
	}
	if isBlackmagic && id.Path == "" { // its field for the stream key
		id.Path, id.User = id.User, ""
	}

	return id.withPath(id.Path), nil
}

func splitKeys(text string) (keys []string) {
	for field := range strings.SplitSeq(text, ",") {
		if strings.HasPrefix(field, "u=") || strings.HasPrefix(field, "s=") {
			keys = append(keys, field)
		} else {
			keys = slices.AppendSeq(keys, strings.FieldsFuncSeq(field, func(r rune) bool { return strings.ContainsRune("?&;", r) }))
		}
	}

	return keys
}

func parseMode(text string) (Mode, error) {
	switch strings.ToLower(text) {
	case "publish":
		return Publish, nil
	case "request":
		return Request, nil
	default:
		return NoMode, ErrMode
	}
}

func parseAction(mode Mode, text string) (StreamID, error) {
	id := StreamID{Form: Action, Mode: mode}
	parts := strings.Split(strings.TrimSuffix(text, "#feedbackplay"), ":") // some players append that

	switch rest := parts[2:]; len(rest) {
	case 0:
	case 1:
		id.Query = rest[0]
	case 2, 3:
		id.User, id.Password = rest[0], rest[1]
		id.Query = strings.Join(rest[2:], "")
	default:
		return StreamID{}, fmt.Errorf("%w: want ACTION:PATH[:USER:PASSWORD][:QUERY]", ErrStreamID)
	}

	return id.withPath(parts[1]), nil
}

// withPath sets a path that may have parameters of its own.
func (id StreamID) withPath(text string) StreamID {
	id.Path = text
	if at := strings.IndexAny(text, "?#"); at >= 0 {
		id.Path = text[:at]
		id.Query = join("&", text[at+1:], id.Query)
	}

	return id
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

// Parameters returns the query with the login, as hooks get it.
func (id StreamID) Parameters() string {
	return join("&", id.Query, pair("u", id.User), pair("s", id.Password))
}

// WithParameters undoes [StreamID.Parameters].
func (id StreamID) WithParameters(query string) StreamID {
	var rest []string
	for parameter := range strings.SplitSeq(query, "&") {
		switch name, value, _ := strings.Cut(parameter, "="); name {
		case "u":
			id.User = value
		case "s":
			id.Password = value
		default:
			rest = append(rest, parameter)
		}
	}

	id.Query = strings.Join(rest, "&")

	return id
}

// String writes an ID that names its path and its mode. No mode means request. The path and the host must not
// have separators. It uses the form of keys, unless the form is Action and that can hold the ID.
func (id StreamID) String() string {
	action, mode := "read", "request"
	if id.Mode == Publish {
		action, mode = "publish", "publish"
	}

	hasColon := strings.Contains(id.Path+id.Query+id.User+id.Password, ":")
	if id.Form == Action && id.Host == "" && !hasColon {
		login := ""
		if id.User+id.Password != "" {
			login = id.User + ":" + id.Password
		}

		return join(":", action, id.Path, login, id.Query)
	}

	user := strings.ReplaceAll(pair("u", id.User), ",", "%2C")
	password := strings.ReplaceAll(pair("s", id.Password), ",", "%2C")
	query := strings.NewReplacer(",", "%2C", ";", "%3B", "?", "%3F", "&", ",").Replace(id.Query)

	return keysMark + join(",", "r="+id.Path, "m="+mode, pair("h", id.Host), query, user, password)
}

// pair returns "" for an empty value.
func pair(key, value string) string {
	if value == "" {
		return ""
	}

	return key + "=" + value
}

// join leaves out the empty parts.
func join(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}
