// Package gossip discovers peers and detects their failures with memberlist. It distinguishes a
// peer that stopped from one that left the cluster. Its view is only eventually consistent;
// agreement is Raft's job.
package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"
)

// Errors of a [Gossip].
var (
	ErrUnknownMember = errors.New("no such member")
	ErrNotAlive      = errors.New("member is not alive")

	errOtherID   = errors.New("peer metadata names another peer")
	errNoAddress = errors.New("peer has no address")
)

// Message types: the first byte of a message.
const (
	messageDepartures = iota + 1
	messagePayload
)

const (
	defaultRejoin = 30 * time.Second
	pruneEvery    = time.Minute
	// broadcastTimeout bounds the wait for a broadcast to go out; gossip spreads it further.
	broadcastTimeout = 2 * time.Second
)

// Config configures a [Gossip]. Zero values select the defaults.
type Config struct {
	Meta    Meta
	Label   string // cluster name; traffic with another label is dropped
	Listen  string // ip:port, or :port for every address; port 0 takes a free one
	Keyring *memberlist.Keyring

	// Advertise is the host at which others reach this peer. A name is resolved once, by Open. The
	// default is the address of Listen, unless that is a wildcard.
	Advertise string

	// Seeds are retried forever. Each is a host or host:port; the default port is that of Listen. A
	// name stands for all its current addresses.
	Seeds []string

	// PeersFile, if set, stores the members for the next start.
	PeersFile string

	// OnMessage receives the payloads of [Gossip.Send]. It must not block.
	OnMessage func(from string, payload []byte)

	// Rejoin is the interval between attempts to reach missing peers; default 30 s, plus jitter.
	Rejoin time.Duration

	Log *slog.Logger

	// lookup resolves a name; the default is the system's resolver.
	lookup func(ctx context.Context, host string) ([]netip.Addr, error)
	// tune lets a test hurry the timers of memberlist and stand between peers.
	tune func(*memberlist.Config)
}

// Gossip is this peer's view of the cluster's members. It is safe for concurrent use.
type Gossip struct {
	id        string
	log       *slog.Logger
	roster    *roster
	list      *memberlist.Memberlist
	changing  sync.Mutex             // held while meta follows the roster
	meta      atomic.Pointer[[]byte] // what NodeMeta hands out
	onMessage func(string, []byte)

	seeds     []string
	port      uint16
	advertise netip.Addr
	lookup    func(context.Context, string) ([]netip.Addr, error)
	rejoin    time.Duration
	peersFile string
	hurry     chan struct{} // a round of joining is due at once
	calls     sync.WaitGroup
	joinError atomic.Pointer[string] // of the last round, while nobody is reached
	tried     chan struct{}          // see Tried

	events chan Event
}

// Open starts listening. It contacts no peer before [Gossip.Serve] or [Gossip.Join].
func Open(ctx context.Context, cfg Config) (*Gossip, error) {
	encoded, err := cfg.Meta.encode()
	if err != nil {
		return nil, err
	}
	if cfg.Label == "" || len(cfg.Label) > memberlist.LabelMaxSize {
		return nil, fmt.Errorf("cluster name has %d bytes; it must have 1 to %d", len(cfg.Label), memberlist.LabelMaxSize)
	}
	if cfg.lookup == nil {
		cfg.lookup = lookupHost
	}
	if cfg.Rejoin == 0 {
		cfg.Rejoin = defaultRejoin
	}
	advertise, err := advertised(ctx, cfg)
	if err != nil {
		return nil, err
	}
	self := Member{Meta: cfg.Meta, State: Alive, Since: time.Now()}
	g := &Gossip{
		id:        cfg.Meta.ID,
		log:       cfg.Log,
		roster:    newRoster(self, cfg.Log),
		onMessage: cfg.OnMessage,
		seeds:     cfg.Seeds,
		advertise: advertise,
		lookup:    cfg.lookup,
		rejoin:    cfg.Rejoin,
		peersFile: cfg.PeersFile,
		hurry:     make(chan struct{}, 1),
		tried:     make(chan struct{}),
		events:    make(chan Event),
	}
	g.meta.Store(&encoded)
	g.roster.restore(g.remembered())
	if err := g.start(cfg); err != nil {
		return nil, err
	}
	return g, nil
}

func (g *Gossip) start(cfg Config) error {
	t, err := listen(cfg.Listen, cfg.Label, g.advertise)
	if err != nil {
		return err
	}
	g.port = t.advertise.Port()
	mc := memberlist.DefaultLANConfig()
	mc.Name = g.id
	mc.Label = cfg.Label
	mc.Transport = t
	mc.BindPort = int(g.port) // the default port of messages that name none
	mc.Keyring = cfg.Keyring
	mc.Logger = memberlistLogger(cfg.Log)
	mc.DeadNodeReclaimTime = time.Millisecond // a failed peer may come back elsewhere at once: its id proves it
	d := delegate{g}
	mc.Delegate, mc.Events, mc.Alive, mc.Merge, mc.Conflict = d, d, d, d, d
	if cfg.tune != nil {
		cfg.tune(mc)
	}
	if g.list, err = memberlist.Create(mc); err != nil {
		_ = t.Shutdown()
		return fmt.Errorf("gossip: %w", err)
	}
	return nil
}

