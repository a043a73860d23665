package agent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"time"

	clusterpeer "srsx/cluster/peer"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/local"
	"srsx/lb/replicated"
	"srsx/proxy/admin"
)

// balancer is an lb.Balancer whose policy and limits can be reloaded.
type balancer interface {
	lb.Balancer
	ForgetOrigin(ctx context.Context, id lb.OriginID) error
	SetPolicy(p fsm.Policy)
	SetLimits(l lb.Limits)
}

// peerGroup is the set of peers that share state with this one, through Raft or Redis.
type peerGroup interface {
	SharedLog

	serve(ctx context.Context) error
	runBalancer(ctx context.Context)

	Decisive() error
	Ready() error // nil while this peer is a member
	Barrier(ctx context.Context) error
	Freshness() admin.Freshness
	writeSnapshot(w io.Writer) error
	RestoreSnapshot(ctx context.Context, r io.Reader) error

	members() []admin.Member // may query the other peers
	leader() string          // empty if there is none
	ForceLeave(ctx context.Context, name string) error
}

// openBackend opens the balancer that -lb selects.
func (a *agent) openBackend(ctx context.Context) error {
	c := a.config
	if c.Clustered() {
		return a.openRaft(ctx)
	}
	a.warnIfMember(ctx)
	if c.LB == "redis" {
		return a.openRedis(ctx)
	}
	return a.openLocal(ctx)
}

// warnIfMember warns a member of a cluster that starts without it. Redis is never a forgotten flag,
// so then it warns once, and only if other members remain.
func (a *agent) warnIfMember(ctx context.Context) {
	if !clusterpeer.IsMemberDir(a.dir) {
		return
	}
	if a.config.LB == "redis" {
		clusterpeer.MarkLeft(a.dir)
		if len(clusterpeer.SavedAddrs(a.dir)) == 0 {
			return
		}
	}
	a.log.WarnContext(ctx, "this peer belongs to a cluster and runs without it: start it with -lb raft", "data_dir", a.config.DataDir)
}

// startsReady reports whether /readyz may pass before this peer has caught up with its group. A hot
// restart must not take it out of a load balancer, and -ready-grace 0 ignores outages.
func (a *agent) startsReady() bool { return a.predecessor != nil || a.config.ReadyGrace == 0 }

func (a *agent) openLocal(ctx context.Context) error {
	c := a.config
	cfg := local.Config{
		Peer: a.node, Policy: c.Policy(), TTL: c.OriginTTL, Limits: c.Limits.State(), Log: a.log,
		Probe: a.kinds.Probe, Store: a.store, Group: a.peers,
	}
	if len(a.inherited.Snapshot) > 0 {
		var err error
		cfg.Previous, err = fsm.Restore(bytes.NewReader(a.inherited.Snapshot))
		if err != nil {
			return fmt.Errorf("restore the state of the old process: %w", err)
		}
	}
	a.balancer = local.Start(ctx, cfg)
	a.inherited.Snapshot = nil
	return nil
}

// newReplicated returns the balancer of a peer group. After a hot restart it keeps the
// predecessor's epoch, so that the placements which the peer holds stay valid.
func (a *agent) newReplicated(epoch uint64) *replicated.Balancer {
	a.inherited.Epoch = cmp.Or(a.inherited.Epoch, epoch)
	return replicated.New(replicated.Config{
		Holder: fsm.Holder{Peer: a.dir.NodeID(), Epoch: a.inherited.Epoch},
		Policy: a.config.Policy(), Limits: a.config.Limits.State(), TTL: a.config.OriginTTL, Log: a.log,
		Probe: a.kinds.Probe, Store: a.store, Group: a.peers,
	})
}

func newEpoch() uint64 { return uint64(time.Now().UnixMilli()) }

func (a *agent) closeBackend(ctx context.Context) {
	a.backendClosed.Do(func() {
		_ = a.balancer.Close()
		if err := a.store.Close(); err != nil && !errors.Is(err, lb.ErrUndecided) {
			a.log.ErrorContext(ctx, "shared configuration and stream keys not saved", "err", err)
		}

		if a.raft == nil {
			return
		}
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		if err := a.raft.Shutdown(closing); err != nil {
			a.log.WarnContext(ctx, "cluster shutdown failed", "err", err)
		}
	})
}

// vitals returns the figures that this peer reports to the others.
func (a *agent) vitals() clusterpeer.Vitals {
	streams := 0
	sessions := 0
	if a.router != nil {
		streams = a.router.StreamCount()
		sessions, _ = a.router.Counts()
	}
	return clusterpeer.Vitals{Streams: streams, Sessions: sessions, Insecure: len(a.securityWarnings()) > 0, Serves: a.config.Role}
}

func (a *agent) members() []admin.Member {
	if a.group != nil {
		return a.group.members()
	}
	v := a.vitals()
	return []admin.Member{{
		Name: a.node, Addr: a.address, State: "alive", Role: "leader", Version: a.process.Version,
		Leader: true, Streams: v.Streams, Sessions: v.Sessions, Insecure: v.Insecure, Serves: v.Serves,
	}}
}

// isProxyOrPeer reports whether an address carries the traffic of many clients, which exempts it
// from the per-client limits.
func (a *agent) isProxyOrPeer(addr netip.Addr) bool {
	return a.config.Trusted.Contains(addr) || a.peers.HasAddr(addr)
}

// answerPeer answers another peer once the servers have started.
func (a *agent) answerPeer(question []byte) ([]byte, error) {
	if !a.isServing.Load() {
		return nil, errors.New("the peer is starting")
	}

	return a.peers.Answer(question)
}

// connectPeers completes a backend with what Raft and Redis do alike.
func connectPeers(peers *group.Group, backend group.Backend, log peerGroup, b *replicated.Balancer) {
	backend.Holders = b.Holders
	backend.Barrier = func(ctx context.Context) error { return apiError(log.Barrier(ctx)) }
	backend.Leads = func() bool { return b.Leads() && log.Decisive() == nil }

	peers.Connect(backend)
}
