// Package gossip discovers peers and detects their failures with memberlist. It distinguishes a
// peer that stopped from one that left the cluster. Its view is only eventually consistent;
// agreement is Raft's job.
package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"srsx/cluster/internal/async"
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
	messageLostPeer
)

// Config configures a [Gossip]. Zero values select the defaults.
type Config struct {
	Meta   Meta
	Label  string // cluster name; traffic with another label is dropped
	Listen string // ip:port, or :port for every address; port 0 takes a free one
	Encryption

	// Advertise is the host at which others reach this peer. A name is resolved once, by Open. The
	// default is the address of Listen, unless that is a wildcard.
	Advertise string

	// Seeds are retried forever. Each is a host or host:port; the default port is that of Listen. A
	// name stands for all its current addresses.
	Seeds []string

	// Without a key, only members, seeds and the hosts of these two may take part. Both are optional.
	Hosts      func() []string       // in the form of seeds
	IsThisHost func(netip.Addr) bool // default: loopback

	// OnHangUp is called when another host hangs up on a member without a key. Joins wait for it.
	OnHangUp func(ctx context.Context, addr netip.AddrPort)

	// PeersFile, if set, stores the members for the next start.
	PeersFile string

	// OnMessage receives the payloads of [Gossip.Send]. It must not block.
	OnMessage func(from string, payload []byte)

	// OnClosedPort is called when an address refuses the connection of a newcomer. Joins wait for it.
	OnClosedPort func(ctx context.Context, addr netip.AddrPort)

	// OnOlderCluster gets the name of a member of another cluster, which has lost a peer with this one's name.
	// It must not block.
	OnOlderCluster func(member string)

	// OnTooOld gets the id of a peer that was refused for its release. It must not block, or call the Gossip.
	OnTooOld func(id string)

	// Rejoin is the interval between attempts to reach missing peers; default 30 s, plus jitter.
	Rejoin time.Duration

	Log *slog.Logger

	// lookup resolves a name; the default is the system's resolver.
	lookup lookupFunc
	// tune lets tests change memberlist's timers and supply a transport.
	tune func(*memberlist.Config)
}

// Gossip is this peer's view of the cluster's members. It is safe for concurrent use.
type Gossip struct {
	cfg    Config
	id     string
	log    *slog.Logger
	addr   netip.AddrPort
	roster *roster
	hosts  *hostList
	list   atomic.Pointer[instance]

	calls async.Calls // into memberlist; Close waits for abandoned ones

	// lifecycle is held exclusively to replace or close list, and shared by calls that need it running.
	lifecycle sync.RWMutex
	closed    bool // guarded by lifecycle

	rejoinNow chan struct{}
	joinError atomic.Pointer[string] // of the last round, if it reached no peer
	seedError atomic.Pointer[string] // of the last attempt of a running Join
	tried     chan struct{}          // see Tried
}

// Open starts listening. It contacts no peer before [Gossip.Serve] or [Gossip.Join].
func Open(ctx context.Context, cfg Config) (*Gossip, error) {
	if _, err := cfg.Meta.encode(); err != nil {
		return nil, err
	}
	if cfg.Label == "" || len(cfg.Label) > memberlist.LabelMaxSize {
		return nil, fmt.Errorf("cluster name has %d bytes; it must have 1 to %d", len(cfg.Label), memberlist.LabelMaxSize)
	}
	if cfg.lookup == nil {
		cfg.lookup = lookupHost
	}
	cfg.Rejoin = cmp.Or(cfg.Rejoin, defaultRejoin)
	advertise, err := advertised(ctx, cfg)
	if err != nil {
		return nil, err
	}
	g := &Gossip{
		calls:     async.Calls{ErrClosed: net.ErrClosed},
		cfg:       cfg,
		id:        cfg.Meta.ID,
		log:       cfg.Log,
		roster:    newRoster(Member{Meta: cfg.Meta, State: Alive, Since: time.Now()}, cfg.Log),
		hosts:     newHostList(),
		rejoinNow: make(chan struct{}, 1),
		tried:     make(chan struct{}),
	}
	g.loadMembers()
	g.addr, err = g.start(cfg.Listen, advertise, cfg.Encryption)
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	return g, nil
}

