package certs

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/acme"
)

const (
	caURL    = "https://ca.invalid"
	lifetime = 3 * time.Hour // of the fake CA's certificates, which are due after two hours
)

// fakeCA is an ACME CA without a socket, so it runs on a fake clock. It checks no signature.
type fakeCA struct {
	mu       sync.Mutex   // guards what follows
	port443  *tls.Config  // nil: closed
	port80   http.Handler // nil: closed
	fault    fault        // nil: none
	age      time.Duration
	attempts []time.Time     // requests for the directory
	accounts map[string]bool // by public key
	orders   []*fakeOrder
}

// fault returns the answer of a faulty CA, or nil twice for a request that the CA serves.
type fault func(*http.Request) (*http.Response, error)

type fakeOrder struct {
	name   string
	status string // of its authorization
	chain  []byte
}

// problem is a fault that answers the requests below path with an error (RFC 8555 section 6.7).
func problem(path string, status int, kind, retryAfter string) fault {
	return func(r *http.Request) (*http.Response, error) {
		if !strings.HasPrefix(r.URL.Path, path) {
			return nil, nil
		}
		w := httptest.NewRecorder()
		w.Header().Set("Retry-After", retryAfter)
		w.WriteHeader(status)
		_, _ = fmt.Fprintf(w, `{"type": "urn:ietf:params:acme:error:%s"}`, kind)
		return w.Result(), nil
	}
}

func down(*http.Request) (*http.Response, error) { return nil, errors.New("connection refused") }

func silent(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func (ca *fakeCA) change(do func()) {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	do()
}

func (ca *fakeCA) setFault(f fault) { ca.change(func() { ca.fault = f }) }

func (ca *fakeCA) attemptTimes() (times []time.Time) {
	ca.change(func() { times = slices.Clone(ca.attempts) })
	return times
}

func (ca *fakeCA) issued() (n int) {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	for _, o := range ca.orders {
		if o.chain != nil {
			n++
		}
	}
	return n
}

func (ca *fakeCA) RoundTrip(r *http.Request) (*http.Response, error) {
	ca.mu.Lock()
	if r.URL.Path == "/directory" {
		ca.attempts = append(ca.attempts, time.Now())
	}
	faulty := ca.fault
	ca.mu.Unlock()
	if faulty != nil {
		if response, err := faulty(r); response != nil || err != nil {
			return response, err
		}
	}
	w := httptest.NewRecorder()
	w.Header().Set("Replay-Nonce", rand.Text())
	ca.change(func() { ca.serve(w, r) })
	return w.Result(), nil
}

func (ca *fakeCA) serve(w http.ResponseWriter, r *http.Request) {
	var signed struct{ Protected, Payload string }
	var request struct {
		JWK         json.RawMessage
		Identifiers []acme.AuthzID
		CSR         string
	}
	if r.Method == http.MethodPost {
		_ = json.NewDecoder(r.Body).Decode(&signed)
		_ = json.Unmarshal(unbase64(signed.Protected), &request)
		_ = json.Unmarshal(unbase64(signed.Payload), &request) // empty in a POST-as-GET
	}
	var id int
	var resource string
	_, _ = fmt.Sscanf(r.URL.Path, "/orders/%d/%s", &id, &resource)
	switch {
	case r.URL.Path == "/directory":
		_, _ = fmt.Fprintf(w, `{"newNonce": "%s/nonce", "newAccount": "%[1]s/account", "newOrder": "%[1]s/new-order"}`, caURL)
	case r.URL.Path == "/account":
		w.Header().Set("Location", caURL+"/account/1")
		if !ca.accounts[string(request.JWK)] {
			w.WriteHeader(http.StatusCreated)
		}
		ca.accounts[string(request.JWK)] = true
		_, _ = fmt.Fprint(w, "{}")
	case r.URL.Path == "/new-order":
		id = len(ca.orders)
		ca.orders = append(ca.orders, &fakeOrder{name: request.Identifiers[0].Value, status: "pending"})
		w.Header().Set("Location", fmt.Sprintf("%s/orders/%d/order", caURL, id))
		w.WriteHeader(http.StatusCreated)
		ca.serveOrder(w, id, "order", nil)
	case resource != "":
		ca.serveOrder(w, id, resource, unbase64(request.CSR))
	}
}

func (ca *fakeCA) serveOrder(w http.ResponseWriter, id int, resource string, csr []byte) {
	o := ca.orders[id]
	url := fmt.Sprintf("%s/orders/%d", caURL, id)
	const order = `{"status": %q, "authorizations": ["%s/authz"], "finalize": "%[2]s/finalize", "certificate": "%[2]s/chain"}`
	switch resource {
	case "order":
		_, _ = fmt.Fprintf(w, order, strings.Replace(o.status, "valid", "ready", 1), url)
	case "authz":
		_, _ = fmt.Fprintf(w, `{"status": %q, "challenges": [{"type": "http-01", "url": "%s/http-01", "token": "t"},
			{"type": "tls-alpn-01", "url": "%[2]s/tls-alpn-01", "token": "t"}]}`, o.status, url)
	case httpChallenge, tlsChallenge:
		o.status = "invalid"
		if ca.validates(resource, o.name) {
			o.status = "valid"
		}
		_, _ = fmt.Fprint(w, "{}")
	case "finalize":
		o.chain = issue(csr, time.Now().Add(-ca.age))
		_, _ = fmt.Fprintf(w, order, "valid", url)
	case "chain":
		_, _ = w.Write(o.chain)
	}
}

func (ca *fakeCA) validates(challengeType, name string) bool {
	switch {
	case challengeType == tlsChallenge && ca.port443 != nil:
		cert := handshake(ca.port443, &tls.Config{ServerName: name, NextProtos: []string{acme.ALPNProto}})
		return cert != nil && len(cert.UnhandledCriticalExtensions) == 1 // acmeIdentifier
	case challengeType == httpChallenge && ca.port80 != nil:
		w := httptest.NewRecorder()
		ca.port80.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://"+name+"/.well-known/acme-challenge/t", nil))
		return strings.HasPrefix(w.Body.String(), "t.")
	}
	return false
}

func issue(csr []byte, from time.Time) []byte {
	request := must(x509.ParseCertificateRequest(csr))
	template := &x509.Certificate{DNSNames: request.DNSNames, NotBefore: from, NotAfter: from.Add(lifetime)}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der := must(x509.CreateCertificate(rand.Reader, template, template, request.PublicKey, key))
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// handshake returns the certificate that the server shows, or nil if the handshake fails.
func handshake(server, client *tls.Config) *x509.Certificate {
	clientEnd, serverEnd := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	defer clientEnd.Close()
	serving.Go(func() { _ = tls.Server(serverEnd, server).Handshake() })
	client.InsecureSkipVerify = true
	conn := tls.Client(clientEnd, client)
	if conn.Handshake() != nil {
		return nil
	}
	return conn.ConnectionState().PeerCertificates[0]
}

func unbase64(text string) []byte { return must(base64.RawURLEncoding.DecodeString(text)) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
