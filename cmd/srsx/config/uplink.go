package config

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"srsx/cluster/transport/pki"
	"srsx/lb"
	"srsx/proxy/transport/uplink"
)

// cutTLSScheme reads an entry of -upstream. A scheme has no case (RFC 3986 section 3.1).
func cutTLSScheme(text string) (host string, hasTLS bool) {
	scheme, host, found := strings.Cut(text, "://")
	if !found || !strings.EqualFold(scheme, "tls") {
		return text, false
	}

	return unbracket(strings.TrimSuffix(host, "/")), true
}

// checkUpstreamTLS refuses an -upstream that is plain although the operator seems to want TLS.
func (c *Config) checkUpstreamTLS() error {
	plain := slices.DeleteFunc(slices.Clone(c.Upstream), func(text string) bool {
		_, hasTLS := cutTLSScheme(text)
		return hasTLS
	})

	wantsTLS := len(plain) < len(c.Upstream) || c.UpstreamCA != ""
	if wantsTLS && len(plain) > 0 {
		return fmt.Errorf("upstream: the link to %s would be plain; with tls:// or -upstream-ca, write tls:// before each host", plain[0])
	}

	return nil
}

func (o Origin) checkTLS() error {
	if o.TLS && !o.isStatic() {
		return errors.New("tls: needs the lists rtmp, http and api with the origin's TLS ports; a heartbeat names only plain ones")
	}

	if o.TLS && len(o.SRT) > 0 {
		return errors.New("srt: cannot be used with tls: true, because SRT sends its stream id, and any key in it, in clear")
	}

	return nil
}

// encrypted returns the endpoints of a link with TLS. WebRTC encrypts its media itself. SRT is left
// out, because not even a passphrase covers its stream id.
func encrypted(plain lb.Endpoints) lb.Endpoints {
	secure := lb.Endpoints{RTC: plain.RTC}
	for _, p := range lb.OverTCP.Protocols() {
		for _, addr := range plain.Of(p) {
			secure = secure.With(p, append(secure.Of(p), uplink.WithTLS(addr)))
		}
	}

	return secure
}

func (c *Config) resolveUpstreamCA() error {
	if c.UpstreamCA == "" {
		return nil
	}

	roots, err := pki.ReadCertificates(c.UpstreamCA)
	if err != nil {
		return fmt.Errorf("upstream-ca: %w", err)
	}

	c.UpstreamRoots = x509.NewCertPool()
	for _, root := range roots {
		c.UpstreamRoots.AddCert(root)
	}

	return nil
}
