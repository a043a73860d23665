// Package peer assembles a cluster member from its store, port, gossip and Raft node.
package peer

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	"srsx/cluster/store"
	"srsx/cluster/transport/port"
)

// Config of a [Peer]. Zero values mean the defaults.
type Config struct {
	Dir         *node.DataDir // required
	Name        string        // unique in the cluster; required
	ClusterName string        // peers of another name are ignored; required
	Version     string        // of the build
	Epoch       uint64        // of this run

	Listen          string       // host:port of the cluster port; required
	GossipListen    string       // host:port of gossip; required
	Advertise       string       // host by which others reach the cluster port; default: the one of Listen
	GossipAdvertise string       // the same for the gossip port; default: Advertise
	SystemAddr      string       // of the system API, for others to show; required
	MediaPorts      gossip.Ports // where edges pull streams; zero if they cannot
	MediaHosts      gossip.Hosts // of the ports in MediaPorts

	Join        []string      // one of these seeds must answer, unless this peer is a member
	JoinTimeout time.Duration // default 30 s, because seeds may still be starting
	RetryJoin   []string      // seeds that are retried forever
	Expect      int           // number of peers that found a cluster; 0: never found
	NonVoter    bool
	// ServesAlone means that new streams do not depend on a majority. It changes only the log lines.
	ServesAlone bool
	// StartReady lets a former member pass [Peer.Ready] before it has caught up.
	StartReady bool
	// OnClosedPort reports a seed that refuses connections; see gossip.Config.
	OnClosedPort func(ctx context.Context, addr netip.AddrPort)

	// IsThisHost admits a caller without a key; see gossip.Config.
	IsThisHost func(netip.Addr) bool

	Key          string                // base64; empty: none
	Certificates port.CertificateFiles // empty: none

	Multiplier int // of raft's timeouts
	Observer   node.Observer
	Answer     func(ctx context.Context, from string, question []byte) ([]byte, error)
	Poll       func(ctx context.Context, from string, question []byte) bool
	// OnLeadership reports leader changes; see node.Config.
	OnLeadership func(node.Leadership)
	// Vitals returns this peer's statistics for Members.
	Vitals func() Vitals
	// Media answers another peer's [Peer.AskPeer], with nothing if it has no answer.
	Media func(question []byte) ([]byte, error)

	Log *slog.Logger // default: none
}

func (c Config) withDefaults() Config {
	c.JoinTimeout = cmp.Or(c.JoinTimeout, 30*time.Second)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if c.OnLeadership == nil {
		c.OnLeadership = func(node.Leadership) {}
	}
	if c.Vitals == nil {
		c.Vitals = func() Vitals { return Vitals{} }
	}
	if c.Media == nil {
		c.Media = func([]byte) ([]byte, error) { return nil, nil }
	}
	return c
}

// scale applies Multiplier.
func (c Config) scale(d time.Duration) time.Duration { return d * time.Duration(max(c.Multiplier, 1)) }

// Peer is a member, or a newcomer waiting to become one. It overrides the membership methods of
// [node.Node] to accept names and protect the majority. It opens and closes its parts. It is safe for
// concurrent use.
type Peer struct {
	*node.Node
	*roster
	condition
	remover
	keys

	disk  *store.Store
	certs *port.Certificates // nil without mutual TLS

	founder *founder
	leading leading
	events  eventLog
	second  secondCluster
}

// Serve runs until ctx ends or a component fails.
func (p *Peer) Serve(ctx context.Context) error {
	working, ctx := errgroup.WithContext(ctx)
	for _, part := range []func(context.Context) error{
		p.port.Serve, p.gossip.Serve, p.founder.joinOrFound, p.followClusterID, p.leading.reconcile,
		p.founder.explainWaiting, p.awaitJoined, p.events.run, p.watchClones, p.watchFounding,
	} {
		working.Go(func() error { return part(ctx) })
	}
	return working.Wait()
}

// Shutdown transfers leadership, if held, and closes the peer, which stays a member. Serve must run
// during the transfer and be stopped afterwards.
func (p *Peer) Shutdown(ctx context.Context) error {
	return errors.Join(p.Node.Shutdown(ctx), p.closeParts())
}

// Close stops the peer without notifying the others.
func (p *Peer) Close() error { return errors.Join(p.Node.Close(), p.closeParts()) }

// closeParts closes what Open opened before the node.
func (p *Peer) closeParts() error {
	var errs []error
	if p.gossip != nil {
		errs = append(errs, p.gossip.Close())
	}
	if p.calls != nil {
		errs = append(errs, p.calls.Close())
	}
	if p.port != nil {
		errs = append(errs, p.port.Close())
	}
	if p.disk != nil {
		errs = append(errs, p.disk.Close())
	}
	return errors.Join(errs...)
}
