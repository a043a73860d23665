package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"srsx/test/kit/proxytest"
)

const (
	media   = "media.example.com"
	failure = "no certificate from ACME"
)

// peer is the TLS side of one process.
type peer struct {
	acme  *ACME
	store *Store
	log   *proxytest.Log
	stop  func()
}

// setUp returns a CA, and a folder that does not exist yet.
func setUp(t *testing.T) (ca *fakeCA, dir string) {
	t.Helper()
	return &fakeCA{accounts: make(map[string]bool)}, filepath.Join(t.TempDir(), "acme")
}

// oneRSAKey serves all certificates, because a new key costs more than the rest of a test.
var oneRSAKey = sync.OnceValues(newRSAKey)

// newPeer returns a peer that does not run yet. The CA reaches it at port 443.
func newPeer(ca *fakeCA, dir string, names ...string) *peer {
	p := &peer{log: &proxytest.Log{}}
	log := slog.New(slog.NewTextHandler(p.log, nil))
	p.acme = NewACME(ACMEConfig{Names: names, Directory: caURL + "/directory", Folder: dir, Log: log})
	p.acme.httpClient = &http.Client{Transport: ca}
	for _, d := range p.acme.domains {
		d.slots[1].newKey = oneRSAKey
	}
	p.store = must(Open(nil, p.acme, log))
	ca.change(func() { ca.port443 = p.store.TLS() })
	return p
}

// run starts the peer and waits until it is idle.
func (p *peer) run(t *testing.T) *peer {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = p.acme.Run(ctx) })
	p.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(p.stop)
	synctest.Wait()
	return p
}

func (p *peer) shown(name string) *x509.Certificate {
	return handshake(p.store.TLS(), &tls.Config{ServerName: name})
}

func rsaOnly(name string) *tls.Config {
	return &tls.Config{ServerName: name, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}}
}

// expiries returns the Unix time at which each certificate expires, by the base name of its file.
func (p *peer) expiries() map[string]int64 {
	values := make(map[string]int64)
	for path, cert := range p.store.InUse() {
		values[filepath.Base(path)] = cert.NotAfter.Unix()
	}
	return values
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestACMEServesEachNameToEachKindOfClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, dir := setUp(t)
		p := newPeer(ca, dir, "Media.Example.com.", "bücher.example", media).run(t)
		const books = "xn--bcher-kva.example"
		for asked, want := range map[string]string{media: media, "MEDIA.example.com": media, books: books, "other.example": media, "": media} {
			for algorithm, client := range map[x509.PublicKeyAlgorithm]*tls.Config{x509.ECDSA: {ServerName: asked}, x509.RSA: rsaOnly(asked)} {
				cert := handshake(p.store.TLS(), client)
				if cert == nil || cert.DNSNames[0] != want || cert.PublicKeyAlgorithm != algorithm {
					t.Errorf("a client of %q does not get the %v certificate of %s", asked, algorithm, want)
				}
			}
		}
		end := time.Now().Add(lifetime).Unix()
		want := map[string]int64{media: end, media + "+rsa": end, books: end, books + "+rsa": end}
		if got := p.expiries(); !maps.Equal(got, want) || ca.issued() != len(want) {
			t.Errorf("expiries = %v after %d orders; want %v", got, ca.issued(), want)
		}
	})
}

func TestACMEWaitsAtMostADay(t *testing.T) {
	aYear := &acme.Error{ProblemType: "urn:ietf:params:acme:error:rateLimited", Header: http.Header{"Retry-After": {"31536000"}}}
	if got := retryDelay(aYear); got != 24*time.Hour {
		t.Errorf("retryDelay = %v; want a day", got)
	}
}

