package rtspwire

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/textproto"
	"regexp"
	"slices"
	"strings"
)

// authParameter matches a name with a quoted or a bare value (RFC 7235, section 2.1).
var authParameter = regexp.MustCompile(`([\w-]+)\s*=\s*(?:"([^"]*)"|([^\s,]*))`)

// Ways to log in, the worst first. Some cameras offer SHA-256 and refuse it.
const (
	noLogin = iota
	basic
	digestSHA256
	digestMD5
)

// Login answers Basic (RFC 7617) and Digest (RFC 7616, section 3.4).
type Login struct {
	Secret string // USER:PASSWORD; may be empty

	way       int
	challenge map[string]string
	count     int // of requests with this nonce
}

// Read takes the best challenge of an answer, or its next nonce.
func (l *Login) Read(header textproto.MIMEHeader) {
	best := noLogin
	for _, offer := range header.Values("WWW-Authenticate") {
		way, challenge := parseChallenge(offer)
		if way > best {
			best = way
			l.use(way, challenge)
		}
	}

	for _, text := range header.Values("Authentication-Info") {
		_, info := parseChallenge(text)
		if info["nextnonce"] != "" && l.way > basic {
			l.challenge["nonce"] = info["nextnonce"]
			l.count = 0
		}
	}
}

func (l *Login) use(way int, challenge map[string]string) {
	if challenge["nonce"] != l.challenge["nonce"] {
		l.count = 0
	}

	l.way = way
	l.challenge = challenge
}

func parseChallenge(offer string) (way int, values map[string]string) {
	values = make(map[string]string)
	for _, found := range authParameter.FindAllStringSubmatch(offer, maxHeaders) {
		values[strings.ToLower(found[1])] = found[2] + found[3]
	}

	scheme, _, _ := strings.Cut(strings.ToLower(offer), " ")
	algorithm := strings.TrimSuffix(strings.ToLower(values["algorithm"]), "-sess")

	switch {
	case scheme == "basic":
		return basic, values
	case scheme == "digest" && (algorithm == "" || algorithm == "md5"):
		return digestMD5, values
	case scheme == "digest" && algorithm == "sha-256":
		return digestSHA256, values
	default:
		return noLogin, values
	}
}

// CanSign reports whether there are a secret and a challenge.
func (l *Login) CanSign() bool { return l.Secret != "" && l.way != noLogin }

// Sign returns the value of Authorization. It quotes each value but nc, as ffmpeg does.
func (l *Login) Sign(method, target string) string {
	user, password, _ := strings.Cut(l.Secret, ":")
	if l.way == basic {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	}

	c := l.challenge
	l.count++
	ownNonce := strings.ToLower(rand.Text()[:16])

	key := l.hash(user, c["realm"], password)
	if strings.HasSuffix(strings.ToLower(c["algorithm"]), "-sess") {
		key = l.hash(key, c["nonce"], ownNonce)
	}

	var more []string
	for _, name := range []string{"algorithm", "opaque"} {
		if value, isOffered := c[name]; isOffered {
			more = append(more, quoted(name, value))
		}
	}

	nonces := c["nonce"]
	if slices.Contains(strings.Fields(strings.ReplaceAll(c["qop"], ",", " ")), "auth") {
		nonces += fmt.Sprintf(":%08x:%s:auth", l.count, ownNonce)
		more = append(more, quoted("qop", "auth"), quoted("cnonce", ownNonce), fmt.Sprintf("nc=%08x", l.count))
	}

	response := l.hash(key, nonces, l.hash(method, target))
	fields := []string{quoted("username", user), quoted("realm", c["realm"]), quoted("nonce", c["nonce"]), quoted("uri", target), quoted("response", response)}

	return "Digest " + strings.Join(append(fields, more...), ", ")
}

// quoted escapes nothing, since cameras know no escapes.
func quoted(name, value string) string { return name + `="` + value + `"` }

func (l *Login) hash(parts ...string) string {
	digest := md5.New()
	if l.way == digestSHA256 {
		digest = sha256.New()
	}

	digest.Write([]byte(strings.Join(parts, ":")))
	return hex.EncodeToString(digest.Sum(nil))
}
