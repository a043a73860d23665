package agent

import (
	"cmp"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"srsx/cluster/node"
	"srsx/cluster/textfile"
	"srsx/cmd/srsx/config"
	"srsx/fsm"
	"srsx/proxy/http/hls"
)

const (
	nodeNameFile = "node-name"
	hintKeyFile  = "hls-hint.key"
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
	a.node, err = saveNodeName(a.dir.Path(nodeNameFile), a.config.Node)
	if err != nil {
		return err
	}
	a.address, err = a.chooseAddress(ctx)
	if err != nil {
		return err
	}
	a.localKey, err = hls.LoadHintKey(a.dir.Path(hintKeyFile))
	if err != nil {
		return err
	}
	return a.openTLS()
}

// nodeName returns the given name, else the saved one, else the host name.
func nodeName(path, given string) (name, saved string, err error) {
	content, err := textfile.Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", "", fmt.Errorf("read node name: %w", err)
	}
	saved = strings.TrimSpace(string(content))
	name = cmp.Or(given, saved)
	if name == "" {
		name, _ = os.Hostname()
	}
	if name == "" || config.CheckName(name) != nil {
		name = "srsx"
	}
	return name, saved, nil
}

// saveNodeName saves and returns the peer's name, so that it survives renaming the host.
func saveNodeName(path, given string) (string, error) {
	name, saved, err := nodeName(path, given)
	if err != nil || name == saved {
		return name, err
	}
	if err := os.WriteFile(path, []byte(name+"\n"), 0o600); err != nil {
		return "", fmt.Errorf("save node name: %w", err)
	}
	return name, nil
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
