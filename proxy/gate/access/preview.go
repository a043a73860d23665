package access

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
)

// A preview is a signed address for a token that may change the rules anyway. It passes the rules,
// stream keys and hooks of one stream. It has the parameters of any signed address, so HLS links keep it.
// Its signature starts with the digest of that token, unless the caller needed none.
const previewing = "preview"

// SignPreview returns the query that lets an operator play a stream until a time, or until the API
// token is removed. token may be empty.
func (g *Guard) SignPreview(stream lb.Stream, until time.Time, token string) string {
	if token != "" {
		token = g.digestOfToken(token)
	}

	signature := signatureOf(g.previewSecret(), previewing+token, until.Unix(), identify.Canonical(stream))
	return fmt.Sprintf("expires=%d&sign=%s%s", until.Unix(), token, signature)
}

// tokenOfPreview returns the digest at the start of a signature, or "".
func tokenOfPreview(signature string) string {
	if len(signature) != tokenDigestSize+2*sha256.Size {
		return ""
	}
	return signature[:tokenDigestSize]
}

// previewSecret returns "" if there is none.
func (g *Guard) previewSecret() string {
	if g.peers.PreviewKey == nil {
		return ""
	}
	key := g.peers.PreviewKey()
	return string(key[:])
}

func (c *check) isPreview() bool { return c.grant.By == proxy.ByPreview }

// applyPreview admits a client that has a preview. It fails only for one whose token is gone.
func (c *check) applyPreview() error {
	r := c.request
	isCurrent := time.Since(time.Unix(c.expires, 0)) <= c.grace
	if r.Publish || r.Unclear != nil || c.signature == "" || !isCurrent {
		return nil //nolint:nilerr // such a request is no preview, and the rules decide on it
	}

	token := tokenOfPreview(c.signature)
	signed := credentials{expires: c.expires, signature: c.signature[len(token):]}
	secret := c.guard.previewSecret()
	if secret == "" || !signed.isSigned([]string{secret}, c.own, previewing+token) {
		return nil
	}
	if token != "" && !c.guard.hasToken(token) {
		return errors.New("access: the token of the preview was removed")
	}

	c.admitBy(proxy.ByPreview, time.Unix(c.expires, 0).UTC())
	c.grant.Token = token
	return nil
}
