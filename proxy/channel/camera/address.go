package camera

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

const pinMark = "#sha256="

var (
	hostName    = regexp.MustCompile(`^[\w.-]+$`)
	escapedByte = regexp.MustCompile(`%[[:xdigit:]]{2}`)
	fingerprint = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// Address is an rtsp or rtsps address. Only its exported fields may be shown.
type Address struct {
	Scheme string // in lower case
	Host   string // with its port, if one was written

	login string // USER:PASSWORD, without escapes; may be empty
	path  string // with the query, as it was written
	pin   string // SHA-256 of the certificate, in hex; empty: the system must trust it
}

// IsAddress reports whether a text starts with rtsp:// or rtsps://.
func IsAddress(text string) bool {
	scheme, _, found := strings.Cut(text, "://")
	return found && (strings.EqualFold(scheme, "rtsp") || strings.EqualFold(scheme, "rtsps"))
}

// ParseAddress reads an address as ffmpeg does, which is more lenient than RFC 3986: no mark needs an escape.
// Its errors never quote the text.
func ParseAddress(text string) (Address, error) {
	if !IsAddress(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return Address{}, errors.New("want one line that starts with rtsp:// or rtsps://")
	}

	scheme, rest, _ := strings.Cut(text, "://")
	rest, pin, hasPin := strings.Cut(rest, pinMark)
	a, err := findHost(rest)
	a.Scheme = strings.ToLower(scheme)
	a.pin = strings.ToLower(strings.ReplaceAll(pin, ":", ""))

	switch {
	case err != nil:
		return Address{}, err
	case hasPin && (a.Scheme != "rtsps" || !fingerprint.MatchString(a.pin)):
		return Address{}, errors.New(pinMark + " needs rtsps://, and the 64 hex digits of a fingerprint at the end of the address")
	default:
		return a, nil
	}
}

// findHost splits what follows the scheme. For ffmpeg, the host ends at the first / ? or #. If an @ comes later,
// that mark may instead be in the password. A wrong choice would show a part of the password and send the login
// to another host, so it needs a clear winner.
func findHost(text string) (Address, error) {
	firstMark := strings.IndexAny(text+"/", "/?#")
	early := splitAt(text, strings.LastIndex(text[:firstMark], "@"))
	late := splitAt(text, strings.LastIndex(text, "@"))

	earlyRank := rankOf(early.Host)
	lateRank := rankOf(late.Host)
	if late == early || !strings.Contains(late.login, ":") {
		lateRank = noHost
	}

	isReversed := earlyRank == oneWord && rankOf(early.login) == ipAddress

	switch {
	case earlyRank == noHost && lateRank == noHost, isReversed:
		return Address{}, errors.New("the address has no host, or a wrong port; after rtsp://, write USER:PASSWORD@HOST:PORT/PATH")
	case lateRank == noHost, earlyRank >= max(lateRank, fullName):
		return early, nil
	case earlyRank < min(lateRank, fullName):
		return late, nil
	default:
		return Address{}, errors.New("the address is unclear: in a password, write / ? # as %2F %3F %23, and in a path, write @ as %40")
	}
}

// splitAt takes the index of the @ that ends the login, or -1.
func splitAt(text string, at int) Address {
	rest := text[at+1:]
	end := strings.IndexAny(rest+"/", "/?#")
	login := escapedByte.ReplaceAllStringFunc(text[:max(at, 0)], func(escaped string) string {
		plain, _ := url.PathUnescape(escaped) // the pattern has checked it
		return plain
	})

	return Address{Host: rest[:end], login: login, path: strings.ReplaceAll(rest[end:], " ", "%20")}
}

// How sure it is that a text is a host.
const (
	noHost = iota
	oneWord
	fullName
	ipAddress
)

func rankOf(host string) int {
	u, err := url.Parse("//" + host)
	if err != nil {
		return noHost
	}

	_, portErr := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16)
	_, ipErr := netip.ParseAddr(u.Hostname())

	switch name := u.Hostname(); {
	case portErr != nil, ipErr != nil && !hostName.MatchString(name):
		return noHost
	case ipErr == nil:
		return ipAddress
	case strings.Contains(name, "."), name == "localhost":
		return fullName
	default:
		return oneWord
	}
}

// URL returns the scheme and the host.
func (a Address) URL() *url.URL {
	u, err := url.Parse(a.Scheme + "://" + a.Host)
	if err != nil { // ParseAddress has refused it
		return &url.URL{}
	}

	return u
}

// hostPort adds the default port (RFC 7826, section 4.2).
func (a Address) hostPort() string {
	port := "554"
	if a.Scheme == "rtsps" {
		port = "322"
	}

	return net.JoinHostPort(a.URL().Hostname(), cmp.Or(a.URL().Port(), port))
}

// target is the address in a request. Like ffmpeg's, it always has a port.
func (a Address) target() string { return a.Scheme + "://" + a.hostPort() + a.path }

// redirectTo returns the address in a Location. The login and the pin stay with their host.
func (a Address) redirectTo(location string) (Address, error) {
	next, err := ParseAddress(location)
	if err != nil || (a.Scheme == "rtsps" && next.Scheme != "rtsps") {
		return Address{}, errBadRedirect
	}

	next.pin = ""
	if a.hasHostOf(next) {
		next.login = cmp.Or(a.login, next.login)
		next.pin = a.pin
	}

	return next, nil
}

func (a Address) hasHostOf(other Address) bool {
	return strings.EqualFold(a.URL().Hostname(), other.URL().Hostname())
}
