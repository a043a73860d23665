package channel

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/channel/camera"
)

// Kind is the [proxy.Request.Kind] of a channel's sessions.
const Kind = proxy.KindChannel

// Spec describes a channel.
type Spec struct {
	Name    lb.Stream // what viewers play
	Inputs  []Input   // the best first; each once
	Outputs []Address // rtmp or rtmps; each once
	Pin     Input     // ranks first while it is healthy; zero, or no input: none

	// EqualVideoHeaders makes the video header a part of a publication's format, as MP4 recordings need.
	EqualVideoHeaders bool
	// AddSilence gives the stream a sound track even if no input has one.
	AddSilence bool
	// InputTimeout is how long an input may send nothing. With 0, the channel learns that for each input.
	InputTimeout time.Duration
}

// Input is a source of media. Exactly one field is set. Inputs can be compared with ==.
type Input struct {
	Stream  lb.Stream // a stream of this cluster
	Address Address   // rtmp, rtmps, rtsp, rtsps, or HTTP-FLV by http or https
	File    string    // FLV or MP4, looped
}

// ParseInput reads the name of a stream, or an address. Its errors never quote the text, which may
// hold a key.
func ParseInput(text string) (Input, error) {
	text = strings.TrimSpace(text)
	if camera.IsAddress(text) {
		_, err := camera.ParseAddress(text)
		if err != nil {
			return Input{}, err
		}
		return Input{Address: Address{text}}, nil
	}
	if strings.Contains(text, "://") {
		address, err := parseAddress(text, "rtmp", "rtmps", "http", "https", "rtsp", "rtsps") // its error lists them all
		return Input{Address: address}, err
	}
	stream, err := lb.ParseStream(text)
	if err != nil || strings.Contains(text, "?") {
		return Input{}, errors.New("want a stream such as in/main, an address such as rtmp://host/app/name, or {file: PATH}")
	}
	return Input{Stream: stream}, nil
}

// String returns the input without its key.
func (in Input) String() string {
	switch {
	case in.File != "":
		return in.File
	case in.Address != Address{}:
		return in.Address.String()
	case in.Stream.IsZero():
		return ""
	default:
		return in.Stream.Short()
	}
}

// Address is the URL of a remote input or an output. Printing it hides its secrets.
type Address struct{ url string }

// ParseOutput reads the address of an output. Its errors never quote the text, which may hold a key.
func ParseOutput(text string) (Address, error) {
	return parseAddress(strings.TrimSpace(text), "rtmp", "rtmps")
}

func parseAddress(text string, schemes ...string) (Address, error) {
	scheme, _, _ := strings.Cut(text, "://")
	if !slices.Contains(schemes, strings.ToLower(scheme)) {
		return Address{}, fmt.Errorf("the address must start with %s://", strings.Join(schemes, ":// or "))
	}
	u, err := url.Parse(text)
	if err != nil { // it quotes the text
		return Address{}, errors.New("the address is not a valid URL: check its port, write % as %25, and escape / ? # in a password")
	}
	_, portErr := strconv.ParseUint(u.Port(), 10, 16)
	switch {
	case u.Hostname() == "":
		return Address{}, errors.New("the address has no host")
	case u.Port() != "" && portErr != nil:
		return Address{}, errors.New("the address has a port above 65535")
	case strings.Trim(u.Path, "/") == "" && strings.HasPrefix(u.Scheme, "rtmp"):
		return Address{}, errors.New("the address names no stream: want rtmp://host/app/name")
	}
	return Address{text}, nil
}

// Reveal returns the address as it was written. Never log it.
func (a Address) Reveal() string { return a.url }

// Camera returns the address of a camera. ok is false for any other.
func (a Address) Camera() (address camera.Address, ok bool) {
	address, err := camera.ParseAddress(a.url)
	return address, err == nil
}

// URL returns the parts of the address, with its secrets. For a camera, it has only the scheme and the host.
func (a Address) URL() *url.URL {
	if address, isCamera := a.Camera(); isCamera {
		return address.URL()
	}

	u, err := url.Parse(a.url)
	if err != nil { // parseAddress has refused it
		return &url.URL{}
	}
	return u
}

const hidden = "***"

// String returns the scheme, the host and the first of several parts of the path, as in
// rtmps://ingest.example.com/live/***. Services put keys anywhere else. A camera may have its password in any part.
func (a Address) String() string {
	if a.url == "" {
		return ""
	}
	u := a.URL()
	shown := u.Scheme + "://" + u.Host + "/"
	app, _, hasName := strings.Cut(strings.Trim(u.EscapedPath(), "/"), "/")
	if hasName && len(app) <= maxShownApp && !strings.Contains(app, "@") { // that may be the end of a password
		shown += app + "/"
	}
	return shown + hidden
}

// maxShownApp is the length in bytes above which the first part of a path may be a token.
const maxShownApp = 15

// GoString hides the secrets from %#v.
func (a Address) GoString() string { return a.String() }

// explain returns an error's text for operators: one short line without the address's secrets. The
// text may come from a remote server.
func (a Address) explain(err error) string {
	const maxLength = 300 // characters
	text := strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, a.redact(err.Error()))
	return fmt.Sprintf("%.*s", maxLength, strings.TrimSpace(text))
}

// redact removes the address's secrets from a text, such as the answer of its server.
func (a Address) redact(text string) string {
	const minSecret = 4 // bytes; shorter parts would match ordinary words
	_, rest, _ := strings.Cut(a.url, "://")
	u := a.URL()
	password, _ := u.User.Password()
	isSeparator := func(r rune) bool { return strings.ContainsRune("/?&=#@", r) }
	parts := append(strings.FieldsFunc(rest, isSeparator), u.User.Username(), password)
	for _, part := range parts {
		if plain, err := url.PathUnescape(part); err == nil && plain != part {
			parts = append(parts, plain)
		}
	}
	slices.SortFunc(parts, func(a, b string) int { return len(b) - len(a) })
	shown := strings.Split(a.String(), "/")
	for _, part := range parts {
		if len(part) >= minSecret && !slices.Contains(shown, part) {
			text = strings.ReplaceAll(text, part, hidden)
		}
	}
	return text
}
