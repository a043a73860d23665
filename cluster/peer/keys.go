package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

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

func (p *Peer) encryption() gossip.Encryption {
	sends, accepts := p.ring.Plain()
	return gossip.Encryption{Keyring: p.ring.Gossip(), SendPlain: sends, AcceptPlain: accepts}
}

// Encrypted reports whether this peer refuses all cluster traffic that no key protects.
func (p *Peer) Encrypted() bool { return !p.ring.Has(keyring.None) }

func (p *Peer) changeOwnRing(ctx context.Context, change ringChange) error {
	p.rekeying.Lock()
	defer p.rekeying.Unlock()
	was := p.Encrypted()
	if err := errors.Join(change.apply(p.ring), p.gossip.SetEncryption(ctx, p.encryption())); err != nil {
		return err
	}
	if !was && p.Encrypted() {
		p.log.InfoContext(ctx, "encryption is on: peers without the key are refused", "event", "encrypted")
	}
	return nil
}

// checkRings fails if this peer's ring is ready for a change and another live peer's is not. The
// change itself reports this peer's error, and the peers that do not answer.
func (p *Peer) checkRings(ctx context.Context, step string, ready func([]keyring.Fingerprint) bool) error {
	rings, _ := p.Keys(ctx)
	for name, ring := range rings {
		if !ready(ring) && ready(p.ring.List()) {
			return fmt.Errorf("%w: repeat srsx keyring %s for %s", ErrKeysDiffer, step, name)
		}
	}
	return nil
}

// changeRings applies a change at each live peer and returns the new rings by peer name. The error
// names the peers that failed.
func (p *Peer) changeRings(ctx context.Context, change ringChange) (map[string][]keyring.Fingerprint, error) {
	request, err := json.Marshal(change)
	if err != nil {
		return nil, err
	}
	rings := make(map[string][]keyring.Fingerprint)
	var failed []error
	for _, m := range p.gossip.Members() {
		if m.State != gossip.Alive {
			continue
		}
		ring, err := p.changeRing(ctx, m, change, request)
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", m.Name, err))
			continue
		}
		rings[m.Name] = ring
	}
	return rings, errors.Join(failed...)
}

func (p *Peer) changeRing(ctx context.Context, m gossip.Member, change ringChange, request []byte) (ring []keyring.Fingerprint, err error) {
	if m.ID == p.id {
		err = p.changeOwnRing(ctx, change)
		return p.ring.List(), err
	}
	answer, err := p.calls.Call(ctx, port.Target{ID: m.ID}, kindRing, request)
	if err != nil && change.Remove != "" {
		// A removal closes the connections that use the key, perhaps the one for the reply.
		now, listErr := p.changeRing(ctx, m, ringChange{}, []byte("{}"))
		if listErr == nil && !slices.Contains(now, change.Remove) {
			return now, nil
		}
	}
	if err != nil {
		return nil, err
	}
	return ring, json.Unmarshal(answer, &ring)
}

func (p *Peer) answerRing(ctx context.Context, _ port.Peer, request []byte) ([]byte, error) {
	var change ringChange
	if err := json.Unmarshal(request, &change); err != nil {
		return nil, err
	}
	if err := p.changeOwnRing(ctx, change); err != nil {
		return nil, err
	}
	return json.Marshal(p.ring.List())
}

// Keys returns the fingerprints at each live peer, by peer name.
func (p *Peer) Keys(ctx context.Context) (map[string][]keyring.Fingerprint, error) {
	return p.changeRings(ctx, ringChange{})
}

// InstallKey adds a base64 key at each live peer.
func (p *Peer) InstallKey(ctx context.Context, key string) error {
	_, err := p.changeRings(ctx, ringChange{Install: key})
	return err
}

// UseKey makes an installed key the primary at each live peer.
func (p *Peer) UseKey(ctx context.Context, name keyring.Fingerprint) error {
	installed := func(ring []keyring.Fingerprint) bool { return slices.Contains(ring, name) }
	if err := p.checkRings(ctx, "install", installed); err != nil {
		return err
	}
	_, err := p.changeRings(ctx, ringChange{Use: name})
	return err
}

// RemoveKey deletes an unused key at each live peer.
func (p *Peer) RemoveKey(ctx context.Context, name keyring.Fingerprint) error {
	unused := func(ring []keyring.Fingerprint) bool {
		return (len(ring) > 0 && ring[0] != name) || (len(ring) == 0 && name != keyring.None)
	}
	if err := p.checkRings(ctx, "use", unused); err != nil {
		return err
	}
	_, err := p.changeRings(ctx, ringChange{Remove: name})
	return err
}
