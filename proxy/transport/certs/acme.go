package certs

import (
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/net/idna"
)

// ACMEConfig configures certificates from an ACME CA (RFC 8555).
type ACMEConfig struct {
	Names     []string // at least one
	Directory string   // URL of the CA; default: Let's Encrypt
	Email     string   // optional contact address
	Folder    string   // stores keys and certificates; peers with the same names may share it
	Log       *slog.Logger
}

// ACME obtains and renews certificates. Only [ACME.Run] contacts the CA. A handshake gets a
// certificate that is already there, so no client can cause an order.
type ACME struct {
	config      ACMEConfig
	folder      folder
	domains     []*domain
	answersHTTP atomic.Bool  // a listener serves [ACME.Challenges]
	httpClient  *http.Client // nil: the default
}

// domain is one name of the configuration.
type domain struct {
	name    string                // see canonicalName
	slots   [2]*slot              // ECDSA, then RSA for the clients that lack ECDSA
	failure atomic.Pointer[error] // why a certificate that is due has not come; nil: none is due

	// Only Run uses these.
	retryAt    time.Time // after a failure of this process
	loggedWait time.Time // the time of the last retry file that was logged
}

// slot holds a domain's certificate with one type of key.
type slot struct {
	file   string // in the folder
	newKey func() (crypto.Signer, error)
	cert   atomic.Pointer[tls.Certificate] // nil: none yet
	// ofOtherCA means that cert serves only until the configured CA has issued one. Only Run changes it.
	ofOtherCA bool
}

// NewACME loads the certificates that the folder has. It does not contact the CA.
func NewACME(config ACMEConfig) *ACME {
	a := &ACME{config: config, folder: folder(config.Folder)}
	for _, name := range config.Names {
		if a.has(name) {
			continue
		}
		name = canonicalName(name)
		d := &domain{name: name, slots: [2]*slot{{file: name, newKey: newECDSAKey}, {file: name + rsaSuffix, newKey: newRSAKey}}}
		a.domains = append(a.domains, d)
		for _, s := range d.slots {
			err := a.load(d, s)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				config.Log.Warn("stored certificate does not load; the peer orders another", "err", err)
			}
		}
	}
	return a
}

// load takes the slot's certificate from the folder, if it is better than the one in use: from the
// configured CA, or else valid for longer.
func (a *ACME) load(d *domain, s *slot) error {
	stored, caURL, err := a.folder.readCertificate(s.file, d.name)
	if err != nil {
		return err
	}

	ofOtherCA := a.isOfOtherCA(stored, caURL)
	current := s.cert.Load()
	isBetter := current == nil || stored.Leaf.NotAfter.After(current.Leaf.NotAfter)
	if current != nil && ofOtherCA != s.ofOtherCA {
		isBetter = !ofOtherCA
	}

	if isBetter {
		a.use(s, stored)
		s.ofOtherCA = ofOtherCA
	}
	return nil
}

func (a *ACME) caURL() string { return cmp.Or(a.config.Directory, acme.LetsEncryptURL) }

// isOfOtherCA reports whether a stored certificate is from another CA than the configured one. Without a
// URL, it knows only a staging service, which says so in the issuer's name.
func (a *ACME) isOfOtherCA(cert *tls.Certificate, caURL string) bool {
	if caURL != "" {
		return caURL != a.caURL()
	}

	isStaging := func(text string) bool { return strings.Contains(strings.ToLower(text), "staging") }
	return isStaging(cert.Leaf.Issuer.String()) && !isStaging(a.caURL())
}

// Failures returns, by name, why the certificates that are due have not come.
func (a *ACME) Failures() map[string]error {
	failures := make(map[string]error)
	for _, d := range a.domains {
		if err := d.failure.Load(); err != nil {
			failures[d.name] = *err
		}
	}
	return failures
}

// RetryFile returns the path of the file that delays the next order for a name.
func (a *ACME) RetryFile(name string) string { return a.folder.path(name + retrySuffix) }

// use gives cert to all new clients.
func (a *ACME) use(s *slot, cert *tls.Certificate) {
	s.cert.Store(cert)
	logLoaded(a.config.Log, cert)
}

// find returns the domain of a name in any spelling, or nil.
func (a *ACME) find(name string) *domain {
	name = canonicalName(name)
	i := slices.IndexFunc(a.domains, func(d *domain) bool { return d.name == name })
	if i < 0 {
		return nil
	}
	return a.domains[i]
}

func (a *ACME) has(name string) bool { return a.find(name) != nil }

// certificate returns a certificate that the client supports, for the requested name or else for
// the first name. An expired one is served too, so that the client can report the reason.
func (a *ACME) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	d := a.find(hello.ServerName)
	if d == nil {
		d = a.domains[0]
	}
	anyName := *hello
	anyName.ServerName = "" // else SupportsCertificate checks the name too
	for _, s := range d.slots {
		cert := s.cert.Load()
		if cert != nil && anyName.SupportsCertificate(cert) == nil {
			return cert, nil
		}
	}
	return nil, fmt.Errorf("no certificate for %s that this client supports", d.name)
}

// inUse returns the certificates by the paths of their files.
func (a *ACME) inUse() map[string]*x509.Certificate {
	byPath := make(map[string]*x509.Certificate)
	for _, d := range a.domains {
		for _, s := range d.slots {
			if cert := s.cert.Load(); cert != nil {
				byPath[a.folder.path(s.file)] = cert.Leaf
			}
		}
	}
	return byPath
}

// canonicalName returns a name as a certificate has it: in lower case, in Punycode (RFC 5891
// section 5) and without a final dot. An invalid name stays, and the CA says what is wrong with it.
func canonicalName(name string) string {
	name = strings.TrimSuffix(name, ".")
	ascii, err := idna.Lookup.ToASCII(name)
	if err != nil {
		return strings.ToLower(name)
	}
	return ascii
}

// CheckName returns an error if a CA cannot issue a certificate for name.
func CheckName(name string) error {
	if strings.ContainsAny(name, "*/: ") || !strings.Contains(strings.Trim(name, "."), ".") {
		return fmt.Errorf("%q is not a whole name such as media.example.com", name)
	}
	return nil
}
