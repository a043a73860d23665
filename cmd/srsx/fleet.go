package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9/logging"

	"srsx/cluster/redislog"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/replicated"
	"srsx/proxy/admin"
)

// fleet is this peer's part in what peers share over Redis.
type fleet struct {
	*redislog.Node

	balancer *replicated.Balancer
}

// joinFleet opens this peer's part in a fleet; startFleet follows. The balancer is
// that of a cluster: it does not know who puts its commands in order.
func (a *agent) joinFleet(ctx context.Context) error {
	c := &a.config
	logging.Disable() // the client's own lines, for each attempt to dial: the node says what matters
	b := replicated.New(replicated.Config{
		Holder: fsm.Holder{Peer: a.dir.NodeID(), Epoch: a.epoch(time.Now())}, Policy: c.policy(), Limits: c.sections.Limits.decisions(), TTL: c.originTTL,
	})
	node, err := redislog.Open(ctx, redislog.Config{
		LogConfig: redislog.LogConfig{
			Server: c.redisServer, Fleet: c.clusterName, ID: a.dir.NodeID(), Log: a.log,
		},
		Balancer: b, Self: a.introduction, Media: a.answerMedia,
	})
	if err != nil {
		return err
	}
	a.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "srsx_redis_conflicts_total", Help: "Streams found on two origins after Redis had lost placements.",
	}, func() float64 { return float64(node.Conflicts()) }))
	a.fleet = &fleet{Node: node, balancer: b}
	a.balancer, a.company = b, a.fleet
	return nil
}

// startFleet works for the fleet until ctx ends.
func (a *agent) startFleet(ctx context.Context) {
	a.asPeer(ctx, func(ctx context.Context) error {
		a.fleet.Run(ctx)
		return nil
	}, func(ctx context.Context) error {
		a.fleet.balancer.Run(ctx, a.fleet.Node)
		return nil
	})
}

// introduction is what this peer tells the others of itself.
func (a *agent) introduction() redislog.Peer {
	v := a.vitals()
	return redislog.Peer{
		Name: a.node, Addr: a.address, Version: a.version, Streams: v.Streams, Sessions: v.Sessions, Insecure: v.Insecure,
	}
}

// sharedOverRedis is a fleet as the system API steers it.
type sharedOverRedis struct{ *fleet }

var _ admin.Shared = sharedOverRedis{}

// SaveSnapshot waits first for what was agreed before, where Redis is in reach.
func (s sharedOverRedis) SaveSnapshot(ctx context.Context, w io.Writer) error {
	if s.Decisive() == nil {
		if err := s.Barrier(ctx); err != nil {
			return err
		}
	}
	return s.Node.SaveSnapshot(w)
}

func (s sharedOverRedis) RestoreSnapshot(ctx context.Context, r io.Reader) error {
	return undecided(s.Node.RestoreSnapshot(ctx, r))
}

func (s sharedOverRedis) Learn(ctx context.Context, r io.Reader) (admin.Learnt, error) {
	return learnFrom(ctx, s.Node, r)
}

func (s sharedOverRedis) Barrier(ctx context.Context) error { return undecided(s.Node.Barrier(ctx)) }

func (s sharedOverRedis) Freshness() admin.Freshness {
	f := admin.Freshness{Stale: s.Decisive() != nil}
	s.View(func(state *fsm.State) { f.Applied = state.Index() })
	if last := s.LastContact(); !last.IsZero() {
		f.LastContact = time.Since(last)
	}
	return f
}

// undecided puts the want of Redis into the words of a balancer.
func undecided(err error) error {
	if errors.Is(err, redislog.ErrOutOfReach) || errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", lb.ErrUndecided, err)
	}
	return err
}

func (f *fleet) members() []admin.Member {
	var members []admin.Member
	for _, p := range f.Peers() {
		m := admin.Member{
			Name: p.Name, Addr: p.Addr, State: "alive", Role: "voter", Version: p.Version,
			Streams: p.Streams, Sessions: p.Sessions, Insecure: p.Insecure, Leader: p.Leads,
		}
		if p.Leads {
			m.Role = "leader"
		}
		members = append(members, m)
	}
	return members
}
