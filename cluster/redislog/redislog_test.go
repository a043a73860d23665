//go:build full

package redislog_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"srsx/cluster/redislog"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/replicated"
	"srsx/proxy/origin/health"
	"srsx/test/kit/lbtest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) {
	logging.Disable() // go-redis logs each failed dial
	proxytest.VerifyMain(m)
}

// peer is one peer of a fleet, without a proxy.
type peer struct {
	*replicated.Balancer
	*redislog.Node

	log  *proxytest.Log
	hook interceptor
	stop func()
}

// Close stops the balancer and the node.
func (p *peer) Close() error {
	err := p.Balancer.Close()
	p.stop()
	return err
}

// Decisive is the balancer's, as the proxy sees it.
func (p *peer) Decisive() error { return p.Balancer.Decisive() }

func config(server redislog.Server, id string, b redislog.Handler) redislog.Config {
	return redislog.Config{
		LogConfig: redislog.LogConfig{
			Server: server, Fleet: "test", ID: id, Log: slog.New(slog.DiscardHandler),
			RecoveryWait: time.Nanosecond, // no other peer has state to restore
			PollInterval: 200 * time.Millisecond,
		},
		Handler: b,
		Self:    func() redislog.Peer { return redislog.Peer{Name: id} },
		Media:   func(question []byte) ([]byte, error) { return append([]byte(id+" heard "), question...), nil },
	}
}

// join starts a peer, which stops when the test ends.
func join(t *testing.T, server redislog.Server, id string) *peer {
	t.Helper()
	return joinWith(t, config(server, id, nil))
}

// joinWith is join with a configuration. It supplies the handler and the logger.
func joinWith(t *testing.T, c redislog.Config) *peer {
	t.Helper()
	p := &peer{log: &proxytest.Log{}}
	epoch := uint64(time.Now().UnixMilli())
	g := group.New(c.ID, c.ID)
	p.Balancer = replicated.New(replicated.Config{Group: g, Holder: fsm.Holder{Peer: c.ID, Epoch: epoch}, TTL: time.Second, Probe: health.Checker{}.Check})
	var err error
	c.Handler = struct {
		*replicated.Balancer
		*group.Group
	}{p.Balancer, g}
	c.Log = slog.New(slog.NewTextHandler(p.log, nil))
	p.Node, err = redislog.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	g.Connect(group.Backend{AskLeader: p.Ask, AskVoters: p.Majority})
	p.Hook(&p.hook)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { p.Node.Run(ctx) })
	running.Go(func() { p.Balancer.Run(ctx, p.Node) })
	p.stop = func() { cancel(); running.Wait() }
	t.Cleanup(func() {
		_ = p.Close()
		if t.Failed() {
			t.Logf("log of %s:\n%s", c.ID, p.log)
		}
	})
	return p
}

func (p *peer) awaitReady(t *testing.T) {
	t.Helper()
	waittest.Eventually(t, "the leader answers the peer", func() bool {
		_, err := p.Ask(t.Context(), []byte("\x02{}")) // an empty Explain request
		return err == nil && p.Decisive() == nil
	})
}

func TestContract(t *testing.T) {
	t.Parallel()
	lbtest.Run(t, func(t *testing.T) lb.Balancer {
		t.Helper()
		p := join(t, redislog.At(redistest.Start(t).Addr, "", 0), "a")
		p.awaitReady(t)
		return p
	})
}

func TestContractAtFollower(t *testing.T) {
	t.Parallel()
	lbtest.Run(t, func(t *testing.T) lb.Balancer {
		t.Helper()
		server := redislog.At(redistest.Start(t).Addr, "", 0)
		join(t, server, "a").awaitReady(t)
		p := join(t, server, "b")
		p.awaitReady(t)
		return p
	})
}