// Serve joins whom it misses, again and again, hands out the events and
// remembers the members, until ctx ends.
func (g *Gossip) Serve(ctx context.Context) error {
	tasks, ctx := errgroup.WithContext(ctx)
	tasks.Go(func() error { g.roster.events.pump(ctx, g.events); return nil })
	tasks.Go(func() error { g.rejoinForEver(ctx); return nil })
	tasks.Go(func() error { g.rememberMembers(ctx); return nil })
	return tasks.Wait()
}

// Close stops listening. Without [Gossip.Leave], others see this peer as failed. Serve must have
// returned.
func (g *Gossip) Close() error {
	err := g.list.Shutdown()
	g.calls.Wait()
	return err
}

// Addr returns the advertised gossip address.
func (g *Gossip) Addr() netip.AddrPort { return netip.AddrPortFrom(g.advertise, g.port) }

// Members returns all known peers, including this one, sorted by name. Failed peers stay listed for
// 72 hours, departed ones for an hour.
func (g *Gossip) Members() []Member { return g.roster.members() }

// Events hands out what happened to others, in order, while Serve runs. Whoever
// reads late may miss events, but never what Members returns.
func (g *Gossip) Events() <-chan Event { return g.events }

// Why explains in one line why peers cannot join each other, or returns "".
func (g *Gossip) Why() string {
	if reason := g.roster.why(time.Now()); reason != "" {
		return reason
	}
	if text := g.joinError.Load(); text != nil && len(g.live()) == 0 {
		return *text
	}
	return ""
}

// Tried is closed after the first round of joins in which no seed refused this peer. A refusal
// means that a cluster exists and the operator has a setting to correct.
func (g *Gossip) Tried() <-chan struct{} { return g.tried }

// UpdateMeta changes this peer's metadata, except its id and epoch. It waits up to two seconds for
// the broadcast.
func (g *Gossip) UpdateMeta(change func(*Meta)) error {
	if err := g.setMeta(change); err != nil {
		return err
	}
	if err := g.list.UpdateNode(broadcastTimeout); err != nil {
		g.log.Debug("no peer has confirmed the new metadata yet", "err", err)
	}
	return nil
}

func (g *Gossip) setMeta(change func(*Meta)) error {
	g.changing.Lock()
	defer g.changing.Unlock()
	encoded, err := g.roster.update(change)
	if err != nil {
		return err
	}
	g.meta.Store(&encoded)
	return nil
}

// Leave announces that this peer leaves permanently. A peer that only stops calls Close.
func (g *Gossip) Leave(ctx context.Context) error {
	if err := g.UpdateMeta(func(m *Meta) { m.Leaving = true }); err != nil {
		return err
	}
	self := g.roster.own()
	g.roster.depart(map[string]uint64{self.ID: self.Epoch})
	err := g.broadcastDepartures(ctx)
	timeout := broadcastTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, max(time.Until(deadline), time.Millisecond))
	}
	if leaveErr := g.list.Leave(timeout); err == nil && leaveErr != nil {
		err = fmt.Errorf("leave: %w", leaveErr)
	}
	return err
}

// ForceLeave declares that a member, given by name or id, has left. This holds until that peer
// restarts. The error matches [ErrUnknownMember].
func (g *Gossip) ForceLeave(ctx context.Context, nameOrID string) error {
	m, ok := g.roster.find(nameOrID)
	if !ok || m.ID == g.id {
		return fmt.Errorf("force-leave %s: %w", nameOrID, ErrUnknownMember)
	}
	g.roster.depart(map[string]uint64{m.ID: m.Epoch})
	if err := g.broadcastDepartures(ctx); err != nil {
		g.log.InfoContext(ctx, "forced leave has not reached all peers yet", "peer", m.Name, "err", err)
	}
	return nil
}

// broadcastDepartures sends the departures to all live peers over TCP. A peer that misses them gets
// them with the next state exchange.
func (g *Gossip) broadcastDepartures(ctx context.Context) error {
	message := append([]byte{messageDepartures}, g.roster.departures()...)
	var sends errgroup.Group
	for _, peer := range g.live() {
		sends.Go(func() error {
			return g.await(ctx, func() error { return g.list.SendReliable(peer.node(), message) })
		})
	}
	if err := sends.Wait(); err != nil {
		return fmt.Errorf("notify the other peers: %w", err)
	}
	return nil
}

// Send delivers payload to the OnMessage of the peer with id to, or returns [ErrNotAlive]. Success
// only means that the message was written to the connection.
func (g *Gossip) Send(ctx context.Context, to string, payload []byte) error {
	for _, peer := range g.live() {
		if peer.ID != to {
			continue
		}
		message := append(appendUUID(appendUUID([]byte{messagePayload}, g.id), to), payload...)
		return g.await(ctx, func() error { return g.list.SendReliable(peer.node(), message) })
	}
	return fmt.Errorf("send to %s: %w", to, ErrNotAlive)
}

// await makes a blocking memberlist call cancelable. Close waits for abandoned calls.
func (g *Gossip) await(ctx context.Context, do func() error) error {
	done := make(chan error, 1)
	g.calls.Go(func() { done <- do() })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// live returns the other peers that are reached. memberlist's own list hands out
// what it goes on writing to.
func (g *Gossip) live() []Member { return g.roster.live() }

func (m Member) node() *memberlist.Node {
	return &memberlist.Node{Name: m.ID, Addr: m.Gossip.Addr().AsSlice(), Port: m.Gossip.Port()}
}

// jittered returns a duration in [d, 2d), so that peers do not act in lockstep.
func jittered(d time.Duration) time.Duration {
	return d + rand.N(d)
}
