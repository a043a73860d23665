package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"srsx/cluster/gossip"
	"srsx/cluster/keyring"
	"srsx/cluster/port"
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
		err = change.apply(p.ring)
		return p.ring.List(), err
	}
	answer, err := p.calls.Call(ctx, port.Target{ID: m.ID}, kindRing, request)
	if err != nil {
		return nil, err
	}
	return ring, json.Unmarshal(answer, &ring)
}

func (p *Peer) answerRing(_ context.Context, _ port.Peer, request []byte) ([]byte, error) {
	var change ringChange
	if err := json.Unmarshal(request, &change); err != nil {
		return nil, err
	}
	if err := change.apply(p.ring); err != nil {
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
	_, err := p.changeRings(ctx, ringChange{Use: name})
	return err
}

// RemoveKey deletes an unused key at each live peer.
func (p *Peer) RemoveKey(ctx context.Context, name keyring.Fingerprint) error {
	_, err := p.changeRings(ctx, ringChange{Remove: name})
	return err
}
