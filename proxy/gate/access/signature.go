package access

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/identify"
)

// maxExpires is in the year 5138. A larger value is a mistake that would make an address permanent.
const maxExpires = 100_000_000_000

// signatureOf returns the HMAC-SHA256 of a text such as "play:1767225600:/live/cam", in hexadecimal.
// Operators' programs compute it too: do not change it.
func signatureOf(secret, purpose string, expires int64, s lb.Stream) string {
	if s.VHost == lb.DefaultVHost {
		s.VHost = ""
	}

	mac := hmac.New(sha256.New, []byte(secret))
	_, _ = fmt.Fprintf(mac, "%s:%d:%s/%s/%s", purpose, expires, s.VHost, s.App, s.Name) // never fails
	return hex.EncodeToString(mac.Sum(nil))
}

// Sign returns the query that lets a client publish or play a stream until a time. It fails if no
// rule for the stream has secrets.
func (g *Guard) Sign(stream lb.Stream, publish bool, until time.Time) (string, error) {
	stream = identify.Canonical(stream)
	direction := directionOf(publish)
	for _, rule := range g.policy.Load().of(publish).reachable(stream) {
		if len(rule.Secrets) > 0 {
			return fmt.Sprintf("expires=%d&sign=%s", until.Unix(), signatureOf(rule.Secrets[0], direction, until.Unix(), stream)), nil
		}
	}
	return "", fmt.Errorf("no %s rule for %s has secrets: add access: {%[1]s: [{secrets: SECRET}]} to the configuration file and send SIGHUP",
		direction, stream.Short())
}

func (c credentials) isSigned(secrets []string, stream lb.Stream, direction string) bool {
	return slices.ContainsFunc(secrets, func(secret string) bool {
		return hmac.Equal([]byte(c.signature), []byte(signatureOf(secret, direction, c.expires, stream)))
	})
}
