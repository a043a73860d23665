// Package sdp rewrites the addresses and sources in session descriptions (RFC 8866) and trickle ICE fragments
// (RFC 8840). It edits lines instead of parsing, so that every other byte is preserved.
package sdp

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"srsx/proxy"
)

// ErrNotSDP is the error of [Check].
var ErrNotSDP = proxy.Refusal{Status: http.StatusBadRequest, Reason: "not a session description"}

// maxSections bounds the media sections of a description. WHIP and WHEP use two or three, and each
// takes a kilobyte or more when it is parsed or gets candidates.
const maxSections = 256

// Credentials authenticate an ICE agent (RFC 8445 section 5.3).
type Credentials struct {
	Ufrag    string
	Password string
}

// RFC 8839 section 5.4, and the URL alphabet of base64, which SRS accepts too.
var (
	validUfrag    = regexp.MustCompile(`^[a-zA-Z0-9+/_-]{4,256}$`)
	validPassword = regexp.MustCompile(`^[a-zA-Z0-9+/_=-]{22,256}$`)
)

// Candidate is an ICE host candidate: UDP, or passive TCP (RFC 6544).
type Candidate struct {
	Addr netip.AddrPort
	TCP  bool
}

// Check requires a session description with media and ICE credentials. It validates nothing else,
// because origins differ in what they accept.
func Check(b []byte) error {
	if !bytes.HasPrefix(b, []byte("v=")) || bytes.IndexByte(b, 0) >= 0 {
		return ErrNotSDP
	}
	media := false
	for line := range bytes.Lines(b) {
		text := trim(line)
		if len(text) > 0 && (len(text) < 2 || text[1] != '=') {
			return fmt.Errorf("%w: a line that is not x=", ErrNotSDP)
		}
		media = media || bytes.HasPrefix(text, []byte("m="))
	}
	if !media {
		return fmt.Errorf("%w: no media", ErrNotSDP)
	}
	if bytes.Count(b, []byte("\nm=")) > maxSections {
		return fmt.Errorf("%w: over %d media sections", ErrNotSDP, maxSections)
	}
	if _, ok := CredentialsOf(b); !ok {
		return fmt.Errorf("%w: no ice-ufrag and ice-pwd", ErrNotSDP)
	}
	return nil
}

// CredentialsOf returns the first credentials in b. WHIP bundles all media on one transport.
func CredentialsOf(b []byte) (c Credentials, ok bool) {
	for line := range bytes.Lines(b) {
		text := trim(line)
		if value, found := bytes.CutPrefix(text, []byte("a=ice-ufrag:")); found && c.Ufrag == "" {
			c.Ufrag = string(value)
		}
		if value, found := bytes.CutPrefix(text, []byte("a=ice-pwd:")); found && c.Password == "" {
			c.Password = string(value)
		}
	}
	return c, validUfrag.MatchString(c.Ufrag) && validPassword.MatchString(c.Password)
}

// WithCandidates replaces the candidates of each section with ours. If b has no candidates, ours go
// at the end of the first media section that is not rejected.
func WithCandidates(b []byte, ours []Candidate) []byte {
	block := appendCandidates(nil, ours, lineEnding(b))
	out := make([]byte, 0, len(b)+len(block))
	done := make(map[int]bool) // sections that have ours
	section := 0
	open := false
	end := -1
	for line := range bytes.Lines(b) {
		if isMedia(line) {
			section++
			if end < 0 && open {
				end = len(out)
			}
			open = open || !isRejected(line)
		}
		if !isCandidate(line) {
			out = append(out, line...)
			continue
		}
		if !done[section] && len(done) < maxSections {
			done[section] = true
			out = append(out, block...)
		}
	}
	if len(done) > 0 {
		return out
	}
	if end < 0 {
		if len(out) > 0 && out[len(out)-1] != '\n' {
			out = append(out, lineEnding(b)...)
		}
		end = len(out)
	}
	return slices.Insert(out, end, block...)
}

