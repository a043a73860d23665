package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"

	"github.com/hashicorp/raft"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	"srsx/cluster/store"
	"srsx/cluster/transport/keyring"
	"srsx/cluster/transport/port"
	"srsx/cluster/transport/rpc"
)

// Open recovers the state from disk and opens both ports. Call Serve next, and always finish with
// Shutdown or Close.
func Open(ctx context.Context, config Config) (*Peer, error) {
	config = config.withDefaults()
	p := &Peer{
		config: config, log: config.Log,
		founded: make(chan string, 1), leadership: make(chan node.Leadership, 1),
	}
	if err := p.open(ctx); err != nil {
		return nil, errors.Join(err, p.closeParts())
	}
	return p, nil
}

func (p *Peer) open(ctx context.Context) (err error) {
	p.ring, err = p.openRing()
	if err != nil {
		return err
	}
	stalled := make(chan bool, 1)
	p.disk, err = p.openDisk(stalled)
	if err != nil {
		return err
	}
	clusterID, err := p.loadIdentity(ctx)
	if err != nil {
		return err
	}
	p.members = &roster{self: p.id, opened: make(chan struct{})}
	p.versions = &versions{newest: p.config.maxVersion, members: p.members}
	err = p.openPort(ctx, clusterID)
	if err != nil {
		return err
	}
	p.founder = newFounder(p.config, p.port, p.members)
	err = p.openGossip(ctx, clusterID)
	if err != nil {
		return err
	}
	p.members.gossip = p.gossip
	err = p.openNode(ctx, stalled)
	if err != nil {
		return err
	}
	p.members.node = p.Node
	close(p.members.opened)
	p.assemble()
	return nil
}

// assemble makes the parts that need the node, and lets them answer the other peers.
func (p *Peer) assemble() {
	c := p.config
	p.condition = &condition{
		self: p.id, config: c, node: p.Node, gossip: p.gossip, members: p.members, founder: p.founder,
		wasMember: p.members.isServer(p.id),
	}
	p.leading = &leading{
		self: p.id, scale: c.scale, log: p.log, jobs: c.Jobs, node: p.Node, gossip: p.gossip, port: p.port,
		members: p.members, versions: p.versions, founding: p.founder.participant, leadership: p.leadership,
	}
	p.remover = &remover{
		self: p.id, dir: c.Dir, scale: c.scale, log: p.log, node: p.Node, gossip: p.gossip, calls: p.calls,
		members: p.members, leading: p.leading, left: make(chan struct{}),
	}
	p.clones = &cloneWatch{self: p.id, dir: c.Dir, node: p.Node, gossip: p.gossip, port: p.port, condition: p.condition}
	p.keys = &keys{self: p.id, log: p.log, ring: p.ring, gossip: p.gossip, calls: p.calls}
	p.events = &eventLog{
		self: p.id, config: c, node: p.Node, gossip: p.gossip, roster: p.members, condition: p.condition,
		members: make(map[string]memberState), onPoll: p.releaseDeparted,
	}

	p.calls.Handle(kindVitals, p.answerVitals)
	p.calls.Handle(kindRing, p.keys.answerRing)
	p.calls.Handle(kindRemove, p.remover.answerRemove)
	p.calls.Handle(kindMedia, p.answerPeer)
}

func (p *Peer) openRing() (*keyring.Ring, error) {
	var key keyring.Key
	if p.config.Key != "" {
		var err error
		key, err = keyring.Parse(p.config.Key)
		if err != nil {
			return nil, fmt.Errorf("cluster key: %w", err)
		}
	}
	return keyring.Open(p.config.Dir.Path("keyring"), key)
}

// openDisk opens the log and snapshots. stalled always holds the disk's latest status.
func (p *Peer) openDisk(stalled chan bool) (*store.Store, error) {
	return store.Open(p.config.Dir.Path("raft"), store.Options{
		OnStall: func(s store.Stall) {
			p.log.Error("disk stalled: this peer takes no part in decisions, media goes on",
				"event", "disk-failed", "doing", s.Operation, "for", s.Duration)
			replaceIn(stalled, true)
		},
		OnRecover: func(s store.Stall) {
			p.log.Info("disk answers again", "event", "disk-ok", "was", s.Operation, "for", s.Duration)
			replaceIn(stalled, false)
		},
		Logger: node.NewRaftLogger(p.log),
	})
}

// replaceIn replaces the value in a channel of size 1. It allows one sender at a time.
func replaceIn[T any](c chan T, v T) {
	select {
	case <-c:
	default:
	}
	c <- v
}

