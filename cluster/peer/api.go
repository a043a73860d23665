package peer

import (
	"cmp"
	"context"
	"crypto/x509"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/transport/port"
)

// AskPeer sends a question to [Config.Media] of another peer.
func (p *Peer) AskPeer(ctx context.Context, id string, question []byte) ([]byte, error) {
	return p.calls.Call(ctx, port.Target{ID: id}, kindMedia, question)
}

func (p *Peer) answerPeer(_ context.Context, _ port.Peer, question []byte) ([]byte, error) {
	return p.config.Media(question)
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
	return cmp.Or(p.CheckFounding(), p.decisive())
}

// IsRemoved reports whether an operator has declared this run of the peer gone.
func (p *Peer) IsRemoved() bool { return p.gossip.Removed() }

// Left is closed after Leave succeeds.
func (p *Peer) Left() <-chan struct{} { return p.left }

// Certificates returns the certificates of mutual TLS by the path of their file, or nil.
func (p *Peer) Certificates() map[string]*x509.Certificate {
	if p.certs == nil {
		return nil
	}
	return p.certs.InUse()
}
