//go:build full

package spelling

import (
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"unicode"
)

// mutation changes an address in a way that some parser may undo.
type mutation struct {
	kind  string
	apply func(*speller)
}

var mutations = []mutation{
	{"separator", (*speller).separator},
	{"text after", (*speller).textAfter},
	{"text before", (*speller).textBefore},
	{"dots", (*speller).dots},
	{"definst", (*speller).definst},
	{"escape", (*speller).escape},
	{"case", (*speller).letterCase},
	{"extension", (*speller).extension},
	{"vhost", (*speller).vhost},
	{"bytes", (*speller).oddBytes},
	{"parameter", (*speller).parameter},
	{"unknown key", (*speller).unknownKey},
	{"boundary", (*speller).boundary},
	{"length", (*speller).length},
}

var separators = []string{"/", "/", "//", `\`, "?", "?", "#", "&", ";", ",", "=", ":", " ", "\t", "\n", "\x00"}

// speller is an address that mutations change.
type speller struct {
	address

	random *rand.Rand
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func (s *speller) oneOf(texts ...string) string { return pick(s.random, texts) }

// part picks the app, the name, or the file if there is one.
func (s *speller) part() *string {
	parts := []*string{&s.app, &s.name, &s.name}
	if s.file != "" {
		parts = append(parts, &s.file)
	}
	return pick(s.random, parts)
}

// insert puts text at the start or the end of a part, and sometimes after its first byte.
func (s *speller) insert(text string) {
	part := s.part()
	at := pick(s.random, []int{0, 0, len(*part), len(*part), min(1, len(*part))})
	*part = (*part)[:at] + text + (*part)[at:]
}

func (s *speller) separator() { s.insert(s.oneOf(separators...)) }

func (s *speller) textAfter() {
	*s.part() += s.oneOf(separators...) + s.oneOf("x", "x/y", "x=/open", "open", "é", "x.flv", "/live/open")
}

func (s *speller) textBefore() {
	part := s.part()
	*part = s.oneOf("x", "open", "x?y=", "x#", "live", "é") + s.oneOf(separators...) + *part
}

func (s *speller) dots() {
	part := s.part()
	if s.random.IntN(2) == 0 {
		*part = s.oneOf("./", "x/../", "open/../", "%2e/", "x/%2E%2E/", "x/..%2f", `x\..\`, "../live/", ".") + *part
		return
	}
	*part += s.oneOf(".", "..", ".x", ".1", ".x/y", ".x/é", "./", "/.", "/x/..", ".preview", ".x.y")
}

func (s *speller) definst() {
	s.insert(s.oneOf("/_definst_", "/_definst_", "_definst_/", "/_definst_/", "/_def/_definst_inst_", "/_DEFINST_"))
}

// escape rewrites a separator or a byte of a part. Digits stay, so that the origin's record keeps the number.
func (s *speller) escape() {
	format := s.oneOf("%%%02x", "%%%02X", "%%%02X", "%%25%02X", `\u%04x`)
	part := s.part()
	if *part == "" || s.random.IntN(3) == 0 {
		*part += fmt.Sprintf(format, s.oneOf(separators...)[0]) + s.oneOf("", "x")
		return
	}
	at := s.random.IntN(len(*part))
	for at > 0 && unicode.IsDigit(rune((*part)[at])) {
		at--
	}
	*part = (*part)[:at] + fmt.Sprintf(format, (*part)[at]) + (*part)[at+1:]
}

func (s *speller) letterCase() {
	part := s.part()
	*part = strings.ToUpper(*part)
}

// extension adds one, or changes the one that a dotted name has.
func (s *speller) extension() {
	part := s.part()
	if s.random.IntN(3) == 0 {
		*part = strings.TrimSuffix(*part, path.Ext(*part))
	}
	*part += s.oneOf("", ".flv", ".ts", ".m3u8", ".mp4", ".mp", ".aac", ".FLV", ".flv.flv", ".m3u8.ts", "-1.ts")
}

// vhost respells the host, and may move it to another place in the address.
func (s *speller) vhost() {
	host := s.host
	host = s.oneOf(host, host, host, host+":1935", host+".", strings.ToUpper(host), "user@"+host, host+"@other.test",
		" "+host, "["+host+"]", "__defaultVhost__", "other.test", vhost)
	s.host = s.oneOf(defaultHost, defaultHost, vhost)
	switch s.random.IntN(7) {
	case 0:
		s.params = append(s.params, s.oneOf("vhost=", "domain=", "VHOST=", "%76host=", "x,vhost=")+host)
	case 1:
		s.params = append(s.params, "vhost="+s.oneOf("", "other.test", vhost), s.oneOf("vhost=", "domain=")+host)
	case 2:
		*s.part() += s.oneOf("...vhost...", "?vhost=", "?domain=") + host
	case 3:
		s.app = host + "/" + s.app
	default:
		s.host = host
	}
}

// oddBytes adds bytes outside ASCII, which send some parsers down another path, or respells the é.
func (s *speller) oddBytes() {
	odd := s.oneOf("é", "\xff", "\xc0\xaf", "\u00a0", "\ufeff", "\uff0f", "%", "+")
	choice := s.random.IntN(4)
	switch {
	case choice == 0:
		s.params = append(s.params, "x="+odd)
	case choice == 1 && strings.HasPrefix(s.name, "caf"):
		other := s.oneOf("é", "%C3%A9", "%c3%a9", "e\u0301", "\xe9")
		s.name = strings.NewReplacer("é", other, "%C3%A9", other).Replace(s.name)
	default:
		s.insert(odd)
	}
}

// parameter repeats a parameter that a form has, or shifts those that follow.
func (s *speller) parameter() {
	name := s.name
	if s.random.IntN(2) == 0 {
		s.name = "spare"
	}
	s.params = append(s.params, s.oneOf("stream="+name, "x=/"+name, "x=y=stream="+name, "x,stream,"+name, "x;stream="+name,
		"r="+s.app+"/"+name, "app="+s.app, "x", "=", "key=", "key=wrong", "hls_ctx=x", "srsx=x", "srsxpull=x"))
}

// unknownKey adds a key that the peer may not know, and by which an origin may choose a stream or a direction.
// SRT reserves all keys of one letter.
func (s *speller) unknownKey() {
	letter := string(rune('a' + s.random.IntN(26)))
	key := s.oneOf(letter, letter, strings.ToUpper(letter), "bmd_uuid", "bmd_name", "mode", "path", "name", "streamid")
	value := s.oneOf(s.path(), s.path(), s.name, "publish", "request", "1")

	s.params = append(s.params, key+"="+value)
	if value == s.path() {
		s.name = "spare"
	}
}

// boundary moves the slash between the app and the name.
func (s *speller) boundary() {
	whole := s.app + "/" + s.name
	switch s.random.IntN(4) {
	case 0:
		s.app, s.name, _ = strings.Cut(whole, "/")
	case 1:
		s.app = s.oneOf("", "/", ".")
		s.name = whole
	case 2:
		s.app = whole
		s.name = s.oneOf("", "/", ".", "?x", "_definst_")
	default:
		s.app = strings.Replace(s.app, "/", s.oneOf("//", "%2F", "?x=/", `\`), 1) + s.oneOf("", "/")
	}
}

// length pads a part, so that it is whole again if nginx-rtmp cuts off the last byte.
func (s *speller) length() {
	part := s.part()
	padding := strings.Repeat(s.oneOf("/", " "), max(0, nginxLimit-len(*part)))
	*part = s.oneOf(padding+*part, *part+padding) + "x"
}
