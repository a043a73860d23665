package peer

import (
	"context"
	"crypto/x509"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/transport/keyring"
	"srsx/cluster/transport/port"
)

// Known returns the holder of each name that gossip knows, ordered by name, without calling them.
// A name passes to a replacement when the former holder has left.
func (p *Peer) Known() []gossip.Member {
	return p.members.known()
}

// Alive returns the other live peers according to gossip.
func (p *Peer) Alive() []gossip.Member {
	return p.members.others()
}

// NameOf returns the name of the member with an id, or "".
func (p *Peer) NameOf(id string) string {
	return p.members.nameOf(id)
}

// AskPeer sends a question to [Config.Media] of another peer.
func (p *Peer) AskPeer(ctx context.Context, id string, question []byte) ([]byte, error) {
	return p.calls.Call(ctx, port.Target{ID: id}, kindMedia, question)
}

func (p *Peer) answerPeer(_ context.Context, _ port.Peer, question []byte) ([]byte, error) {
	return p.config.Media(question)
}

// Encrypted reports whether this peer refuses all cluster traffic that no key protects.
func (p *Peer) Encrypted() bool {
	return p.keys.encrypted()
}

// Keys returns the fingerprints at each live peer, by peer name.
func (p *Peer) Keys(ctx context.Context) (map[string][]keyring.Fingerprint, error) {
	return p.keys.list(ctx)
}

// InstallKey adds a base64 key at each live peer.
func (p *Peer) InstallKey(ctx context.Context, key string) error {
	return p.keys.install(ctx, key)
}

// UseKey makes an installed key the primary at each live peer.
func (p *Peer) UseKey(ctx context.Context, name keyring.Fingerprint) error {
	return p.keys.use(ctx, name)
}

// RemoveKey deletes an unused key at each live peer.
func (p *Peer) RemoveKey(ctx context.Context, name keyring.Fingerprint) error {
	return p.keys.remove(ctx, name)
}

// Join contacts the peers at the given gossip addresses.
func (p *Peer) Join(ctx context.Context, addrs ...string) error {
	for _, addr := range addrs {
		if err := gossip.CheckSeed(addr); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	return p.gossip.Join(ctx, addrs...)
}

// Decisive returns nil if this peer can place streams. Otherwise the error gives the root cause,
// and has a method Remedy() string if an operator can help.
func (p *Peer) Decisive() error {
	return p.condition.decisive()
}

// Ready returns nil once this peer has joined, so that a rolling replacement may take the next
// one, and an error again if it is removed. It ignores later outages; see [Peer.Decisive].
func (p *Peer) Ready() error {
	return p.condition.ready()
}

// Leave removes this peer from the cluster permanently and closes Left. On ErrLeaving,
// node.ErrNoLeader or a [*quorum.NeededError] it stays a member. The last member may leave too;
// it keeps its data and resumes the cluster if restarted.
func (p *Peer) Leave(ctx context.Context) error {
	return p.remover.leave(ctx)
}

// ForceLeave removes another peer, by name or id, from gossip and Raft. That peer can rejoin only
// after a restart. Errors match node.ErrUnknownMember, ErrSelf, ErrNotMember or
// [*quorum.NeededError].
func (p *Peer) ForceLeave(ctx context.Context, name string) error {
	return p.remover.forceLeave(ctx, name)
}

// Remove is like ForceLeave, but the peer must be in the Raft configuration.
func (p *Peer) Remove(ctx context.Context, name string) error {
	return p.remover.removeServer(ctx, name)
}

// Left is closed after Leave succeeds.
func (p *Peer) Left() <-chan struct{} { return p.remover.left }

// Certificates returns the certificates of mutual TLS by the path of their file, or nil.
func (p *Peer) Certificates() map[string]*x509.Certificate {
	if p.certs == nil {
		return nil
	}
	return p.certs.InUse()
}
