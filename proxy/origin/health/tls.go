package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"srsx/lb"
	"srsx/proxy/transport/uplink"
)

// rtmpVersion is the first byte of a server's handshake (RTMP 1.0 section 5.2.2).
const rtmpVersion = 3

// checkEncrypted is Check for an origin with TLS. Each port may have a certificate of its own. It asks
// them all at once, because the handshakes would add up to a probe's timeout on a long line.
func (c Checker) checkEncrypted(ctx context.Context, o lb.Origin) error {
	var failures [lb.ProtocolCount]error
	var checks sync.WaitGroup

	for _, port := range (lb.OverTCP | lb.IsStandard).Protocols() {
		checks.Go(func() {
			if err := c.checkEncryptedPort(ctx, o, port); err != nil {
				failures[port] = fmt.Errorf("probe %s port: %w", port, err)
			}
		})
	}
	checks.Wait()

	// As without TLS, a closed HTTP port alone takes no origin down.
	if !errors.As(failures[lb.HTTP], new(uplink.CertificateError)) {
		failures[lb.HTTP] = nil
	}

	return cmp.Or(failures[:]...)
}

func (c Checker) checkEncryptedPort(ctx context.Context, o lb.Origin, port lb.Protocol) error {
	endpoint := firstTCP(o.Endpoints.Of(port))

	switch {
	case endpoint == "":
		return nil
	case port == lb.API:
		_, err := c.checkAPI(ctx, endpoint)
		return err
	case port == lb.RTMP && len(o.Endpoints.API) == 0:
		return c.checkRTMP(ctx, o)
	default:
		return c.CheckPort(ctx, endpoint)
	}
}

// checkNotTLSOnly fails only if it has seen that the RTMP port wants TLS. While that port is open to
// plain clients, the origin still serves publishers and pulls.
func (c Checker) checkNotTLSOnly(ctx context.Context, o lb.Origin) error {
	if err := c.checkRTMP(ctx, o); errors.Is(err, uplink.ErrTLSOnly) {
		return fmt.Errorf("probe media port: %w", err)
	}

	return nil
}

// offersTLS reports whether a plain endpoint shows a certificate.
func (c Checker) offersTLS(ctx context.Context, endpoint string) bool {
	if uplink.HasTLS(endpoint) {
		return false
	}

	err := c.CheckPort(ctx, uplink.WithTLS(endpoint))
	return err == nil || errors.As(err, new(uplink.CertificateError))
}
