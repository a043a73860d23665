package certs

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/crypto/acme"
)

// register returns a client for the folder's account. The CA creates the account if it does not
// know the key (RFC 8555 section 7.3).
func (a *ACME) register(ctx context.Context) (*acme.Client, error) {
	key, err := a.folder.accountKey(ctx)
	if err != nil {
		return nil, err
	}
	client := &acme.Client{
		Key: key, DirectoryURL: a.config.Directory, UserAgent: "srsx",
		HTTPClient: a.httpClient, RetryBackoff: retryOnlyBadNonce,
	}
	var account acme.Account
	if a.config.Email != "" {
		account.Contact = []string{"mailto:" + a.config.Email}
	}
	_, err = client.Register(ctx, &account, acme.AcceptTOS)
	if err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) {
		return nil, err
	}
	return client, nil
}

// retryOnlyBadNonce returns the wait before the library repeats a request, or 0 to give up. By
// default it repeats every few seconds after a 429 or 5xx. It asks about a 400 only for a bad
// nonce, which is no failure (RFC 8555 section 6.5).
func retryOnlyBadNonce(retry int, _ *http.Request, response *http.Response) time.Duration {
	const maxRetries = 10
	if response.StatusCode != http.StatusBadRequest || retry > maxRetries {
		return 0
	}
	return 100 * time.Millisecond
}

// order gets a certificate with a new key of the slot's type (RFC 8555 section 7.4).
func (a *ACME) order(ctx context.Context, client *acme.Client, name string, s *slot) (*tls.Certificate, error) {
	order, err := a.authorizedOrder(ctx, client, name)
	if err != nil {
		return nil, err
	}
	key, err := s.newKey()
	if err != nil {
		return nil, err
	}
	template := &x509.CertificateRequest{Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}}
	request, err := x509.CreateCertificateRequest(rand.Reader, template, key)
	if err != nil {
		return nil, err
	}
	chain, _, err := client.CreateCertFromOrder(ctx, order, request, true)
	if err != nil {
		return nil, fmt.Errorf("finalize the order: %w", err)
	}

	// A certificate that does not fit the key and the name must not replace a good one.
	text, err := encodePEM(key, chain)
	if err != nil {
		return nil, err
	}
	cert, err := parseCertificate(text, name)
	if err != nil {
		return nil, fmt.Errorf("the new certificate: %w", err)
	}
	if time.Now().After(cert.Leaf.NotAfter) {
		return nil, errors.New("the new certificate has expired; check this host's clock")
	}
	return cert, nil
}

func newECDSAKey() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

func newRSAKey() (crypto.Signer, error) {
	const bits = 2048
	return rsa.GenerateKey(rand.Reader, bits)
}

// authorizedOrder returns an order that is ready. A failed challenge makes its order invalid
// (RFC 8555 section 7.1.6), so the second type of challenge needs a second order.
func (a *ACME) authorizedOrder(ctx context.Context, client *acme.Client, name string) (*acme.Order, error) {
	order, tlsErr := a.orderByChallenge(ctx, client, name, tlsChallenge)
	_, invalid := errors.AsType[*acme.AuthorizationError](tlsErr)
	challengeFailed := invalid || errors.Is(tlsErr, errNotOffered)
	if !challengeFailed || !a.answersHTTP.Load() {
		return order, tlsErr
	}
	order, httpErr := a.orderByChallenge(ctx, client, name, httpChallenge)
	if httpErr != nil {
		return nil, fmt.Errorf("%w; %w", httpErr, tlsErr)
	}
	return order, nil
}

func (a *ACME) orderByChallenge(ctx context.Context, client *acme.Client, name, challengeType string) (*acme.Order, error) {
	order, err := client.AuthorizeOrder(ctx, acme.DomainIDs(name))
	if err != nil {
		return nil, fmt.Errorf("new order: %w", err)
	}
	if order.Status == acme.StatusReady { // the CA remembers an earlier challenge
		return order, nil
	}
	for _, url := range order.AuthzURLs {
		err = a.solve(ctx, client, url, name, challengeType)
		if err != nil {
			return nil, fmt.Errorf("challenge %s: %w", challengeType, err)
		}
	}
	order, err = client.WaitOrder(ctx, order.URI)
	if err != nil {
		return nil, fmt.Errorf("wait for the order: %w", err)
	}
	return order, nil
}
