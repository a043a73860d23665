package access

import (
	"fmt"
	"time"

	"srsx/lb"
	"srsx/proxy/session/identify"
)

// A preview is a signed address for a token that may change the rules anyway. It passes the rules,
// stream keys and hooks of one stream. It has the parameters of any signed address, so HLS links keep it.
const previewing = "preview"

// SignPreview returns the query that lets an operator play a stream until a time.
func (g *Guard) SignPreview(stream lb.Stream, until time.Time) string {
	signature := signatureOf(g.previewSecret(), previewing, until.Unix(), identify.Canonical(stream))
	return fmt.Sprintf("expires=%d&sign=%s", until.Unix(), signature)
}

// previewSecret returns "" if there is none.
func (g *Guard) previewSecret() string {
	if g.peers.PreviewKey == nil {
		return ""
	}
	key := g.peers.PreviewKey()
	return string(key[:])
}

func (c *check) isPreview() bool {
	r := c.request
	isCurrent := time.Since(time.Unix(c.expires, 0)) <= c.grace
	if r.Publish || r.Unclear != nil || c.signature == "" || !isCurrent {
		return false
	}
	secret := c.guard.previewSecret()
	return secret != "" && c.isSigned([]string{secret}, c.own, previewing)
}
