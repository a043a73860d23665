// Package keyring stores the cluster keys that a peer accepts and the primary key that it uses. To
// rotate a key without an outage, finish each step on all peers before the next: install the new
// key, use it, remove the old one.
package keyring

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"

	"srsx/cluster/durable"
	"srsx/cluster/textfile"
)

// maxKeys bounds the keys that a handshake has to try.
const maxKeys = 8

// Errors of changes to a ring.
var (
	ErrNoKeys     = errors.New("this peer has no cluster key; start every peer with -encrypt")
	ErrUnknownKey = errors.New("no such key in the ring")
	ErrPrimaryKey = errors.New("key is in use; use another one first")
	ErrRingFull   = fmt.Errorf("ring holds %d keys already; remove one that is out of use", maxKeys)
)

// Ring is a peer's set of cluster keys, backed by a file. It is safe for concurrent use.
type Ring struct {
	path   string
	gossip *memberlist.Keyring

	mu       sync.Mutex
	keys     []Key // guarded by mu, as all below; the primary first, empty without encryption
	onRemove []func(Fingerprint)
}

// Open reads the ring at path, or creates it with key. With neither, the ring stays empty. An
// existing file overrides key, because the configured key is outdated after a rotation.
func Open(path string, key Key) (*Ring, error) {
	keys, err := read(path)
	r := &Ring{path: path, keys: keys}
	if errors.Is(err, fs.ErrNotExist) {
		if key.IsZero() {
			return r, nil
		}
		err = r.save([]Key{key})
	}
	if err != nil {
		return nil, err
	}
	raw := make([][]byte, len(r.keys))
	for i, k := range r.keys {
		raw[i] = []byte(k.secret)
	}
	if r.gossip, err = memberlist.NewKeyring(raw, raw[0]); err != nil {
		return nil, fmt.Errorf("keyring for gossip: %w", err)
	}
	return r, nil
}

// read parses Serf's and Consul's format: a JSON array of base64 keys, the primary first.
func read(path string) ([]Key, error) {
	data, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read keyring: %w", err)
	}
	damaged := func(why string) error {
		return fmt.Errorf("keyring %s %s; restore the file, or remove it to start again from -encrypt", path, why)
	}
	// Drop the decoder's error: it could quote a key.
	var texts []string
	if json.Unmarshal(data, &texts) != nil {
		return nil, damaged("is not a JSON array of keys")
	}
	if len(texts) == 0 || len(texts) > maxKeys {
		return nil, damaged(fmt.Sprintf("holds %d keys; want 1 to %d", len(texts), maxKeys))
	}
	keys := make([]Key, len(texts))
	for i, text := range texts {
		if keys[i], err = Parse(text); err != nil {
			return nil, damaged(fmt.Sprintf("entry %d: %v", i+1, err))
		}
		if slices.Contains(keys[:i], keys[i]) {
			return nil, damaged(fmt.Sprintf("holds %s twice", keys[i]))
		}
	}
	return keys, nil
}

// save replaces the keys, on disk first: a peer that lost a key in a restart would be locked out.
func (r *Ring) save(keys []Key) error {
	texts := make([]string, len(keys))
	for i, k := range keys {
		texts[i] = k.Encode()
	}
	data, err := json.Marshal(texts)
	if err == nil {
		err = durable.WriteFile(r.path, append(data, '\n'))
	}
	if err != nil {
		return fmt.Errorf("save keyring: %w", err)
	}
	r.keys = keys
	return nil
}

// Empty reports whether the ring has no key, so that nothing is encrypted.
func (r *Ring) Empty() bool { return r.gossip == nil }

// Gossip returns memberlist's keyring, which tracks every change, or nil for an empty ring.
func (r *Ring) Gossip() *memberlist.Keyring { return r.gossip }

// List returns the fingerprints of the keys, the primary first.
func (r *Ring) List() []Fingerprint {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := make([]Fingerprint, len(r.keys))
	for i, k := range r.keys {
		list[i] = k.Fingerprint()
	}
	return list
}

// Has reports whether a key is in the ring.
func (r *Ring) Has(name Fingerprint) bool { return slices.Contains(r.List(), name) }

// Derived is a subkey for one purpose.
type Derived struct {
	From   Fingerprint
	Secret []byte // 32 bytes
}

// Derive returns each key's subkey for label, the primary first. Use one label per purpose.
func (r *Ring) Derive(label string) []Derived {
	r.mu.Lock()
	defer r.mu.Unlock()
	derived := make([]Derived, len(r.keys))
	for i, k := range r.keys {
		derived[i] = Derived{From: k.Fingerprint(), Secret: k.derive(label)}
	}
	return derived
}

// OnRemove registers f to run after a key is removed, to close its connections.
func (r *Ring) OnRemove(f func(Fingerprint)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.onRemove = append(r.onRemove, f)
}

// Install adds a key that is accepted but not yet used. It is idempotent. It returns [ErrNoKeys],
// [ErrRingFull], or [ErrBadKey] for the zero Key.
func (r *Ring) Install(key Key) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case key.IsZero():
		return ErrBadKey
	case len(r.keys) == 0:
		return ErrNoKeys
	case slices.Contains(r.keys, key):
		return nil
	case len(r.keys) >= maxKeys:
		return ErrRingFull
	}
	changed := append(slices.Clone(r.keys), key)
	if err := r.save(changed); err != nil {
		return err
	}
	return r.gossip.AddKey([]byte(key.secret))
}

// Use makes an installed key the primary, or returns [ErrUnknownKey].
func (r *Ring) Use(name Fingerprint) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	i, err := r.find(name)
	if err != nil || i == 0 {
		return err
	}
	key := r.keys[i]
	changed := slices.Insert(slices.Delete(slices.Clone(r.keys), i, i+1), 0, key)
	if err := r.save(changed); err != nil {
		return err
	}
	return r.gossip.UseKey([]byte(key.secret))
}

// Remove deletes a key, or returns [ErrUnknownKey] or [ErrPrimaryKey].
func (r *Ring) Remove(name Fingerprint) error {
	removed, err := r.remove(name)
	if err != nil {
		return err
	}
	for _, f := range removed { // without the lock: f may call the ring
		f(name)
	}
	return nil
}

func (r *Ring) remove(name Fingerprint) (callbacks []func(Fingerprint), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i, err := r.find(name)
	if err != nil {
		return nil, err
	}
	if i == 0 {
		return nil, ErrPrimaryKey
	}
	key := r.keys[i]
	changed := slices.Delete(slices.Clone(r.keys), i, i+1)
	if err := r.save(changed); err != nil {
		return nil, err
	}
	return slices.Clone(r.onRemove), r.gossip.RemoveKey([]byte(key.secret))
}

// find returns the index of a key. The caller holds r.mu.
func (r *Ring) find(name Fingerprint) (int, error) {
	for i, k := range r.keys {
		if k.Fingerprint() == name {
			return i, nil
		}
	}
	return 0, fmt.Errorf("%w: %q", ErrUnknownKey, name)
}
