package access

import (
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
)

// credentials are what a client presents. Of a repeated parameter, the first counts.
type credentials struct {
	proof // of pull

	keys      []keyDigest // from the query and the bearer token
	expires   int64       // Unix seconds
	signature string      // in lower case
	pull      string      // see [Guard.SignPull]
}

func credentialsOf(r proxy.Request) (c credentials) {
	for _, key := range []string{identify.Parameter(r.Query, "key"), r.Bearer} {
		if key != "" {
			c.keys = append(c.keys, digestOf(key))
		}
	}
	c.expires, _ = strconv.ParseInt(identify.Parameter(r.Query, "expires"), 10, 64) // if invalid, the signature does not match
	c.signature = strings.ToLower(identify.Parameter(r.Query, "sign"))
	c.pull = identify.Parameter(r.Query, PullParameter)
	c.proof = parseProof(c.pull)
	return c
}

// Credentials returns the parameters of a viewer's query that [Guard.CheckLink] needs, escaped. A hook may read any
// parameter, and is asked again for the next show and in doubt.
func (g *Guard) Credentials(query string) string {
	if g.peers.HooksDecide != nil && g.peers.HooksDecide() {
		return strings.ReplaceAll(strings.Trim(ownQuery(query), "&"), `"`, "%22") // it may go into a quoted attribute
	}

	if !g.HasRules(false) && tokenOfPreview(identify.Parameter(query, "sign")) == "" {
		return ""
	}

	return CredentialsIn(query)
}

// CredentialsIn returns the parameters of a query that the rules read, escaped.
func CredentialsIn(query string) string {
	found := url.Values{}
	for _, name := range []string{"key", "expires", "sign"} {
		if value := identify.Parameter(query, name); value != "" {
			found.Set(name, value)
		}
	}
	return found.Encode()
}

// ShowsCredentials reports whether a request has anything that a rule or lock may accept. Nothing is verified.
func ShowsCredentials(r *proxy.Request) bool {
	return r.KeyID != "" || r.Bearer != "" || CredentialsIn(r.Query) != ""
}

// Revocable returns the stream key in a viewer's query, or the token's digest of its preview, or "". Neither
// has been verified.
func (*Guard) Revocable(query string) string {
	return streamkey.Find(identify.Parameter(query, "key")) + tokenOfPreview(identify.Parameter(query, "sign"))
}

func (c credentials) hasKey(r *rule) bool {
	return slices.ContainsFunc(c.keys, func(key keyDigest) bool { return r.keys[key] })
}

// credentialPattern matches a credential in a URL, also in one that is escaped or mistyped.
var credentialPattern = regexp.MustCompile(`(?i)((?:key|sign|` + PullParameter + `)(?:=|%3D))[^&,/\s"]+`)

const redacted = "..."

// Redact removes credentials from a text with URLs. Without rules it removes only stream keys.
func (g *Guard) Redact(text string) string {
	text = streamkey.Hide(text)
	if !strings.ContainsAny(text, "=%") || g.isOpen() {
		return text
	}
	return credentialPattern.ReplaceAllString(text, "${1}"+redacted)
}

// RedactStream returns the name to log for a refused client. People type cam&key=K for cam?key=K,
// and put a bare key into an encoder's field "stream key".
func (g *Guard) RedactStream(s lb.Stream) lb.Stream {
	if g.hasSecret(s) {
		return lb.Stream{VHost: s.VHost, App: redacted, Name: redacted} // a part of the secret may be in each
	}

	s.App = g.Redact(s.App)
	s.Name = g.Redact(s.Name)
	current := g.policy.Load()
	name := digestOf(s.Name)
	if current.publish.keys[name] || current.play.keys[name] {
		s.Name = redacted
	}
	return s
}

// HoldsKey reports whether a text is a key of the rules, or has a credential that Redact would remove.
func (g *Guard) HoldsKey(text string) bool {
	name := lb.Stream{Name: text}
	return g.RedactStream(name) != name
}
