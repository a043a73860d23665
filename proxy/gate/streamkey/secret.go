package streamkey

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"regexp"
	"strings"
)

// A secret is a fixed prefix and 160 random bits. The prefix lets a peer recognize a secret that it does
// not know, such as a revoked one, and keep it out of logs and stream names. The bits are too many to
// search, so a fast hash is enough.
const (
	prefix      = "sxk_"
	randomBytes = 20
	secretSize  = len(prefix) + 32 // in base32
	idSize      = 16               // hexadecimal digits of the hash
)

var (
	secretPattern = regexp.MustCompile(prefix + `[a-z2-7]{32}\b`)
	// lookalike also matches a secret that was cut, escaped or changed to capitals, or has lost its underscore.
	lookalike = regexp.MustCompile(`(?i)sxk(?:_|%(?:25)*5f)[a-z0-9]{8,}|\bsxk[-+. ]?[a-z2-7]{24,}`)
)

func newSecret() string {
	var random [randomBytes]byte
	_, _ = rand.Read(random[:]) // never fails
	return prefix + strings.ToLower(base32.StdEncoding.EncodeToString(random[:]))
}

func hashOf(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// IDOf returns the public ID of the key with a secret.
func IDOf(secret string) string { return hashOf(secret)[:idSize] }

// IsSecret reports whether all of a text has the form of a secret.
func IsSecret(text string) bool { return len(text) == secretSize && Find(text) == text }

// Find returns the first secret in a text, or "".
func Find(text string) string {
	if !strings.Contains(text, prefix) {
		return ""
	}
	return secretPattern.FindString(text)
}

// Hide replaces everything in a text that looks like a secret.
func Hide(text string) string {
	if !mayHaveSecret(text) {
		return text
	}
	return lookalike.ReplaceAllString(text, prefix+"...")
}

// mayHaveSecret is a fast test for the letters that every lookalike starts with.
func mayHaveSecret(text string) bool {
	const lowerCase = 'a' - 'A'
	for i := 2; i < len(text); i++ {
		if text[i-1]|lowerCase == 'x' && strings.EqualFold(text[i-2:i+1], prefix[:3]) {
			return true
		}
	}
	return false
}

// Reveals reports whether a text gives a secret away, so that it must not be a stream's name. It also finds
// the secret of a known key without its prefix, or with other characters in between.
func (k Keys) Reveals(text string) bool { return Hide(text) != text || k.hasKnown(text) }

// hasKnown costs one hash for each letter after the 31st.
func (k Keys) hasKnown(text string) bool {
	const size = secretSize - len(prefix)
	if len(text) < size {
		return false
	}
	tables, ok := k.tables()
	if !ok {
		return false
	}

	letters := strings.Map(func(r rune) rune {
		if strings.ContainsRune("abcdefghijklmnopqrstuvwxyz234567", r) {
			return r
		}
		return -1
	}, strings.ToLower(text))

	for end := size; end <= len(letters); end++ {
		if tables.LastRevision(keyTable, IDOf(prefix+letters[end-size:end])) > 0 {
			return true
		}
	}
	return false
}