func TestACMERenewsInTheLastThird(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, dir := setUp(t)
		p := newPeer(ca, dir, media).run(t)
		first := p.shown(media)
		pass(2*time.Hour - time.Minute)
		if n := len(ca.attemptTimes()); n != 1 {
			t.Errorf("%d attempts before the certificate is due; want 1", n)
		}
		pass(time.Minute)
		if p.shown(media).Equal(first) || ca.issued() != 4 || len(ca.accounts) != 1 {
			t.Errorf("%d certificates for %d accounts; want both renewed by one account", ca.issued(), len(ca.accounts))
		}
	})
}

func TestACMEFailureOfOneNameLeavesTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, dir := setUp(t)
		ca.setFault(problem("/orders/0/", 403, "unauthorized", ""))
		p := newPeer(ca, dir, "refused.example.com", media).run(t)
		if p.shown(media) == nil || len(p.log.Lines(failure)) != 1 {
			t.Errorf("want a certificate for the second name, and one failure:\n%s", p.log)
		}
	})
}

func TestACMELogsWhyBothChallengesFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, dir := setUp(t)
		p := newPeer(ca, dir, media)
		p.acme.Challenges()
		ca.port443 = nil
		p.run(t)
		if len(p.log.Lines("challenge tls-alpn-01")) != 1 || len(p.log.Lines("challenge http-01")) != 1 {
			t.Errorf("want the reason of each challenge:\n%s", p.log)
		}
	})
}

func TestACMEKeepsTheDistanceIfNewCertificatesAreOld(t *testing.T) {
	for _, age := range []time.Duration{lifetime - time.Minute, lifetime + time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			ca, dir := setUp(t)
			ca.age = age
			p := newPeer(ca, dir, media).run(t)
			pass(14 * time.Minute)
			if ca.issued() != 1 || len(p.log.Lines("clock")) != 1 || (p.shown(media) == nil) != (age > lifetime) {
				t.Errorf("age %v: %d certificates; want one, in use unless expired, and a hint:\n%s", age, ca.issued(), p.log)
			}
		})
	}
}

func TestACMERestartKeepsTheDistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, dir := setUp(t)
		ca.setFault(silent)
		newPeer(ca, dir, media).run(t).stop()
		ca.setFault(down)
		newPeer(ca, dir, media).run(t).stop()
		if n := len(ca.attemptTimes()); n != 2 {
			t.Fatalf("%d attempts; want the second at once, since a shutdown ended the first", n)
		}

		p := newPeer(ca, dir, media).run(t)
		pass(14 * time.Minute)
		p.stop()
		if n := len(ca.attemptTimes()); n != 2 || len(p.log.Lines(media+"+retry")) != 1 {
			t.Fatalf("%d attempts; want no third, and one line that names the file:\n%s", n, p.log)
		}

		p = newPeer(ca, dir, media)
		p.acme.config.Directory = "https://other.invalid/directory"
		p.run(t)
		if n := len(ca.attemptTimes()); n != 3 {
			t.Errorf("%d attempts; want a third at once, since the CA is another", n)
		}
	})
}

func TestACMEStoresACertificateThatArrivesDuringShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, dir := setUp(t)
		ca.setFault(func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == "/orders/0/chain" {
				<-r.Context().Done()
			}
			return nil, nil
		})
		newPeer(ca, dir, media).run(t).stop()
		if newPeer(ca, dir, media).shown(media) == nil {
			t.Error("the next process has no certificate")
		}
	})
}

func TestACMEPeersOfOneFolderOrderOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, dir := setUp(t)
		cutOff := newPeer(ca, dir, media)
		cutOff.acme.httpClient = &http.Client{Transport: &fakeCA{fault: down}}
		cutOff.run(t)
		pass(time.Second)
		second := newPeer(ca, dir, media).run(t)
		pass(time.Second)
		third := newPeer(ca, dir, media).run(t)
		pass(16 * time.Minute)
		cert := second.shown(media)
		if cert == nil || !cert.Equal(cutOff.shown(media)) || !cert.Equal(third.shown(media)) || ca.issued() != 2 {
			t.Errorf("%d certificates; want one of each type for all peers", ca.issued())
		}
	})
}

