package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/transport/keyring"
	"srsx/cluster/transport/port"
)

// ringChange is one change of the keyring. The zero value only lists the keys.
type ringChange struct {
	Install     string // base64
	Use, Remove keyring.Fingerprint
}

func (c ringChange) apply(ring *keyring.Ring) error {
	switch {
	case c.Install != "":
		key, err := keyring.Parse(c.Install)
		if err != nil {
			return err
		}
		return ring.Install(key)
	case c.Use != "":
		return ring.Use(c.Use)
	case c.Remove != "":
		return ring.Remove(c.Remove)
	default:
		return nil
	}
}

// ErrKeysDiffer means that a change would cut off a peer that has not finished the previous step.
var ErrKeysDiffer = errors.New("the previous step has not reached every peer")

// keys changes the keyrings of all live peers.
type keys struct {
	*roster

	ring     *keyring.Ring
	rekeying sync.Mutex // keeps the ring and gossip in step
}

func encryptionOf(ring *keyring.Ring) gossip.Encryption {
	sends, accepts := ring.Plain()
	return gossip.Encryption{Keyring: ring.Gossip(), SendPlain: sends, AcceptPlain: accepts}
}

// Encrypted reports whether this peer refuses all cluster traffic that no key protects.
func (k *keys) Encrypted() bool { return !k.ring.Has(keyring.None) }

func (k *keys) changeOwnRing(ctx context.Context, change ringChange) error {
	k.rekeying.Lock()
	defer k.rekeying.Unlock()
	was := k.Encrypted()
	ringErr := change.apply(k.ring)
	gossipErr := k.gossip.SetEncryption(ctx, encryptionOf(k.ring))
	if err := errors.Join(ringErr, gossipErr); err != nil {
		return err
	}
	if !was && k.Encrypted() {
		k.log.InfoContext(ctx, "encryption is on: peers without the key are refused", "event", "encrypted")
	}
	return nil
}

// checkRings fails if this peer's ring is ready for a change and another live peer's is not. The
// change itself reports this peer's error, and the peers that do not answer.
func (k *keys) checkRings(ctx context.Context, step string, ready func([]keyring.Fingerprint) bool) error {
	rings, _ := k.Keys(ctx)
	for name, ring := range rings {
		if !ready(ring) && ready(k.ring.List()) {
			return fmt.Errorf("%w: repeat srsx keyring %s for %s", ErrKeysDiffer, step, name)
		}
	}
	return nil
}

// changeRings applies a change at each live peer and returns the new rings by peer name. The error
// names the peers that failed.
func (k *keys) changeRings(ctx context.Context, change ringChange) (map[string][]keyring.Fingerprint, error) {
	rings := make(map[string][]keyring.Fingerprint)
	var failed []error
	for _, m := range k.gossip.Members() {
		if m.State != gossip.Alive {
			continue
		}
		ring, err := k.changeRing(ctx, m, change)
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", m.Name, err))
			continue
		}
		rings[m.Name] = ring
	}
	return rings, errors.Join(failed...)
}

func (k *keys) changeRing(ctx context.Context, m gossip.Member, change ringChange) ([]keyring.Fingerprint, error) {
	if m.ID == k.id {
		err := k.changeOwnRing(ctx, change)
		return k.ring.List(), err
	}

	ring, err := k.callRing(ctx, m, change)
	if change.Remove == "" {
		return ring, err
	}

	// A removal at either end closes the connections that use the key, perhaps under a call.
	const maxRounds = 3
	for round := 0; err != nil && round < maxRounds; round++ {
		ring, err = k.callRing(ctx, m, ringChange{})
		if err == nil && slices.Contains(ring, change.Remove) {
			ring, err = k.callRing(ctx, m, change)
		}
	}

	return ring, err
}

func (k *keys) callRing(ctx context.Context, m gossip.Member, change ringChange) (ring []keyring.Fingerprint, err error) {
	request, err := json.Marshal(change)
	if err != nil {
		return nil, err
	}

	answer, err := k.calls.Call(ctx, port.Target{ID: m.ID}, kindRing, request)
	if err != nil {
		return nil, err
	}

	return ring, json.Unmarshal(answer, &ring)
}

func (k *keys) answerRing(ctx context.Context, _ port.Peer, request []byte) ([]byte, error) {
	var change ringChange
	if err := json.Unmarshal(request, &change); err != nil {
		return nil, err
	}
	if err := k.changeOwnRing(ctx, change); err != nil {
		return nil, err
	}
	return json.Marshal(k.ring.List())
}

// Keys returns the fingerprints at each live peer, by peer name.
func (k *keys) Keys(ctx context.Context) (map[string][]keyring.Fingerprint, error) {
	return k.changeRings(ctx, ringChange{})
}

// InstallKey adds a base64 key at each live peer.
func (k *keys) InstallKey(ctx context.Context, key string) error {
	_, err := k.changeRings(ctx, ringChange{Install: key})
	return err
}

// UseKey makes an installed key the primary at each live peer.
func (k *keys) UseKey(ctx context.Context, name keyring.Fingerprint) error {
	installed := func(ring []keyring.Fingerprint) bool { return slices.Contains(ring, name) }
	if err := k.checkRings(ctx, "install", installed); err != nil {
		return err
	}
	_, err := k.changeRings(ctx, ringChange{Use: name})
	return err
}

// RemoveKey deletes an unused key at each live peer.
func (k *keys) RemoveKey(ctx context.Context, name keyring.Fingerprint) error {
	unused := func(ring []keyring.Fingerprint) bool {
		if len(ring) == 0 {
			return name != keyring.None
		}
		return ring[0] != name
	}
	if err := k.checkRings(ctx, "use", unused); err != nil {
		return err
	}
	_, err := k.changeRings(ctx, ringChange{Remove: name})
	return err
}
