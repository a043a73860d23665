package fetch

import (
	"crypto/sha256"

	"srsx/proxy/http/hls/link/params"
)

// Key is a digest of a stream, a host and a path, which a client can make long.
type Key [16]byte

// Digest returns the key of some texts.
func Digest(texts ...string) Key {
	joined := make([]byte, 0, 256) // on the stack
	for i, text := range texts {
		if i > 0 {
			joined = append(joined, params.Separator...)
		}
		joined = append(joined, text...)
	}

	sum := sha256.Sum256(joined)
	return Key(sum[:])
}
