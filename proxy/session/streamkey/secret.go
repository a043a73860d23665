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
	// lookalike also matches a secret that was cut, or changed to capitals.
	lookalike = regexp.MustCompile(`(?i)` + prefix + `[a-z0-9]{16,}`)
	// parameter matches key=SECRET with the separators of a URL or an SRT stream ID around it.
	parameter = regexp.MustCompile(`(^|[?&,:])key=(` + secretPattern.String() + `)([&,]?)`)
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
	if !strings.Contains(text, "k_") && !strings.Contains(text, "K_") {
		return text
	}
	return lookalike.ReplaceAllString(text, prefix+"...")
}

// Cut removes each parameter key=SECRET from a URL, a query or an SRT stream ID. It returns the first
// secret, or "". The other parameters keep their order and spelling.
func Cut(text string) (rest, secret string) {
	if !strings.Contains(text, prefix) {
		return text, ""
	}
	const maxParameters = 8 // bounds the work; no client has a reason to send more
	for range maxParameters {
		at := parameter.FindStringSubmatchIndex(text)
		if at == nil {
			break
		}
		if secret == "" {
			secret = text[at[4]:at[5]]
		}
		isLast := at[6] == at[7]
		if isLast {
			text = text[:at[0]] + text[at[1]:]
		} else {
			text = text[:at[3]] + text[at[1]:] // the next parameter takes over the separator
		}
	}
	return text, secret
}
