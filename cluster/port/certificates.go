package port

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"srsx/cluster/pki"
)

// certificateDomain ends the DNS name in every peer's certificate.
const certificateDomain = "srsx"

// CertificateName returns the DNS name that a peer's certificate must carry: NODE.CLUSTER.srsx. The
// wildcard *.CLUSTER.srsx covers all peers without a dot in their name.
func CertificateName(node, cluster string) string {
	return node + "." + cluster + "." + certificateDomain
}

// CertificateFiles are the PEM files of mutual TLS. All three or none.
type CertificateFiles struct {
	CA   string // trusted roots
	Cert string // this peer's, with the chain up to the CA; for server and client
	Key  string // its private key
}

// Certificates holds this peer's certificate and trusted CAs. It reloads changed files on the next
// connection or within [certificateCheckInterval]. It is safe for concurrent use.
type Certificates struct {
	files CertificateFiles
	log   *slog.Logger

	mu        sync.Mutex
	stamps    [3]stamp // guarded by mu, as all below
	loaded    certSet
	lastError string // logged once, although each handshake retries
}

type certSet struct {
	own   tls.Certificate
	ca    []*x509.Certificate
	roots *x509.CertPool // of ca
}

// stamp detects a change of a file.
type stamp struct {
	modified time.Time
	size     int64
}

// LoadCertificates reads and validates the files.
func LoadCertificates(files CertificateFiles, log *slog.Logger) (*Certificates, error) {
	c := &Certificates{files: files, log: log}
	var err error
	if c.stamps, err = files.stamps(); err != nil {
		return nil, err
	}
	if c.loaded, err = files.load(); err != nil {
		return nil, err
	}
	return c, nil
}

func (f CertificateFiles) stamps() (stamps [3]stamp, err error) {
	for i, name := range []string{f.CA, f.Cert, f.Key} {
		info, err := os.Stat(name)
		if err != nil {
			return stamps, fmt.Errorf("certificates: %w", err)
		}
		stamps[i] = stamp{info.ModTime(), info.Size()}
	}
	return stamps, nil
}

func (f CertificateFiles) load() (certSet, error) {
	own, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil {
		return certSet{}, fmt.Errorf("certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	ca, err := pki.ReadCertificates(f.CA)
	if err != nil {
		return certSet{}, fmt.Errorf("CA %w", err)
	}
	roots := x509.NewCertPool()
	for _, cert := range ca {
		roots.AddCert(cert)
	}
	return certSet{own: own, ca: ca, roots: roots}, nil
}

// current reloads changed files. If they are damaged or half replaced, it keeps the old set.
func (c *Certificates) current() certSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	stamps, err := c.files.stamps()
	if err == nil && stamps == c.stamps {
		return c.loaded
	}
	var fresh certSet
	if err == nil {
		fresh, err = c.files.load()
	}
	if err != nil {
		if c.lastError != err.Error() {
			c.lastError = err.Error()
			c.log.Warn("changed certificates do not load; the old ones stay in use", "err", err)
		}
		return c.loaded
	}
	c.stamps, c.loaded, c.lastError = stamps, fresh, ""
	return fresh
}

// verify checks a chain, leaf first, and the leaf's name.
func (c *Certificates) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, node, cluster string) error {
	if len(chain) == 0 {
		return errors.New("no certificate was presented")
	}
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		DNSName:       CertificateName(node, cluster),
		Roots:         c.current().roots,
		Intermediates: intermediates,
		KeyUsages:     []x509.ExtKeyUsage{usage},
	})
	return err
}

// Check verifies this peer's certificate as a peer with the same CA would.
func (c *Certificates) Check(node, cluster string) error {
	own := c.current().own
	chain := make([]*x509.Certificate, len(own.Certificate))
	for i, der := range own.Certificate {
		var err error
		if chain[i], err = x509.ParseCertificate(der); err != nil {
			return fmt.Errorf("certificate %s: %w", c.files.Cert, err)
		}
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if err := c.verify(chain, usage, node, cluster); err != nil {
			return fmt.Errorf("certificate %s: %w", c.files.Cert, err)
		}
	}
	return nil
}
