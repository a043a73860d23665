package certs

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"srsx/proxy/identify"
	"srsx/proxy/tlsconn"
)

// ACMEConfig configures certificates from an ACME CA (RFC 8555).
type ACMEConfig struct {
	Names     []string // at least one
	Directory string   // URL of the CA; default: Let's Encrypt
	Email     string   // optional contact address
	Folder    string   // stores keys and certificates; peers with the same names may share it
	Log       *slog.Logger
}

// ACME obtains and renews certificates. It needs [ACME.Run].
type ACME struct {
	names    []string
	manager  *autocert.Manager
	log      *slog.Logger
	inFlight atomic.Int32 // calls of the manager
}

// NewACME returns a client. It does not contact the CA.
func NewACME(config ACMEConfig) *ACME {
	return &ACME{
		names: config.Names, log: config.Log,
		manager: &autocert.Manager{
			Prompt: autocert.AcceptTOS, Email: config.Email,
			Cache:      autocert.DirCache(config.Folder),
			HostPolicy: autocert.HostWhitelist(config.Names...),
			Client:     &acme.Client{DirectoryURL: config.Directory, UserAgent: "srsx"},
		},
	}
}

// Challenges answers http-01 challenges below /.well-known/acme-challenge/.
func (a *ACME) Challenges() http.Handler {
	answer := a.manager.HTTPHandler(http.NotFoundHandler())
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		clone := r.Clone(r.Context())
		clone.Host = identify.BareHost(r.Host) // a private CA may use a port, which autocert takes as part of the name
		answer.ServeHTTP(w, clone)
	})
}

const (
	acmeInterval = 12 * time.Hour
	acmeRetry    = 15 * time.Minute // a CA allows only a few failures an hour

	flushTimeout = time.Second // see flush
	flushPoll    = 5 * time.Millisecond
)

// Run obtains the certificates ahead of the first client and logs failures, until ctx ends.
func (a *ACME) Run(ctx context.Context) error {
	defer a.flush()
	until := make(map[string]time.Time)
	for {
		wait := acmeInterval
		for _, name := range a.names {
			cert, err := a.get(ctx, name)
			if ctx.Err() != nil {
				return nil
			}
			switch {
			case err != nil:
				wait = acmeRetry
				a.log.ErrorContext(ctx, "no certificate from ACME", "name", name, "err", err, "retry", acmeRetry)
			case !cert.Leaf.NotAfter.Equal(until[name]):
				until[name] = cert.Leaf.NotAfter
				a.log.InfoContext(ctx, "certificate for clients", "names", cert.Leaf.DNSNames, "until", cert.Leaf.NotAfter, "issuer", cert.Leaf.Issuer.CommonName)
			default:
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait):
		}
	}
}

// get waits for a certificate until ctx ends. autocert cannot be canceled, but times out in
// minutes.
func (a *ACME) get(ctx context.Context, name string) (*tls.Certificate, error) {
	var cert *tls.Certificate
	got := make(chan error, 1)
	go func() {
		var err error
		cert, err = a.obtain(helloFor(name))
		got <- err
	}()
	select {
	case err := <-got:
		return cert, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// helloFor returns the hello of a modern client.
func helloFor(name string) *tls.ClientHelloInfo {
	return &tls.ClientHelloInfo{
		ServerName: name, SupportedVersions: []uint16{tls.VersionTLS13},
		SignatureSchemes: []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256},
		CipherSuites:     []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}, // else it gets an RSA certificate
	}
}

func (a *ACME) has(name string) bool {
	name = strings.TrimSuffix(name, ".")
	return slices.ContainsFunc(a.names, func(own string) bool { return strings.EqualFold(own, name) })
}

// certificate returns the certificate for the requested name, or else for the first name.
func (a *ACME) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	tlsconn.EndTurn(hello) // this may wait for the CA, whose challenge is another handshake
	if !a.has(hello.ServerName) {
		other := *hello
		other.ServerName = a.names[0]
		hello = &other
	}
	return a.obtain(hello)
}

func (a *ACME) obtain(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	a.inFlight.Add(1)
	defer a.inFlight.Add(-1)
	return a.manager.GetCertificate(hello)
}

// flush waits for calls in flight. autocert serves a new certificate before it stores it, and the
// next process would have to order another.
func (a *ACME) flush() {
	for end := time.Now().Add(flushTimeout); a.inFlight.Load() > 0 && time.Now().Before(end); {
		time.Sleep(flushPoll)
	}
}

// CheckName returns an error if a CA cannot issue a certificate for name.
func CheckName(name string) error {
	if strings.ContainsAny(name, "*/: ") || !strings.Contains(strings.Trim(name, "."), ".") {
		return fmt.Errorf("%q is not a whole name such as media.example.com", name)
	}
	return nil
}
