// Package backend opens the state that -lb selects, in memory, Raft or Redis, and presents it to the
// balancer, to package group and to the system API.
package backend

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	clusterpeer "srsx/cluster/peer"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/local"
	"srsx/lb/replicated"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
)

// Backend is the open balancer of a peer, and the log behind it.
type Backend struct {
	Balancer Balancer
	Fleet    Fleet  // nil with -lb memory
	Raft     *Raft  // nil without -lb raft
	Redis    *Redis // nil without -lb redis
	Epoch    uint64 // for the [Config] of a successor

	config           Config
	startedWithState bool
	closed           sync.Once
}

// Balancer is an lb.Balancer whose policy and limits can be reloaded.
type Balancer interface {
	lb.Balancer
	ForgetOrigin(ctx context.Context, id lb.OriginID) error
	SetPolicy(p fsm.Policy)
	SetLimits(l lb.Limits)
}

// Fleet is the set of peers that share state with this one, through Raft or Redis.
type Fleet interface {
	SharedLog

	// Serve and RunBalancer run side by side until ctx ends, in one process of a peer at a time.
	Serve(ctx context.Context) error
	RunBalancer(ctx context.Context)

	Decisive() error
	Ready() error // nil while this peer is a member
	Barrier(ctx context.Context) error
	Freshness() client.Freshness
	Findings() []doctor.Finding
	TooOld() map[string]error // the peers that the check of releases refuses, by name
	WriteSnapshot(w io.Writer) error
	RestoreSnapshot(ctx context.Context, r io.Reader) error

	members() []client.Member // may query the other peers
	Leader() string           // empty if there is none
	LastChange() (leader, reason string)
	ForceLeave(ctx context.Context, name string) error
}

// Open opens the backend that -lb selects, and connects [Config.Peers] to it.
func Open(ctx context.Context, c Config) (*Backend, error) {
	b := &Backend{config: c, Epoch: c.Epoch}
	if err := b.open(ctx); err != nil {
		return nil, err
	}

	b.startedWithState = b.hasOldState()

	return b, nil
}

func (b *Backend) open(ctx context.Context) error {
	c := b.config.Settings
	if c.Clustered() {
		return b.openRaft(ctx)
	}

	b.warnIfMember(ctx)
	if c.LB == "redis" {
		return b.openRedis(ctx)
	}

	return b.openLocal(ctx)
}

// warnIfMember warns a member of a cluster that starts without it. Redis is never a forgotten flag,
// so then it warns once, and only if other members remain.
func (b *Backend) warnIfMember(ctx context.Context) {
	if !clusterpeer.IsMemberDir(b.config.Dir) {
		return
	}

	if b.config.Settings.LB == "redis" {
		clusterpeer.MarkLeft(b.config.Dir)
		if len(clusterpeer.SavedAddrs(b.config.Dir)) == 0 {
			return
		}
	}

	b.config.Log.WarnContext(ctx, "this peer belongs to a cluster and runs without it: start it with -lb raft", "data_dir", b.config.Settings.DataDir,
		"next", "restart it with -lb raft, or with an empty -data-dir")
}

func (b *Backend) openLocal(ctx context.Context) error {
	c := b.config.Settings
	cfg := local.Config{
		Peer: b.config.Node, Policy: c.Policy(), TTL: c.OriginTTL, Limits: c.Limits.State(), Log: b.config.Log,
		Probe: b.config.Probe, Store: b.config.Store, Group: b.config.Peers,
	}

	if len(b.config.Snapshot) > 0 {
		var err error
		cfg.Previous, err = fsm.Restore(bytes.NewReader(b.config.Snapshot))
		if err != nil {
			return fmt.Errorf("restore the state of the old process: %w", err)
		}
	}

	b.Balancer = local.Start(ctx, cfg)
	b.config.Snapshot = nil
	return nil
}

// newReplicated returns the balancer of a peer group. After a hot restart it keeps the
// predecessor's epoch, so that the placements which the peer holds stay valid.
func (b *Backend) newReplicated(epoch uint64) *replicated.Balancer {
	b.Epoch = cmp.Or(b.Epoch, epoch)

	var serveAlone func() bool
	if b.config.Settings.ServeAlone {
		serveAlone = b.mayServeAlone
	}

	return replicated.New(replicated.Config{
		Holder: fsm.Holder{Peer: b.config.Dir.NodeID(), Epoch: b.Epoch},
		Policy: b.config.Settings.Policy(), Limits: b.config.Settings.Limits.State(), TTL: b.config.Settings.OriginTTL, Log: b.config.Log,
		Probe: b.config.Probe, Store: b.config.Store, Group: b.config.Peers, ServeAlone: serveAlone,
	})
}

// mayServeAlone is false for a peer that an operator has removed, because it would never hear of a revocation again.
func (b *Backend) mayServeAlone() bool {
	return b.config.HasRules() && (b.Raft == nil || !b.Raft.IsRemoved())
}

func (b *Backend) newEpoch() uint64 { return b.config.Dir.NextEpoch(time.Now()) }

// Close closes the balancer, saves the store and stops Raft. It logs failures. Only the first call counts.
func (b *Backend) Close(ctx context.Context) {
	b.closed.Do(func() {
		_ = b.Balancer.Close()
		if err := b.config.Store.Close(); err != nil && !errors.Is(err, lb.ErrUndecided) {
			b.config.Log.ErrorContext(ctx, "shared configuration and stream keys not saved", "err", err)
		}

		if b.Raft == nil {
			return
		}

		const closeTimeout = time.Second
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		if err := b.Raft.Shutdown(closing); err != nil {
			b.config.Log.WarnContext(ctx, "cluster shutdown failed", "err", err)
		}
	})
}

// Members lists all peers for the system API. It may query the others.
func (b *Backend) Members() []client.Member {
	if b.Fleet != nil {
		return b.Fleet.members()
	}

	v := b.config.Vitals()
	return []client.Member{{
		Name: b.config.Node, Addr: b.config.Address, State: "alive", Role: "leader", Version: b.config.Version,
		Leader: true, Streams: v.Streams, Sessions: v.Sessions, Insecure: v.Insecure, Serves: v.Serves,
	}}
}

// connectPeers completes a backend with what Raft and Redis do alike.
func connectPeers(peers *group.Group, backend group.Backend, log Fleet, b *replicated.Balancer) {
	backend.Holders = b.Holders
	backend.Barrier = func(ctx context.Context) error { return apiError(log.Barrier(ctx)) }
	backend.Leads = func() bool { return b.Leads() && log.Decisive() == nil }

	peers.Connect(backend)
}
