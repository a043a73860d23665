package rtmp

import (
	"cmp"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// These errors quote nothing, since the server's text has the user and may have the response.
var (
	errNoLogin    = errors.New("the server asks for a login: write the address as rtmp://USER:PASSWORD@HOST/APP/NAME")
	errWrongLogin = errors.New("the server refuses the user or the password")
)

var loginScheme = regexp.MustCompile(`authmod=(adobe|llnw)\b`)

// login is the authentication of Adobe Media Server, Wowza and Limelight. It has no specification, so
// ffmpeg is the reference. It takes three connections: the server refuses the first and names its scheme,
// refuses the second and sends a challenge for the user, and accepts the third, which has the response.
type login struct {
	user     *url.Userinfo // nil if the address has none
	query    string        // follows the app and the tcUrl of the next connection
	response string        // in that query; empty before the challenge
}

// answer prepares the next connection to an app after a refusal with this scheme and description.
func (l *login) answer(scheme, description, app string) error {
	_, challenge, isChallenge := strings.Cut(description, "?reason=needauth")
	isRepeat := l.query != "" && !isChallenge
	switch {
	case l.user == nil:
		return errNoLogin
	case l.response != "", isRepeat:
		return errWrongLogin
	}

	l.query = "?authmod=" + scheme + "&user=" + l.user.Username()
	if !isChallenge {
		return nil
	}

	fields := make(map[string]string)
	for pair := range strings.SplitSeq(challenge, "&") {
		name, value, _ := strings.Cut(pair, "=") // the values are base64, and not escaped
		fields[name] = value
	}

	var nonce [4]byte
	_, _ = rand.Read(nonce[:]) // never fails
	if scheme == "adobe" {
		l.answerAdobe(fields, hex.EncodeToString(nonce[:]))
	} else {
		l.answerLimelight(fields, hex.EncodeToString(nonce[:]), app)
	}
	return nil
}

func (l *login) answerAdobe(challenge map[string]string, nonce string) {
	digest := func(text string) string {
		sum := md5.Sum([]byte(text))
		return base64.StdEncoding.EncodeToString(sum[:])
	}

	password, _ := l.user.Password()
	secret := digest(l.user.Username() + challenge["salt"] + password)
	l.response = digest(secret + cmp.Or(challenge["opaque"], challenge["challenge"]) + nonce)

	l.query += "&challenge=" + nonce + "&response=" + l.response
	if challenge["opaque"] != "" {
		l.query += "&opaque=" + challenge["opaque"]
	}
}

// answerLimelight computes HTTP's digest (RFC 2617, section 3.2.2) with a fixed realm and method.
func (l *login) answerLimelight(challenge map[string]string, nonce, app string) {
	const realm, method, count = "live", "publish", "00000001"
	digest := func(parts ...string) string {
		sum := md5.Sum([]byte(strings.Join(parts, ":")))
		return hex.EncodeToString(sum[:])
	}

	if !strings.Contains(app, "/") {
		app += "/_definst_"
	}
	password, _ := l.user.Password()
	secret := digest(l.user.Username(), realm, password)
	l.response = digest(secret, challenge["nonce"], count, nonce, "auth", digest(method, "/"+app))

	l.query += fmt.Sprintf("&nonce=%s&cnonce=%s&nc=%s&response=%s", challenge["nonce"], nonce, count, l.response)
}