func (p *Peer) openPort(ctx context.Context, clusterID string) (err error) {
	if p.config.Certificates != (port.CertificateFiles{}) {
		p.certs, err = port.LoadCertificates(p.config.Certificates, p.log)
		if err != nil {
			return err
		}
	}
	config := port.Config{
		NodeID: p.id, NodeName: p.config.Name, ClusterName: p.config.ClusterName, ClusterID: clusterID,
		Keys: p.ring, Certs: p.certs, Resolve: p.members.resolve, Log: p.log,
	}
	err = checkNotClone(ctx, p.config.Dir, config)
	if err != nil {
		return err
	}
	p.port, err = port.Listen(ctx, p.config.Listen, config)
	if err != nil {
		return fmt.Errorf("-cluster: %w", err)
	}
	p.calls = rpc.New(p.port, rpc.Config{Log: p.log})
	return nil
}

func (p *Peer) openGossip(ctx context.Context, clusterID string) (err error) {
	addr, err := p.advertised()
	if err != nil {
		return err
	}
	saveAddress(p.config.Dir, addr)
	p.gossip, err = gossip.Open(ctx, gossip.Config{
		Meta: gossip.Meta{
			ID: p.id, Name: p.config.Name, Cluster: clusterID, ClusterAddr: addr, SystemAddr: p.config.SystemAddr,
			Version: p.config.Version, Epoch: p.config.Epoch, Commands: p.config.maxVersion,
			Expect: uint16(min(max(p.config.Expect, 0), math.MaxUint16)), NonVoter: p.config.NonVoter,
			Media: p.config.MediaPorts, MediaHosts: p.config.MediaHosts, KeepsVisits: true,
		},
		Label: p.config.ClusterName, Listen: p.config.GossipListen, Encryption: encryptionOf(p.ring),
		Advertise: cmp.Or(p.config.GossipAdvertise, p.config.Advertise),
		Seeds:     p.config.RetryJoin, PeersFile: p.config.Dir.Path(peersFile), OnMessage: p.founder.participant.Deliver,
		OnClosedPort: p.config.OnClosedPort, Log: p.log,
	})
	if err != nil {
		return fmt.Errorf("-gossip: %w", err)
	}
	return nil
}

// advertised returns where others reach the cluster port.
func (p *Peer) advertised() (string, error) {
	host, number, err := net.SplitHostPort(p.port.Addr().String())
	if err != nil {
		return "", fmt.Errorf("-cluster: %w", err)
	}
	if p.config.Advertise != "" {
		return net.JoinHostPort(p.config.Advertise, number), nil
	}
	if addr, err := netip.ParseAddr(host); err == nil && addr.IsUnspecified() {
		return "", fmt.Errorf("-cluster: %s is every address of this host: -advertise has to say which one others use", host)
	}
	return net.JoinHostPort(host, number), nil
}

func (p *Peer) openNode(ctx context.Context, stalled <-chan bool) (err error) {
	stream := p.port.Raft()
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: stream, ServerAddressProvider: stream, MaxPool: 3, Timeout: raftTimeout,
		MsgpackUseNewTimeFormat: true, Logger: node.NewRaftLogger(p.log),
	})
	p.releaseDeparted = func() { stream.ReleaseDeparted(transport, p.hasLeft) }

	p.Node, err = node.Open(ctx, node.Config{
		ID: p.id, RecoveryDir: p.config.Dir.Path("."),
		Logs: p.disk, Stable: p.disk, Snapshots: p.disk.Snapshots(), Transport: transport, RPC: nodeCalls{p.calls},
		Observer: &observer{next: p.config.Observer, founded: p.founded},
		Answer:   p.config.Answer, Poll: p.config.Poll, OnLeadership: p.onLeadership,
		CommonVersion: p.versions.batchVersion, Stalled: stalled,
		Fence: stream.SetFenced, Processes: processes{p.port},
		Multiplier: p.config.Multiplier, NameOf: p.members.nameOf, Alive: p.members.isAlive, Log: p.log,
	})
	if err != nil {
		_ = transport.Close()
	}
	return err
}

// hasLeft is false while a removed peer is alive, because the leader may still be sending it the removal.
func (p *Peer) hasLeft(id string) bool {
	return !p.members.isAlive(id) && !p.members.isServer(id)
}

func (p *Peer) onLeadership(l node.Leadership) {
	replaceIn(p.leadership, l)
	p.config.OnLeadership(l)
}
