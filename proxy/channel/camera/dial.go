package camera

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
)

// dialTCP gives up sooner than for an answer: a camera that is only slow still accepts a connection at once.
func dialTCP(ctx context.Context, dialer Dialer, address Address) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	conn, err := dialer.DialContext(ctx, "tcp", address.hostPort())
	if err != nil && ctx.Err() != nil {
		return nil, errNoAnswer
	}

	return conn, err
}

// startTLS accepts the certificate that the address pins. Without a pin, the system must trust it.
func startTLS(ctx context.Context, conn net.Conn, address Address) (net.Conn, error) {
	secure := tls.Client(conn, &tls.Config{ServerName: address.URL().Hostname(), InsecureSkipVerify: address.pin != "", CipherSuites: cipherSuites()})
	err := secure.HandshakeContext(ctx)

	untrusted, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if isUntrusted {
		seen := fingerprintOf(untrusted.UnverifiedCertificates[0].Raw)
		return nil, Error{"the camera's certificate is not trusted", "to accept this certificate, add " + pinMark + seen + " to the end of the address"}
	}
	if err != nil { // its text may quote the certificate
		return nil, errTLS
	}

	seen := fingerprintOf(secure.ConnectionState().PeerCertificates[0].Raw)
	if address.pin != "" && address.pin != seen {
		return nil, Error{"the camera's certificate is not the pinned one", "if the camera has a new certificate, end the address with " + pinMark + seen}
	}

	return secure, nil
}

func fingerprintOf(certificate []byte) string { return fmt.Sprintf("%x", sha256.Sum256(certificate)) }

// cipherSuites adds the key exchange by RSA to Go's default. Many cameras have no other.
func cipherSuites() (ids []uint16) {
	for _, suite := range tls.CipherSuites() {
		ids = append(ids, suite.ID)
	}

	return append(ids, tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA)
}