// appendCandidates prefers earlier candidates, and UDP to TCP (RFC 8445 section 5.1.2.1, RFC 6544
// section 4.2).
func appendCandidates(b []byte, list []Candidate, end string) []byte {
	const (
		hostUDP, hostTCP = 126 << 24, 90 << 24 // type preference
		passive          = 4 << 13             // direction preference of RFC 6544
		component        = 256 - 1
	)
	for i, c := range list {
		other := max(0x1fff-i, 0)
		kind := "udp"
		priority := hostUDP | (0xffff-i)<<8 | component
		tail := ""
		if c.TCP {
			kind = "tcp"
			priority = hostTCP | (passive|other)<<8 | component
			tail = " tcptype passive"
		}
		b = fmt.Appendf(b, "a=candidate:%d 1 %s %d %s %d typ host%s generation 0%s",
			i+1, kind, priority, c.Addr.Addr().Unmap().WithZone(""), c.Addr.Port(), tail, end)
	}
	return b
}

// WithoutAddresses removes the client's addresses, so that the origin cannot bypass the proxy.
// Candidates are dropped, and m=, c= and a=rtcp get placeholders (RFC 8840 section 4.1.1).
func WithoutAddresses(b []byte) []byte {
	out := make([]byte, 0, len(b))
	for line := range bytes.Lines(b) {
		text := trim(line)
		rest := line[len(text):]
		switch {
		case isCandidate(line),
			bytes.HasPrefix(text, []byte("a=remote-candidates:")),
			bytes.Equal(text, []byte("a=end-of-candidates")):
		case bytes.HasPrefix(text, []byte("c=IN IP6 ")):
			out = append(append(out, "c=IN IP6 ::"...), rest...)
		case bytes.HasPrefix(text, []byte("c=")):
			out = append(append(out, "c=IN IP4 0.0.0.0"...), rest...)
		case bytes.HasPrefix(text, []byte("a=rtcp:")):
			out = append(append(out, "a=rtcp:9 IN IP4 0.0.0.0"...), rest...)
		case isMedia(line) && !isRejected(line):
			out = append(discardPort(out, text), rest...)
		default:
			out = append(out, line...)
		}
	}
	return out
}

// WithoutSources removes the lines that name RTP sources (RFC 5576) and simulcast layers (RFC 8851, RFC 8853).
func WithoutSources(b []byte) []byte {
	out := make([]byte, 0, len(b))
	for line := range bytes.Lines(b) {
		switch name, _, _ := bytes.Cut(line, []byte(":")); string(name) {
		case "a=ssrc", "a=ssrc-group", "a=rid", "a=simulcast":
		default:
			out = append(out, line...)
		}
	}
	return out
}

// CandidatesOf returns the candidates of all sections, each in the form "candidate:...".
func CandidatesOf(b []byte) (candidates []string) {
	for line := range bytes.Lines(b) {
		if isCandidate(line) {
			candidates = append(candidates, strings.TrimPrefix(string(trim(line)), "a="))
		}
	}
	return candidates
}

// discardPort appends an m= line with its port set to 9.
func discardPort(out, text []byte) []byte {
	fields := bytes.SplitN(text, []byte(" "), 3)
	if len(fields) < 3 {
		return append(out, text...)
	}
	out = append(append(out, fields[0]...), " 9 "...)
	return append(out, fields[2]...)
}

func isCandidate(line []byte) bool { return bytes.HasPrefix(line, []byte("a=candidate:")) }

func isMedia(line []byte) bool { return bytes.HasPrefix(line, []byte("m=")) }

// isRejected reports whether an m= line has port 0: the section is unused or bundle-only.
func isRejected(line []byte) bool {
	fields := bytes.Fields(line)
	if len(fields) < 2 {
		return true
	}
	port, err := strconv.Atoi(string(fields[1]))
	return err == nil && port == 0
}

func trim(line []byte) []byte { return bytes.TrimRight(line, "\r\n") }

func lineEnding(b []byte) string {
	if at := bytes.IndexByte(b, '\n'); at > 0 && b[at-1] != '\r' {
		return "\n"
	}
	return "\r\n"
}

// NewCredentials returns random credentials.
func NewCredentials() Credentials {
	var b [24]byte
	_, _ = rand.Read(b[:]) // never fails
	text := hex.EncodeToString(b[:])
	return Credentials{Ufrag: text[:16], Password: text[16:]}
}

// FirstMedia returns the m= and a=mid lines of the first media section.
func FirstMedia(fragment []byte) string {
	media := ""
	mid := ""
	for line := range strings.Lines(string(fragment)) {
		line = strings.TrimRight(line, "\r\n")
		if media == "" && strings.HasPrefix(line, "m=") {
			media = line + "\r\n"
		}
		if media != "" && mid == "" && strings.HasPrefix(line, "a=mid:") {
			mid = line + "\r\n"
		}
	}
	return media + mid
}
