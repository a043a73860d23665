package port

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"time"

	"srsx/cluster/transport/pki"
)

// throwawayCertificate satisfies TLS. It is never verified: the proofs bind to the channel.
func throwawayCertificate() (tls.Certificate, error) {
	const days = 100 * 365

	issued, err := pki.NewCA(pki.Domain, time.Now(), days)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{issued.Cert.Raw}, PrivateKey: issued.Key}, nil
}

// startTLS upgrades the connection, unless there is no authentication. side is tls.Client or
// tls.Server. Verification is left to checkCertificate, which knows the peer's name and can send
// it the reason for a refusal.
func (h *handshake) startTLS(ctx context.Context, side func(net.Conn, *tls.Config) *tls.Conn) error {
	if h.prelude.auth == 0 {
		return nil
	}
	own := h.port.throwaway
	config := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		InsecureSkipVerify:     true,
		SessionTicketsDisabled: true, // connections are long-lived, and resumption is another way in
	}
	if certs := h.port.config.Certs; certs != nil {
		own = certs.current().own
		config.ClientAuth = tls.RequireAnyClientCert
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil }
	}
	config.Certificates = []tls.Certificate{own}
	conn := side(h.conn.tcp, config)
	err := conn.HandshakeContext(ctx)
	if err != nil {
		return fmt.Errorf("TLS: %w", err)
	}
	h.conn.Conn = conn
	h.tls = conn.ConnectionState()

	h.channel, err = h.tls.ExportKeyingMaterial(exporterLabel, nil, sha256.Size)
	if err != nil {
		return fmt.Errorf("TLS: %w", err)
	}
	return nil
}

// checkCertificate verifies the peer's certificate against our CA and the name in its hello.
func (h *handshake) checkCertificate() error {
	if h.prelude.auth&authCert == 0 {
		return nil
	}
	usage := x509.ExtKeyUsageServerAuth
	if h.role == roleAcceptor {
		usage = x509.ExtKeyUsageClientAuth
	}
	if err := h.port.config.Certs.verify(h.tls.PeerCertificates, usage, h.peer.nodeName, h.peer.clusterName); err != nil {
		return refuse(ErrUntrusted, "node %q does not accept the certificate of node %q: %v", h.self.nodeName, h.peer.nodeName, err)
	}
	return nil
}
