package access

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// maxExpires is in the year 5138. A larger value is a mistake that would make an address permanent.
const maxExpires = 100_000_000_000

// signatureOf returns the HMAC-SHA256 of a text such as "play:1767225600:/live/cam", in hexadecimal.
// Operators' programs compute it too: do not change it.
func signatureOf(secret, purpose string, expires int64, s lb.Stream) string {
	mac := hmac.New(sha256.New, []byte(secret))
	_, _ = fmt.Fprintf(mac, "%s:%d:%s", purpose, expires, proxy.StreamURL(s)) // never fails
	return hex.EncodeToString(mac.Sum(nil))
}

// Sign returns the query that lets a client publish or play a stream until a time. It fails if no
// rule for the stream has secrets.
func (g *Guard) Sign(stream lb.Stream, publish bool, until time.Time) (string, error) {
	stream, direction := canonical(stream), directionOf(publish)
	for _, rule := range reachable(g.config.Load().rules(direction), stream, literally) {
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

// A pull's proof is EXPIRES-MAC-MAC-..., with one MAC for each key or secret that upstream may know.
const (
	pullTTL     = 5 * time.Minute // at least; allows for clocks that differ
	pullMACSize = 20              // hexadecimal digits
	maxPullMACs = 8               // an SRT stream id has 512 bytes
)

func pullMAC(secret string, expires int64, s lb.Stream) string {
	return signatureOf(secret, "pull", expires, s)[:pullMACSize]
}

// SignPull adds to a query the proof that this peer may play the stream. A peer of the same cluster
// accepts it from any network. Another peer accepts it in place of a key or secret that both know.
// A peer without play rules proves nothing, because it does not check its viewers.
func (g *Guard) SignPull(stream lb.Stream, query string) string {
	stream, rules := canonical(stream), g.config.Load().Play
	secrets := g.clusterKeys()
	for _, rule := range append(reachable(rules, stream, literally), reachable(rules, stream, byStem)...) {
		own := slices.Concat(rule.Secrets, rule.Keys)
		for _, secret := range own[:min(len(own), 2)] { // the old and the new one of a rotation
			if len(secrets) < maxPullMACs && !slices.Contains(secrets, secret) {
				secrets = append(secrets, secret)
			}
		}
	}
	if len(rules) == 0 || len(secrets) == 0 {
		return query
	}
	expires := time.Now().Truncate(pullTTL).Add(2 * pullTTL).Unix() // in steps, so that upstream's caches work
	proof := []string{proxy.PullParameter + "=" + strconv.FormatInt(expires, 10)}
	for _, secret := range secrets {
		proof = append(proof, pullMAC(secret, expires, stream))
	}
	pairs := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		return pair == "" || strings.HasPrefix(pair, proxy.PullParameter+"=") // of an edge further down
	})
	return strings.Join(append(pairs, strings.Join(proof, "-")), "&")
}

func (c credentials) provesPull(stream lb.Stream, secrets []string) bool {
	parts := strings.SplitN(c.pull, "-", 1+maxPullMACs)
	expires, err := strconv.ParseInt(parts[0], 10, 64)
	return err == nil && time.Now().Unix() <= expires &&
		slices.ContainsFunc(secrets, func(secret string) bool { return containsSecret(parts[1:], pullMAC(secret, expires, stream)) })
}

// clusterKeys returns the cluster's key, or nothing for a single peer.
func (g *Guard) clusterKeys() []string {
	if g.peers.Key == nil {
		return nil
	}
	key := g.peers.Key()
	return []string{string(key[:])}
}
