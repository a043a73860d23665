package keyring

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/hashicorp/memberlist"
)

// ErrBadKey means that a text is not the base64 of 16, 24 or 32 bytes.
var ErrBadKey = errors.New("not a cluster key")

const (
	generatedSize    = 32 // bytes: AES-256 for gossip
	derivedSize      = 32 // bytes: SHA-256
	fingerprintSize  = 6  // bytes: enough to tell the few keys of a ring apart
	fingerprintLabel = "srsx key fingerprint"
)

// Key is a cluster key. It formats as its fingerprint, so that it cannot leak into a log or an
// error; only Encode reveals it. The zero value means no key.
type Key struct{ secret string }

// Fingerprint identifies a key without revealing it: 12 hexadecimal digits.
type Fingerprint string

// Generate makes a new random key of 32 bytes.
func Generate() Key {
	secret := make([]byte, generatedSize)
	_, _ = rand.Read(secret) // never fails: crypto/rand ends the process instead
	return Key{string(secret)}
}

// Parse decodes 16, 24 or 32 bytes of base64. Its error matches [ErrBadKey] and omits text.
func Parse(text string) (Key, error) {
	secret, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil {
		return Key{}, fmt.Errorf("%w: want base64 as `srsx keygen` prints it", ErrBadKey)
	}
	if err := memberlist.ValidateKey(secret); err != nil {
		return Key{}, fmt.Errorf("%w: it has %d bytes; want 16, 24 or 32", ErrBadKey, len(secret))
	}
	return Key{string(secret)}, nil
}

// IsZero reports whether k is no key.
func (k Key) IsZero() bool { return k.secret == "" }

// Encode returns the secret in base64.
func (k Key) Encode() string { return base64.StdEncoding.EncodeToString([]byte(k.secret)) }

// Fingerprint returns the key's fingerprint, or "" for the zero Key.
func (k Key) Fingerprint() Fingerprint {
	if k.IsZero() {
		return ""
	}
	return Fingerprint(hex.EncodeToString(k.derive(fingerprintLabel)[:fingerprintSize]))
}

// Format implements fmt.Formatter for every verb.
func (k Key) Format(w fmt.State, _ rune) { _, _ = io.WriteString(w, "key "+string(k.Fingerprint())) }

// derive returns an independent 32-byte subkey for each label (HKDF-SHA256, RFC 5869).
func (k Key) derive(label string) []byte {
	derived, err := hkdf.Key(sha256.New, []byte(k.secret), nil, label, derivedSize)
	if err != nil {
		// Needs a secret below 14 bytes in FIPS mode, which Parse rejects.
		panic(err)
	}
	return derived
}
