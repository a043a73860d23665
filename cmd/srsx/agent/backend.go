package agent

import (
	"context"
	"errors"
	"net/netip"

	clusterpeer "srsx/cluster/peer"
	"srsx/cmd/srsx/backend"
)

func (a *agent) openBackend(ctx context.Context) (err error) {
	a.backend, err = backend.Open(ctx, backend.Config{
		Settings: a.config, Dir: a.dir, Node: a.node, Version: a.process.Version, Address: a.address, Addresses: a.listeners,
		Store: a.store, Peers: a.peers, Metrics: a.registry, Log: a.log,
		Probe: a.probe, Vitals: a.vitals, Answer: a.answerPeer, StartsReady: a.startsReady(),
		HasRules:     func() bool { return a.configs.Held() == nil },
		HasTakenOver: a.predecessor != nil, Epoch: a.inherited.Epoch, Snapshot: a.inherited.Snapshot,
	})
	if err != nil {
		return err
	}

	a.balancer = a.backend.Balancer
	a.inherited.Snapshot = nil

	return nil
}

// startsReady reports whether /readyz may pass before this peer has caught up with its group. A hot
// restart must not take it out of a load balancer, and -ready-grace 0 ignores outages.
func (a *agent) startsReady() bool { return a.predecessor != nil || a.config.ReadyGrace == 0 }

// vitals returns the figures that this peer reports to the others.
func (a *agent) vitals() clusterpeer.Vitals {
	streams := 0
	sessions := 0
	if a.router != nil {
		streams = a.router.StreamCount()
		sessions, _ = a.router.Counts()
	}

	return clusterpeer.Vitals{Streams: streams, Sessions: sessions, Insecure: len(a.securityWarnings()) > 0, Serves: string(a.config.Role)}
}

// isProxyOrPeer reports whether an address carries the traffic of many clients, which exempts it
// from the per-client limits.
func (a *agent) isProxyOrPeer(addr netip.Addr) bool {
	isEdge := a.isServing.Load() && a.guard.IsEdge(addr)

	return a.config.Trusted.Contains(addr) || a.peers.HasAddr(addr) || isEdge
}

// answerPeer answers another peer once the servers have started.
func (a *agent) answerPeer(question []byte) ([]byte, error) {
	if !a.isServing.Load() {
		return nil, errors.New("the peer is starting")
	}

	return a.peers.Answer(question)
}
