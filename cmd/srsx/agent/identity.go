package agent

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"time"

	"srsx/cluster/node"
	"srsx/cmd/srsx/agent/identity"
	"srsx/fsm"
	"srsx/proxy/http/hls"
)

// openDataDir locks the data directory, or inherits the predecessor's lock.
func (a *agent) openDataDir() (err error) {
	if lock := a.ports.Lock(); lock != nil {
		a.dir, err = node.InheritDataDir(a.config.DataDir, lock)
	} else {
		a.dir, err = node.OpenDataDir(a.config.DataDir)
	}

	if err != nil {
		return fmt.Errorf("-data-dir: %w", err)
	}
	return nil
}

// loadIdentity determines the peer's name, address, signing key and certificates.
func (a *agent) loadIdentity(ctx context.Context) (err error) {
	a.node, err = identity.SaveName(a.dir.Path(identity.NameFile), a.config.Node)
	if err != nil {
		return err
	}

	a.address, err = identity.ChooseAddress(ctx, a.config, a.dir, a.log)
	if err != nil {
		return err
	}

	a.localKey, err = hls.LoadHintKey(a.dir.Path(identity.HintKeyFile))
	if err != nil {
		return err
	}

	return a.openTLS()
}

// signingKey returns a function for the current key of one purpose. The key derives from the
// group's secret, and is own until there is one. The secret changes if Redis loses its data.
func signingKey[Key ~[32]byte](group peerGroup, purpose string, own Key) func() Key {
	const ttl = time.Second // the key is needed for every packet
	type entry struct {
		key  Key
		read time.Time
	}

	var cache atomic.Pointer[entry]
	cache.Store(&entry{key: own})
	return func() Key {
		if group != nil && time.Since(cache.Load().read) >= ttl {
			group.View(func(s *fsm.State) {
				if c, founded := s.Cluster(); founded {
					cache.Store(&entry{deriveKey(c.Secret, purpose), time.Now()})
				}
			})
		}

		return cache.Load().key
	}
}

func deriveKey(secret [32]byte, purpose string) [32]byte {
	b, err := hkdf.Key(sha256.New, secret[:], nil, "srsx "+purpose, len(secret))
	if err != nil {
		panic(err) // only for an invalid length
	}

	return [32]byte(b)
}