// Serve rejoins missing peers and saves the member list until ctx ends.
func (g *Gossip) Serve(ctx context.Context) error {
	var tasks sync.WaitGroup
	tasks.Go(func() { g.rejoinLoop(ctx) })
	tasks.Go(func() { g.searchLoop(ctx) })
	g.maintainRoster(ctx)
	tasks.Wait()
	return nil
}

// Close stops listening. Without [Gossip.Leave], others see this peer as failed. Serve may
// still run: its joins then fail.
func (g *Gossip) Close() error {
	g.lifecycle.Lock()
	defer g.lifecycle.Unlock()
	g.closed = true
	err := g.list.Load().Shutdown()
	g.calls.Drain()
	return err
}

// Addr returns the advertised gossip address.
func (g *Gossip) Addr() netip.AddrPort { return g.addr }

// Members returns all known peers, including this one, sorted by name. Failed peers stay listed for
// 72 hours, departed ones for an hour.
func (g *Gossip) Members() []Member {
	all := append(g.roster.others(anyRecord), g.roster.own())
	slices.SortFunc(all, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return all
}

// Member returns the entry of [Gossip.Members] with an id.
func (g *Gossip) Member(id string) (Member, bool) { return g.roster.get(id) }

// Changed signals, to one reader, that another member has changed. Signals are coalesced.
func (g *Gossip) Changed() <-chan struct{} { return g.roster.changed }

// Why explains in one line why peers cannot join each other, or returns "".
func (g *Gossip) Why() string {
	if reason := g.roster.why(); reason != "" {
		return reason
	}
	text := cmp.Or(g.seedError.Load(), g.joinError.Load())
	if text != nil && len(g.live()) == 0 {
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
	if err := g.roster.update(change); err != nil {
		return err
	}
	g.lifecycle.RLock()
	defer g.lifecycle.RUnlock()
	if err := g.list.Load().UpdateNode(broadcastTimeout); err != nil {
		g.log.Debug("no peer has confirmed the new metadata yet", "err", err)
	}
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
	g.lifecycle.RLock()
	defer g.lifecycle.RUnlock()
	if g.list.Load().retired.Load() {
		return err // SetEncryption could not reopen the port
	}
	if leaveErr := g.list.Load().Leave(timeout); err == nil && leaveErr != nil {
		err = fmt.Errorf("leave: %w", leaveErr)
	}
	return err
}

// ForceLeave declares that a member has left, until it restarts. It may return [ErrUnknownMember].
func (g *Gossip) ForceLeave(ctx context.Context, id string) error {
	m, ok := g.Member(id)
	if !ok || m.ID == g.id {
		return fmt.Errorf("force-leave %s: %w", id, ErrUnknownMember)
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
		sends.Go(func() error { return g.send(ctx, peer, message) })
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
		if peer.ID == to {
			header := appendUUID(appendUUID([]byte{messagePayload}, g.id), to)
			return g.send(ctx, peer, append(header, payload...))
		}
	}
	return fmt.Errorf("send to %s: %w", to, ErrNotAlive)
}

func (g *Gossip) send(ctx context.Context, to Member, message []byte) error {
	node := &memberlist.Node{Name: to.ID, Addr: to.Gossip.Addr().AsSlice(), Port: to.Gossip.Port()}
	return g.calls.Do(ctx, func() error { return g.list.Load().SendReliable(node, message) })
}

// live returns the reachable peers. memberlist's own list is not safe to read: it mutates the nodes.
func (g *Gossip) live() []Member { return g.roster.others(isLive) }

// jittered returns a duration in [d, 2d), so that peers do not act in lockstep.
func jittered(d time.Duration) time.Duration {
	return d + rand.N(d)
}
