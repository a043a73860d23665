// Package keyring stores the cluster keys that a peer accepts and the primary key that it uses. To
// rotate a key without an outage, finish each step on all peers before the next: install the new
// key, use it, remove the old one. The same steps turn encryption on, with [None] as the old key.
package keyring

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"

	"srsx/cluster/internal/durable"
	"srsx/cluster/textfile"
)

// maxKeys bounds the keys that a handshake has to try.
const maxKeys = 8

// None stands for unencrypted traffic. A ring lists it like a key while encryption is turned on.
const None Fingerprint = "none"

// name returns the key's entry in a list: its fingerprint, or None for the zero Key.
func (k Key) name() Fingerprint { return cmp.Or(k.Fingerprint(), None) }

// Errors of changes to a ring.
var (
	ErrUnknownKey = errors.New("no such key in the ring")
	ErrPrimaryKey = errors.New("key is in use; use another one first")
	ErrRingFull   = fmt.Errorf("ring holds %d keys already; remove one that is out of use", maxKeys)
)

// Ring is a peer's set of cluster keys, backed by a file. It is safe for concurrent use.
type Ring struct {
	path string

	mu       sync.Mutex
	keys     []Key // guarded by mu, as all below; the primary first, empty without encryption
	gossip   *memberlist.Keyring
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
	return r, r.renewGossip()
}

// renewGossip replaces memberlist's keyring.
func (r *Ring) renewGossip() (err error) {
	var raw [][]byte
	for _, k := range r.keys {
		if !k.IsZero() {
			raw = append(raw, []byte(k.secret))
		}
	}
	r.gossip = nil
	if len(raw) > 0 {
		r.gossip, err = memberlist.NewKeyring(raw, raw[0])
	}
	return err
}

// change saves keys. If encryption is fully on, inGossip makes the same change in memberlist's
// keyring; otherwise that is replaced. The caller holds r.mu.
func (r *Ring) change(keys []Key, inGossip func() error) error {
	plain := r.acceptsPlain()
	if err := r.save(keys); err != nil {
		return err
	}
	if plain {
		return r.renewGossip()
	}
	return inGossip()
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
		keys[i], err = Parse(text)
		if err != nil && text != string(None) {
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
	if len(keys) == 1 && keys[0].IsZero() { // a file without a key would override -encrypt
		if err := os.Remove(r.path); err != nil {
			return fmt.Errorf("save keyring: %w", err)
		}
		r.keys = nil
		return nil
	}
	texts := make([]string, len(keys))
	for i, k := range keys {
		texts[i] = cmp.Or(k.Encode(), string(None))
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

// Plain reports whether this peer sends and accepts traffic that no key protects.
func (r *Ring) Plain() (sends, accepts bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.keys) == 0 || r.keys[0].IsZero(), r.acceptsPlain()
}

func (r *Ring) acceptsPlain() bool { return len(r.keys) == 0 || slices.Contains(r.keys, Key{}) }

// Gossip returns memberlist's keyring, or nil for an empty ring. Once encryption is fully on, it
// tracks every change.
func (r *Ring) Gossip() *memberlist.Keyring {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.gossip
}

// List returns the fingerprints of the keys, the primary first.
func (r *Ring) List() []Fingerprint {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := make([]Fingerprint, len(r.keys))
	for i, k := range r.keys {
		list[i] = k.name()
	}
	return list
}

// Has reports whether a key is in the ring. An empty ring has only None.
func (r *Ring) Has(name Fingerprint) bool {
	list := r.List()
	if len(list) == 0 {
		return name == None
	}
	return slices.Contains(list, name)
}

// Derived is a subkey for one purpose.
type Derived struct {
	From   Fingerprint
	Secret []byte // 32 bytes
}

// Derive returns each key's subkey for label, the primary first. Use one label per purpose.
func (r *Ring) Derive(label string) []Derived {
	r.mu.Lock()
	defer r.mu.Unlock()
	var derived []Derived
	for _, k := range r.keys {
		if !k.IsZero() {
			derived = append(derived, Derived{From: k.Fingerprint(), Secret: k.derive(label)})
		}
	}
	return derived
}

// OnRemove registers f to run after a key is removed, to close its connections.
func (r *Ring) OnRemove(f func(Fingerprint)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.onRemove = append(r.onRemove, f)
}

// Install adds a key that is accepted but not yet used. It is idempotent. It returns [ErrRingFull],
// or [ErrBadKey] for the zero Key.
func (r *Ring) Install(key Key) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case key.IsZero():
		return ErrBadKey
	case len(r.keys) == 0:
		return r.change([]Key{{}, key}, nil)
	case slices.Contains(r.keys, key):
		return nil
	case len(r.keys) >= maxKeys:
		return ErrRingFull
	}
	changed := append(slices.Clone(r.keys), key)
	return r.change(changed, func() error { return r.gossip.AddKey([]byte(key.secret)) })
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
	return r.change(changed, func() error { return r.gossip.UseKey([]byte(key.secret)) })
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
	return slices.Clone(r.onRemove), r.change(changed, func() error { return r.gossip.RemoveKey([]byte(key.secret)) })
}

// find returns the index of a key. The caller holds r.mu.
func (r *Ring) find(name Fingerprint) (int, error) {
	for i, k := range r.keys {
		if k.name() == name {
			return i, nil
		}
	}
	return 0, fmt.Errorf("%w: %q", ErrUnknownKey, name)
}
