package secure

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/pion/dtls/v3/pkg/crypto/selfsign"
)

// Identity is the DTLS certificate that this peer presents.
type Identity struct {
	// Fingerprint is the value of a=fingerprint, such as "sha-256 AB:CD...".
	Fingerprint string

	certificate tls.Certificate
}

// NewIdentity generates a self-signed certificate.
func NewIdentity() (*Identity, error) {
	certificate, err := selfsign.GenerateSelfSigned()
	if err != nil {
		return nil, fmt.Errorf("certificate for DTLS: %w", err)
	}

	digest := fmt.Sprintf("% X", sha256.Sum256(certificate.Certificate[0]))

	return &Identity{Fingerprint: "sha-256 " + strings.ReplaceAll(digest, " ", ":"), certificate: certificate}, nil
}
