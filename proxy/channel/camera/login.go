package camera

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/headers"
	"github.com/bluenviron/gortsplib/v5/pkg/liberrors"
)

// offersQOP matches a challenge whose qop lists "auth".
var offersQOP = regexp.MustCompile(`(?i)\bqop=("([^"]*,)? *)?auth *([",]|$)`)

// login answers Digest (RFC 7616, section 3.4) in place of gortsplib, which knows no qop and keeps its first
// nonce for ever. gortsplib still decides which requests are signed, and answers Basic.
type login struct {
	user       *url.Userinfo
	isAccepted atomic.Bool // the password is known to be right

	// Only the client's goroutine uses these.
	isSigned  bool // the last request
	challenge *headers.Authenticate
	hasQOP    bool
	count     int // of requests with this challenge
}

// ask makes a request. If the camera refuses a password that it has accepted, its nonce has expired, and
// ask repeats the request once.
func (l *login) ask(request func() error) error {
	err := request()
	status, _ := errors.AsType[liberrors.ErrClientBadStatusCode](err)
	if status.Code == base.StatusUnauthorized && l.isAccepted.Load() {
		return request()
	}

	return err
}

// read takes the challenge of a refusal. It prefers MD5, because some cameras offer SHA-256 and refuse it.
func (l *login) read(response *base.Response) {
	if !l.isSigned { // also after a redirect
		l.isAccepted.Store(false)
		l.challenge = nil
	} else if response.StatusCode == base.StatusOK {
		l.isAccepted.Store(true)
	}

	for _, offer := range response.Header["WWW-Authenticate"] {
		var challenge headers.Authenticate
		err := challenge.Unmarshal(base.HeaderValue{offer})
		if err != nil || challenge.Method != headers.AuthMethodDigest {
			continue
		}

		if l.challenge == nil || l.challenge.Nonce != challenge.Nonce {
			l.count = 0
		}
		l.challenge = &challenge
		l.hasQOP = offersQOP.MatchString(offer)
		if l.usesMD5() {
			return
		}
	}
}

func (l *login) sign(request *base.Request) {
	_, l.isSigned = request.Header["Authorization"]
	if !l.isSigned || l.challenge == nil {
		return
	}

	c := l.challenge
	nonces := c.Nonce
	var qop string
	if l.hasQOP {
		l.count++
		own := rand.Text()
		nonces += fmt.Sprintf(":%08x:%s:auth", l.count, own)
		qop = fmt.Sprintf(", qop=auth, nc=%08x, cnonce=%q", l.count, own)
	}

	password, _ := l.user.Password()
	uri := request.URL.CloneWithoutCredentials().String()
	answer := headers.Authorization{
		Method: c.Method, Username: l.user.Username(), Realm: c.Realm, Nonce: c.Nonce, URI: uri, Opaque: c.Opaque, Algorithm: c.Algorithm,
		Response: l.hash(l.hash(l.user.Username(), c.Realm, password), nonces, l.hash(string(request.Method), uri)),
	}
	request.Header["Authorization"] = base.HeaderValue{answer.Marshal()[0] + qop}
}

func (l *login) usesMD5() bool {
	return l.challenge.Algorithm == nil || *l.challenge.Algorithm == headers.AuthAlgorithmMD5
}

func (l *login) hash(parts ...string) string {
	text := []byte(strings.Join(parts, ":"))
	if l.usesMD5() {
		return fmt.Sprintf("%x", md5.Sum(text))
	}

	return fmt.Sprintf("%x", sha256.Sum256(text))
}
