package certs

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/crypto/acme/autocert"
)

// folder is the directory with the ACME data. Its layout is that of autocert's cache, because
// earlier releases have stored it so. The file NAME has a domain's ECDSA key and chain.
type folder string

const (
	accountKeyFile   = "acme_account+key"
	rsaSuffix        = "+rsa"     // after NAME: the RSA key and chain
	tlsAnswerSuffix  = "+token"   // after NAME: the key and certificate for tls-alpn-01
	httpAnswerSuffix = "+http-01" // after a challenge's token: the body for http-01
	retrySuffix      = "+retry"   // after NAME: see writeRetry; autocert ignores it
)

func (f folder) path(file string) string { return filepath.Join(string(f), file) }

// write replaces a file atomically, with mode 0600. It finishes even if ctx has ended, so that a
// shutdown loses no certificate.
func (f folder) write(ctx context.Context, file string, content []byte) error {
	return autocert.DirCache(f).Put(context.WithoutCancel(ctx), file, content)
}

// remove deletes an answer or a retry file. One that stays does no harm.
func (f folder) remove(file string) { _ = os.Remove(f.path(file)) }

// caLabel starts the first line of a certificate's file, which has the URL of its CA. Readers of PEM ignore
// such text (RFC 7468 section 2).
const caLabel = "ACME directory: "

// readCertificate also returns the URL of the CA. It is empty if an older release wrote the file.
func (f folder) readCertificate(file, name string) (cert *tls.Certificate, caURL string, err error) {
	text, err := os.ReadFile(f.path(file))
	if err != nil {
		return nil, "", err
	}
	cert, err = parseCertificate(text, name)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", f.path(file), err)
	}

	if rest, isLabelled := strings.CutPrefix(string(text), caLabel); isLabelled {
		caURL, _, _ = strings.Cut(rest, "\n")
	}
	return cert, strings.TrimSpace(caURL), nil
}

func (f folder) writeCertificate(ctx context.Context, file string, cert *tls.Certificate, caURL string) error {
	text, err := encodePEM(cert.PrivateKey, cert.Certificate)
	if err != nil {
		return err
	}
	return f.write(ctx, file, append([]byte(caLabel+caURL+"\n"), text...))
}

// writeRetry notes the time before which no process may order for name at the CA with this URL.
func (f folder) writeRetry(ctx context.Context, name, caURL string, at time.Time) error {
	return f.write(ctx, name+retrySuffix, []byte(at.UTC().Format(time.RFC3339Nano)+" "+caURL))
}

// readRetry returns the time of [folder.writeRetry]. It is zero if the file is missing, damaged or
// about another CA.
func (f folder) readRetry(name, caURL string) time.Time {
	text, _ := os.ReadFile(f.path(name + retrySuffix))
	at, _ := time.Parse(time.RFC3339Nano, strings.TrimSuffix(string(text), " "+caURL))
	return at
}

// accountKey returns the key of the account, and creates it at the first call.
func (f folder) accountKey(ctx context.Context) (crypto.Signer, error) {
	text, err := os.ReadFile(f.path(accountKeyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return f.createAccountKey(ctx)
	}
	if err != nil {
		return nil, err
	}
	key := parseKey(text)
	if key == nil {
		return nil, fmt.Errorf("%s has no private key; remove it to get a new account", f.path(accountKeyFile))
	}
	return key, nil
}

func (f folder) createAccountKey(ctx context.Context) (crypto.Signer, error) {
	key, err := newECDSAKey()
	if err != nil {
		return nil, err
	}
	text, err := encodePEM(key, nil)
	if err != nil {
		return nil, err
	}
	return key, f.write(ctx, accountKeyFile, text)
}

// parseKey reads a private key in PEM as SEC 1, PKCS #1 or PKCS #8. It returns nil for other text.
func parseKey(text []byte) crypto.Signer {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil
	}
	if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
		return key
	}
	key, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
	signer, _ := key.(crypto.Signer)
	return signer
}

// parseCertificate reads a key and its chain in PEM. The certificate must be for name.
func parseCertificate(text []byte, name string) (*tls.Certificate, error) {
	cert, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, err
	}
	err = cert.Leaf.VerifyHostname(name)
	if err != nil {
		return nil, err
	}
	return &cert, nil
}

// encodePEM returns the key, followed by the chain. autocert needs this order.
func encodePEM(key crypto.PrivateKey, chain [][]byte) ([]byte, error) {
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	for _, der := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return text, nil
}
