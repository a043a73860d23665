package backend

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9/logging"

	"srsx/cluster/redislog"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/replicated"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
)

// Redis is the Fleet of -lb redis.
type Redis struct {
	*redislog.Node

	id       string // of this peer
	balancer *replicated.Balancer
	log      *slog.Logger
	joined   atomic.Bool // Redis has accepted this peer
}

// redisHandler implements redislog.Handler.
type redisHandler struct {
	*replicated.Balancer
	*group.Group
}

func (b *Backend) openRedis(ctx context.Context) error {
	c := b.config.Settings
	logging.Disable() // the Redis client would log every dial; redislog logs the outages
	balancer := b.newReplicated(b.newEpoch())
	node, err := redislog.Open(ctx, redislog.Config{
		Server: c.RedisServer, Fleet: c.ClusterName, ID: b.config.Dir.NodeID(), Log: b.config.Log, HasTakenOver: b.config.HasTakenOver,
		Handler: redisHandler{balancer, b.config.Peers}, Self: b.redisPeer, Media: b.config.Answer, RosterFile: b.config.Dir.Path("redis-members"),
	})
	if err != nil {
		return err
	}

	b.config.Metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "srsx_redis_conflicts_total", Help: "Streams found on two origins after Redis had lost placements.",
	}, func() float64 { return float64(node.Conflicts()) }))

	g := &Redis{Node: node, id: b.config.Dir.NodeID(), balancer: balancer, log: b.config.Log}
	g.joined.Store(b.config.StartsReady)
	b.Balancer = balancer
	b.Fleet = g
	b.Redis = g
	connectPeers(b.config.Peers, group.Backend{AskPeer: node.AskPeer, AskLeader: node.Ask, AskVoters: node.Majority, Live: g.live, Known: g.known}, g, balancer)

	return nil
}

func (b *Backend) redisPeer() redislog.Peer {
	v := b.config.Vitals()
	return redislog.Peer{
		Name: b.config.Node, Addr: b.config.Address, Version: b.config.Version,
		Streams: v.Streams, Sessions: v.Sessions, Insecure: v.Insecure, Serves: v.Serves,
	}
}

// Serve follows the log in Redis, and logs the peers that come and go, until ctx ends.
func (g *Redis) Serve(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { g.logPeers(ctx) })
	g.Run(ctx)
	return nil
}

// Ready fails until this peer has read the state from Redis, or works alone.
func (g *Redis) Ready() error {
	if errors.Is(g.balancer.Decisive(), lb.ErrAlone) {
		return nil
	}

	if err := g.Decisive(); err != nil && !g.joined.Load() {
		return err
	}

	g.joined.Store(true)
	return nil
}

// Decisive adds a remedy to the node's error.
func (g *Redis) Decisive() error {
	if err := g.Node.Decisive(); err != nil {
		return redisError{err}
	}
	return nil
}

type redisError struct{ error }

func (e redisError) Unwrap() error { return e.error }

// Remedy returns the operator's next step.
func (e redisError) Remedy() string { return redislog.Remedy(e.error) }

// RunBalancer runs the balancer on this log, until ctx ends.
func (g *Redis) RunBalancer(ctx context.Context) { g.balancer.Run(ctx, g) }

// WriteSnapshot writes this peer's copy of the state.
func (g *Redis) WriteSnapshot(w io.Writer) error { return g.SaveSnapshot(w) }

// Freshness says how current this peer's copy of the state is.
func (g *Redis) Freshness() client.Freshness {
	f := client.Freshness{Stale: g.Decisive() != nil}
	g.View(func(state *fsm.State) { f.Applied = state.Index() })
	if last := g.LastContact(); !last.IsZero() {
		f.LastContact = time.Since(last)
	}

	return f
}

func (g *Redis) members() []client.Member {
	var members []client.Member
	for _, p := range g.Peers() {
		m := client.Member{
			Name: p.Name, Addr: p.Addr, State: "alive", Role: "voter", Version: p.Version,
			Streams: p.Streams, Sessions: p.Sessions, Insecure: p.Insecure, Serves: p.Serves, Leader: p.Leads,
		}

		if p.Leads {
			m.Role = "leader"
		}

		members = append(members, m)
	}

	return members
}

// Findings names the members that have no contact with Redis. Only a peer that has it can tell.
func (g *Redis) Findings() (findings []doctor.Finding) {
	if g.Decisive() != nil {
		return nil
	}

	for _, name := range g.Absent() {
		findings = append(findings, doctor.Finding{
			Check: "members", Level: doctor.Warn,
			What: name + " has stopped or lost Redis; if it runs, it admits clients by old rules and keys",
			Do:   "start it, or check Redis from its host; if it is gone for good, run srsx force-leave " + name,
		})
	}

	return findings
}

// Leader returns the leader's name, or "" if there is none.
func (g *Redis) Leader() string {
	for _, p := range g.Peers() {
		if p.Leads {
			return p.Name
		}
	}

	return ""
}

// LastChange returns the leader's name, and the only way to become one.
func (g *Redis) LastChange() (leader, reason string) { return g.Leader(), redislog.LeaseFree }

func (g *Redis) live() []group.Member {
	return slices.DeleteFunc(g.withLease(), func(m group.Member) bool { return m.ID == g.id })
}

func (g *Redis) known() []group.Member {
	members := g.withLease()
	isLive := make(map[string]bool)
	for _, m := range members {
		isLive[m.Name] = true
	}

	for _, name := range g.Members() {
		if !isLive[name] {
			members = append(members, group.Member{Name: name, State: group.Absent})
		}
	}

	return members
}

func (g *Redis) withLease() (members []group.Member) {
	for _, p := range g.Peers() {
		addr, _ := netip.ParseAddr(p.Addr) // it may be a name
		members = append(members, group.Member{ID: p.ID, Name: p.Name, State: group.Alive, Addr: addr})
	}

	return members
}
