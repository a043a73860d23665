package port

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"time"

	"srsx/cluster/keyring"
)

// keyLabel is the HKDF label for the secret behind the proofs.
const keyLabel = "srsx cluster port"

// credentials is what protects the connections of a port: keys, certificates, both
// or neither.
type credentials struct {
	keys  *keyring.Ring   // nil for none
	certs *Certificates   // nil for none
	plain tls.Certificate // for TLS when the key alone authenticates
}

func newGuards(keys *keyring.Ring, certs *Certificates) (credentials, error) {
	if keys != nil && keys.Empty() {
		keys = nil
	}
	plain, err := throwawayCertificate()
	if err != nil {
		return credentials{}, fmt.Errorf("certificate of the cluster port: %w", err)
	}
	return credentials{keys: keys, certs: certs, plain: plain}, nil
}

// throwawayCertificate satisfies TLS. It is never verified: the proofs bind to the channel.
func throwawayCertificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().AddDate(100, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// now returns the guard of a new connection, and the keys for its proofs: at
// least one, which is empty if and only if the guard needs none.
func (g credentials) now() (authMode, []keyring.Derived) {
	var kind authMode
	if g.certs != nil {
		kind |= authCert
	}
	if g.keys == nil {
		return kind, []keyring.Derived{{}}
	}
	return kind | authKey, g.keys.Derive(keyLabel)
}

// knows reports whether the key of a connection is still one of ours.
func (g credentials) knows(key keyring.Fingerprint) bool { return g.keys == nil || g.keys.Has(key) }

func (g credentials) certificate() tls.Certificate {
	if g.certs != nil {
		return g.certs.current().own
	}
	return g.plain
}

func (g credentials) serverTLS() *tls.Config {
	config := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{g.certificate()},
		SessionTicketsDisabled: true, // connections live long, and resumption would be another way in
	}
	if g.certs != nil {
		config.ClientAuth = tls.RequireAnyClientCert
	}
	return config
}

// clientTLS, like serverTLS, defers verification to checkCertificate, which knows the peer's name
// and can send it the reason for a refusal.
func (g credentials) clientTLS() *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}
	if g.certs != nil {
		own := g.certificate()
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil }
	}
	return config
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
	if err := h.creds.certs.verify(h.tls.PeerCertificates, usage, h.peer.nodeName, h.peer.clusterName); err != nil {
		return refuse(ErrUntrusted, "node %q does not accept the certificate of node %q: %v", h.self.nodeName, h.peer.nodeName, err)
	}
	return nil
}
