package port

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"srsx/cluster/transport/pki"
)

// CertificateName returns the DNS name that a peer's certificate must carry: NODE.CLUSTER.srsx. The
// wildcard *.CLUSTER.srsx covers all peers without a dot in their name.
func CertificateName(node, cluster string) string {
	return node + "." + cluster + "." + pki.Domain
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
	if err := c.reload(); err != nil {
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

// reload reads the files if they have changed. On an error it keeps the old set.
func (c *Certificates) reload() error {
	stamps, err := c.files.stamps()
	if err != nil || stamps == c.stamps {
		return err
	}
	own, err := pki.ReadKeyPair(c.files.Cert, c.files.Key)
	if err != nil {
		return fmt.Errorf("certificate %s with key %s: %w", c.files.Cert, c.files.Key, err)
	}
	ca, err := pki.ReadCertificates(c.files.CA)
	if err != nil {
		return fmt.Errorf("CA %w", err)
	}
	c.stamps = stamps
	c.lastError = ""
	c.loaded = certSet{own: own, ca: ca, roots: poolOf(ca)}
	return nil
}

// current returns the latest set that loaded; the files may be damaged or half replaced.
func (c *Certificates) current() certSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.reload(); err != nil && err.Error() != c.lastError {
		c.lastError = err.Error()
		c.log.Warn("changed certificates do not load; the old ones stay in use", "err", err,
			"next", "correct the files of -tls-ca, -tls-cert and -tls-key")
	}
	return c.loaded
}

// InUse returns this peer's certificate and that of its CA, by the path of their file. Of several
// certificates of that CA, as during a renewal, the one that lasts longest counts.
func (c *Certificates) InUse() map[string]*x509.Certificate {
	used := c.current()
	byPath := map[string]*x509.Certificate{c.files.Cert: used.own.Leaf}
	top, err := x509.ParseCertificate(used.own.Certificate[len(used.own.Certificate)-1])
	if err != nil {
		return byPath // Check reports it
	}
	for _, ca := range used.ca {
		best := byPath[c.files.CA]
		lastsLonger := best == nil || ca.NotAfter.After(best.NotAfter)
		if lastsLonger && top.CheckSignatureFrom(ca) == nil && c.files.CA != c.files.Cert {
			byPath[c.files.CA] = ca
		}
	}
	return byPath
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool
}

// verify checks a chain, leaf first, and the leaf's name.
func (c *Certificates) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, node, cluster string) error {
	if len(chain) == 0 {
		return errors.New("no certificate was presented")
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		DNSName:       CertificateName(node, cluster),
		Roots:         c.current().roots,
		Intermediates: poolOf(chain[1:]),
		KeyUsages:     []x509.ExtKeyUsage{usage},
	})
	return err
}

// Check verifies this peer's certificate as a peer with the same CA would.
func (c *Certificates) Check(node, cluster string) error {
	chain, err := x509.ParseCertificates(slices.Concat(c.current().own.Certificate...))
	if err != nil {
		return fmt.Errorf("certificate %s: %w", c.files.Cert, err)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if err := c.verify(chain, usage, node, cluster); err != nil {
			return fmt.Errorf("certificate %s: %w", c.files.Cert, err)
		}
	}
	return nil
}
