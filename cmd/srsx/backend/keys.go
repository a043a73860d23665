package backend

import (
	"crypto/hkdf"
	"crypto/sha256"
	"sync/atomic"
	"time"

	"srsx/fsm"
)

// SigningKey returns a function for the current key of one purpose. The key derives from the
// fleet's secret, and is own until there is one. The secret changes if Redis loses its data.
func SigningKey[Key ~[32]byte](fleet Fleet, purpose string, own Key) func() Key {
	const ttl = time.Second // the key is needed for every packet
	type entry struct {
		key  Key
		read time.Time
	}

	var cache atomic.Pointer[entry]
	cache.Store(&entry{key: own})
	return func() Key {
		if fleet != nil && time.Since(cache.Load().read) >= ttl {
			fleet.View(func(s *fsm.State) {
				if c, founded := s.Cluster(); founded {
					cache.Store(&entry{DeriveKey(c.Secret, purpose), time.Now()})
				}
			})
		}

		return cache.Load().key
	}
}

// DeriveKey returns the key for one purpose, by HKDF-SHA256 (RFC 5869).
func DeriveKey(secret [32]byte, purpose string) [32]byte {
	b, err := hkdf.Key(sha256.New, secret[:], nil, "srsx "+purpose, len(secret))
	if err != nil {
		panic(err) // only for an invalid length
	}

	return [32]byte(b)
}