func TestACMEWithADamagedFolder(t *testing.T) {
	for file, want := range map[string]string{media: "does not load", media + "+retry": "certificate for clients", accountKeyFile: "has no private key"} {
		synctest.Test(t, func(t *testing.T) {
			ca, dir := setUp(t)
			if err := folder(dir).write(t.Context(), file, []byte("half a fi")); err != nil {
				t.Fatal(err)
			}
			p := newPeer(ca, dir, media).run(t)
			if len(p.log.Lines(want)) == 0 || (p.shown(media) == nil) != (file == accountKeyFile) {
				t.Errorf("damaged %s: want %q, and a certificate unless it is the account's key:\n%s", file, want, p.log)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		ca, dir := setUp(t)
		if err := os.WriteFile(dir, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		p := newPeer(ca, dir, media).run(t)
		pass(20 * time.Minute)
		if len(ca.attemptTimes()) != 0 || len(p.log.Lines(failure)) != 2 {
			t.Errorf("a folder that cannot be written: want no order and two failures:\n%s", p.log)
		}
	})
}

// Earlier releases run autocert. Each side answers the other's challenges and uses its files.
func TestACMESharesAFolderWithAutocert(t *testing.T) {
	for _, challenge := range []string{tlsChallenge, httpChallenge} {
		for _, orders := range []string{"autocert", "peer"} {
			t.Run(orders+" orders by "+challenge, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					ca, dir := setUp(t)
					released := &autocert.Manager{
						Prompt: autocert.AcceptTOS, Cache: autocert.DirCache(dir),
						Client: &acme.Client{DirectoryURL: caURL + "/directory", HTTPClient: &http.Client{Transport: ca}},
					}
					p := newPeer(ca, dir, media)
					ca.port80 = map[string]http.Handler{"autocert": p.acme.Challenges(), "peer": released.HTTPHandler(nil)}[orders]
					ca.port443 = map[string]*tls.Config{"autocert": p.store.TLS(), "peer": released.TLSConfig()}[orders]
					if challenge == tlsChallenge {
						ca.port80 = nil
					} else {
						ca.port443 = nil
					}

					if orders == "autocert" {
						handshake(released.TLSConfig(), &tls.Config{ServerName: media})
						synctest.Wait()
						ca.port443 = p.store.TLS() // for the RSA certificate, which autocert has not ordered
					}
					p.run(t)
					for _, client := range []*tls.Config{{ServerName: media}, rsaOnly(media)} {
						cert := handshake(p.store.TLS(), client)
						if cert == nil || !cert.Equal(handshake(released.TLSConfig(), client)) {
							t.Errorf("the two show different certificates:\n%s", p.log)
						}
					}
					handshake(released.TLSConfig(), &tls.Config{ServerName: "next.example.com"}) // makes autocert read the account's key
					synctest.Wait()
					if len(ca.accounts) != 1 {
						t.Errorf("%d accounts; want one for both", len(ca.accounts))
					}
				})
			})
		}
	}
}

func TestACMEReplacesTheCertificateOfAnotherCA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, dir := setUp(t)
		first := newPeer(ca, dir, media)
		first.acme.config.Directory += "?staging"
		first.run(t).stop()
		old := first.shown(media)

		ca.setFault(down)
		p := newPeer(ca, dir, media).run(t)
		if old == nil || !p.shown(media).Equal(old) || p.acme.Failures()[media] == nil {
			t.Fatalf("failures = %v; want one, and the old certificate while the new CA is down", p.acme.Failures())
		}

		ca.setFault(nil)
		pass(minRetry + 2*checkInterval)
		if p.shown(media).Equal(old) || len(p.acme.Failures()) > 0 {
			t.Errorf("failures = %v; want none, and a new certificate", p.acme.Failures())
		}

		newPeer(ca, dir, media).run(t)
		if ca.issued() != 4 {
			t.Errorf("%d orders after a restart; want two at each CA", ca.issued())
		}
	})
}
