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

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	"srsx/cluster/store"
	"srsx/cluster/transport/keyring"
	"srsx/cluster/transport/port"
	"srsx/cluster/transport/rpc"
	"srsx/fsm"
)

// Open recovers the state from disk and opens both ports. Call Serve next, and always finish with
// Shutdown or Close.
func Open(ctx context.Context, config Config) (*Peer, error) {
	config = config.withDefaults()
	r := &roster{config: config, log: config.Log, opened: make(chan struct{})}
	p := &Peer{roster: r, keys: keys{roster: r}}
	p.leading = leading{roster: r, leadership: make(chan node.Leadership, 1)}
	p.remover = remover{roster: r, leading: &p.leading, left: make(chan struct{})}
	p.events = eventLog{condition: &p.condition, members: make(map[string]memberState)}
	p.second.known = make(chan struct{})
	p.second.noteOlderCluster(readLine(config.Dir, olderClusterFile))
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
	err = p.openPort(ctx, clusterID)
	if err != nil {
		return err
	}
	p.founder = newFounder(p.roster)
	p.leading.founding = p.founder.participant
	err = p.openGossip(ctx, clusterID)
	if err != nil {
		return err
	}
	err = p.openNode(ctx, stalled)
	if err != nil {
		return err
	}
	p.node = p.Node
	close(p.opened)
	p.condition = condition{roster: p.roster, founder: p.founder, wasMember: p.isServer(p.id)}

	p.calls.Handle(kindVitals, p.answerVitals)
	p.calls.Handle(kindRing, p.answerRing)
	p.calls.Handle(kindRemove, p.answerRemove)
	p.calls.Handle(kindMedia, p.answerPeer)
	return nil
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
			async.SendLatest(stalled, true)
		},
		OnRecover: func(s store.Stall) {
			p.log.Info("disk answers again", "event", "disk-ok", "was", s.Operation, "for", s.Duration)
			async.SendLatest(stalled, false)
		},
		Logger: node.NewRaftLogger(p.log),
	})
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
		Keys: p.ring, Certs: p.certs, Admits: p.admitsPeer, Resolve: p.resolve, Log: p.log,
	}
	err = checkNotClone(ctx, p.config.Dir, config)
	if err != nil {
		return err
	}
	config.CheckNode = p.checkRelease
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
			Version: p.config.Version, Epoch: p.config.Epoch, Commands: fsm.BatchVersion,
			Expect: uint16(min(max(p.config.Expect, 0), math.MaxUint16)), NonVoter: p.config.NonVoter,
			Media: p.config.MediaPorts, MediaHosts: p.config.MediaHosts, KeepsVisits: true,
		},
		Label: p.config.ClusterName, Listen: p.config.GossipListen, Encryption: encryptionOf(p.ring),
		Advertise: cmp.Or(p.config.GossipAdvertise, p.config.Advertise),
		Seeds:     p.config.RetryJoin, PeersFile: p.config.Dir.Path(peersFile), OnMessage: p.founder.participant.Deliver,
		Hosts: p.namedHosts, IsThisHost: p.config.IsThisHost, OnHangUp: p.introduce,
		OnClosedPort: p.config.OnClosedPort, OnOlderCluster: p.onOlderCluster, OnTooOld: p.port.Disconnect, Log: p.log,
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
	p.events.onPoll = func() { stream.ReleaseDeparted(transport, p.hasLeft) }

	p.Node, err = node.Open(ctx, node.Config{
		ID: p.id, RecoveryDir: p.config.Dir.Path("."),
		Logs: p.disk, Stable: p.disk, Snapshots: p.disk.Snapshots(), Transport: transport, RPC: nodeCalls{p.calls},
		Observer: p.config.Observer,
		Answer:   p.config.Answer, Poll: p.config.Poll, OnLeadership: p.onLeadership,
		Stalled: stalled,
		Fence:   stream.SetFenced, Processes: processes{p.port},
		Multiplier: p.config.Multiplier, NameOf: p.NameOf, Alive: p.isAlive, Log: p.log,
	})
	if err != nil {
		_ = transport.Close()
	}
	return err
}

// hasLeft is false while a removed peer is alive, because the leader may still be sending it the removal.
func (p *Peer) hasLeft(id string) bool {
	return !p.isAlive(id) && !p.isServer(id)
}

func (p *Peer) onLeadership(l node.Leadership) {
	async.SendLatest(p.leading.leadership, l)
	p.config.OnLeadership(l)
}
