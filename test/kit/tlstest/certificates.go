package tlstest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// CA signs certificates. It lives as long as its test.
type CA struct {
	File string // its certificate, in PEM
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA makes a CA.
func NewCA(tb testing.TB) *CA {
	tb.Helper()
	key := newKey(tb)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test CA"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	ca := &CA{File: filepath.Join(tb.TempDir(), "ca.pem"), key: key}
	ca.cert = sign(tb, template, template, key, key)
	write(tb, ca.File, pem.Block{Type: "CERTIFICATE", Bytes: ca.cert.Raw})
	return ca
}

// Issue replaces file with a certificate for the given DNS names and IP addresses, followed by its
// key.
func (ca *CA) Issue(tb testing.TB, file string, names ...string) {
	tb.Helper()
	ca.issue(tb, file, newKey(tb), names)
}

// IssueRSA is [CA.Issue] with an RSA-2048 key instead of ECDSA P-256.
func (ca *CA) IssueRSA(tb testing.TB, file string, names ...string) {
	tb.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		tb.Fatal(err)
	}
	ca.issue(tb, file, key, names)
}

func (ca *CA) issue(tb testing.TB, file string, key crypto.Signer, names []string) {
	tb.Helper()
	serial, err := rand.Int(rand.Reader, big.NewInt(1<<62))
	if err != nil {
		tb.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: names[0]},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(12 * time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		tb.Fatal(err)
	}
	write(tb, file, pem.Block{Type: "CERTIFICATE", Bytes: sign(tb, template, ca.cert, key, ca.key).Raw}, pem.Block{Type: "PRIVATE KEY", Bytes: secret})
}

// Trust returns the configuration of a client that asks for a name and trusts this CA only.
func (ca *CA) Trust(name string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(ca.cert)
	return &tls.Config{RootCAs: roots, ServerName: name, MinVersion: tls.VersionTLS12}
}

func newKey(tb testing.TB) *ecdsa.PrivateKey {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		tb.Fatal(err)
	}
	return key
}

func sign(tb testing.TB, template, parent *x509.Certificate, key, parentKey crypto.Signer) *x509.Certificate {
	tb.Helper()
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), parentKey)
	if err != nil {
		tb.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		tb.Fatal(err)
	}
	return cert
}

// write replaces a file atomically, as certificate renewal tools do.
func write(tb testing.TB, file string, blocks ...pem.Block) {
	tb.Helper()
	var text []byte
	for _, block := range blocks {
		text = append(text, pem.EncodeToMemory(&block)...)
	}
	fresh := file + ".new"
	if err := os.WriteFile(fresh, text, 0o600); err != nil {
		tb.Fatal(err)
	}
	if err := os.Rename(fresh, file); err != nil {
		tb.Fatal(err)
	}
}
