// Package certs provides the TLS certificates for clients, from files or by ACME.
package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/crypto/acme"
)

// File is a certificate with its chain, and its key, in PEM.
type File struct {
	Cert string
	Key  string // may be the same file
	// Read reads both files. The default is [tls.LoadX509KeyPair].
	Read func(cert, key string) (tls.Certificate, error)
}

// Store picks a certificate by server name (SNI). It is safe for concurrent use.
type Store struct {
	files []File
	acme  *ACME // nil: none
	log   *slog.Logger

	mu        sync.Mutex // guards what follows
	loaded    []loaded   // in the order of files
	lastError string     // logged once, although each handshake retries
}

type loaded struct {
	stamps [2]stamp
	recent bool // just written: another write may get the same modification time
	cert   *tls.Certificate
}

// stamp identifies a version of a file.
type stamp struct {
	modified time.Time
	size     int64
}

// Open loads the files. issuer, which may be nil, serves names that the files do not cover.
func Open(files []File, issuer *ACME, log *slog.Logger) (*Store, error) {
	s := &Store{files: files, acme: issuer, log: log, loaded: make([]loaded, len(files))}
	for i, file := range files {
		fresh, _, err := file.load(loaded{})
		if err != nil {
			return nil, err
		}
		s.loaded[i] = fresh
		logLoaded(s.log, fresh.cert)
	}
	return s, nil
}

// TLS returns the configuration of a listener: TLS 1.2 and newer, HTTP/1.1.
func (s *Store) TLS() *tls.Config {
	protocols := []string{"http/1.1"}
	if s.acme != nil {
		protocols = append(protocols, acme.ALPNProto)
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: protocols, GetCertificate: s.certificate}
}

// certificate falls back to the first certificate, so that the client can report the mismatch.
func (s *Store) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if s.acme != nil && isChallenge(hello) {
		return s.acme.challengeCertificate(hello)
	}
	s.Reload()
	s.mu.Lock()
	own := slices.Clone(s.loaded)
	s.mu.Unlock()
	fits := func(l loaded) bool { return hello.SupportsCertificate(l.cert) == nil }
	isForACME := func() bool { return len(own) == 0 || s.acme.has(hello.ServerName) }
	switch i := slices.IndexFunc(own, fits); {
	case i >= 0:
		return own[i].cert, nil
	case s.acme != nil && isForACME():
		return s.acme.certificate(hello)
	case len(own) > 0:
		return own[0].cert, nil
	default:
		return nil, errors.New("no certificate")
	}
}

// Reload reads changed files, as each handshake does. A broken file leaves the old one in use.
func (s *Store) Reload() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var failed error
	for i, file := range s.files {
		fresh, changed, err := file.load(s.loaded[i])
		if err != nil {
			failed = err
			continue
		}
		s.loaded[i] = fresh
		if changed {
			logLoaded(s.log, fresh.cert)
		}
	}
	lastError := ""
	if failed != nil {
		lastError = failed.Error()
	}
	if lastError != s.lastError && failed != nil {
		s.log.Warn("changed certificate does not load; the old one stays in use", "err", failed)
	}
	s.lastError = lastError
}

// Problem says why a changed file does not load, or returns "".
func (s *Store) Problem() string {
	s.Reload()

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastError
}

func logLoaded(log *slog.Logger, cert *tls.Certificate) {
	log.Info("certificate for clients", "names", namesOf(cert), "until", cert.Leaf.NotAfter, "issuer", cert.Leaf.Issuer.CommonName)
}

func namesOf(cert *tls.Certificate) []string {
	names := slices.Clone(cert.Leaf.DNSNames)
	for _, ip := range cert.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// load reads the files if they may have changed, and reports whether the certificate did.
func (f File) load(before loaded) (fresh loaded, changed bool, err error) {
	const mtimeResolution = 100 * time.Millisecond
	for i, name := range []string{f.Cert, f.Key} {
		var info os.FileInfo
		info, err = os.Stat(name)
		if err != nil {
			return before, false, fmt.Errorf("certificate: %w", err)
		}
		fresh.stamps[i] = stamp{info.ModTime(), info.Size()}
		fresh.recent = fresh.recent || time.Since(info.ModTime()) < mtimeResolution
	}
	if before.cert != nil && !before.recent && fresh.stamps == before.stamps {
		return before, false, nil
	}
	if f.Read == nil {
		f.Read = tls.LoadX509KeyPair
	}
	pair, err := f.Read(f.Cert, f.Key)
	if err != nil {
		return before, false, fmt.Errorf("certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	fresh.cert = &pair
	return fresh, before.cert == nil || !bytes.Equal(before.cert.Certificate[0], pair.Certificate[0]), nil
}

// InUse returns the certificates by the path of their file. It reads changed files first.
func (s *Store) InUse() map[string]*x509.Certificate {
	s.Reload()
	byPath := make(map[string]*x509.Certificate)
	if s.acme != nil {
		byPath = s.acme.inUse()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, l := range s.loaded {
		byPath[s.files[i].Cert] = l.cert.Leaf
	}
	return byPath
}
