package fetch

import (
	"crypto/sha256"
	"strings"

	"srsx/proxy/http/hls/link/params"
)

// Key is a digest of a stream, a host and a path, which a client can make long.
type Key [16]byte

// Digest returns the key of some texts.
func Digest(texts ...string) Key {
	sum := sha256.Sum256([]byte(strings.Join(texts, params.Separator)))
	return Key(sum[:])
}
