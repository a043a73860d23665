// Package static keeps the balancer's static origins in line with the peers' configurations and with DNS.
//
// Each peer adds the origins that it wants: one for each entry of its configuration, or one for each
// address of the entry's name. Peers may differ in both. So only the leader removes an origin, once no
// peer wants it. See ADR 0053.
package static

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

const (
	tick        = time.Second
	lookupEvery = 3 // ticks
	// stepTimeout bounds one round of changes.
	stepTimeout = 10 * time.Second
)

// Balancer is what a [Keeper] needs of a balancer.
type Balancer interface {
	Origins() []lb.OriginStatus
	Register(ctx context.Context, r lb.Registration) error
	Evacuate(ctx context.Context, id lb.OriginID, deadline time.Time) error
	Ready(ctx context.Context, id lb.OriginID) error
	Remove(ctx context.Context, id lb.OriginID) error
	// ForgetOrigin is Remove, but an origin that returns gets its drain and weight back.
	ForgetOrigin(ctx context.Context, id lb.OriginID) error
	Decisive() error
	Leads() bool
}

const callClaims = group.Call[group.Nothing, Claims](group.Claims)

// Claims lists the origins that a peer wants for each id in its configuration. Peers exchange it as JSON.
type Claims map[string][]lb.OriginID

// Config configures a [Keeper]. Only Group and Lookup may be nil.
type Config struct {
	Balancer Balancer
	Group    *group.Group // default: this peer is alone
	// CheckNotSelf refuses an origin that is this peer.
	CheckNotSelf func(lb.Origin) error
	// CheckReplica refuses an address that the name of an entry has got in DNS.
	CheckReplica func(configured lb.OriginID, addr netip.Addr) error
	// CheckPort returns nil if host:port accepts a connection.
	CheckPort func(ctx context.Context, endpoint string) error
	// Lookup is net.Resolver.LookupNetIP; default: that of the system.
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	Log    *slog.Logger
}

// Keeper registers and removes static origins. It is safe for concurrent use.
type Keeper struct {
	config Config
	last   atomic.Pointer[snapshot] // read without mu, which is held for as long as DNS takes

	// turn is full during a step, so that none spends its timeout waiting for mu. Such a wait would also stop the
	// clock of a simulation.
	turn chan struct{}

	mu      sync.Mutex
	entries map[lb.OriginID]*entry // guarded by mu, with their fields
}

// snapshot is the result of the last Apply or refresh. It is immutable.
type snapshot struct {
	claims    Claims                  // nil before the first Apply
	followed  map[string][]netip.Addr // by name
	failures  []string                // of the last refresh
	overruled []lb.OriginID           // of the last refresh
}

// entry is a configured origin.
type entry struct {
	configured lb.Registration
	name       name
	registered map[lb.OriginID]lb.Registration // as this peer last sent them
	failing    bool                            // the log has said so
}

// New returns a keeper without origins, which needs [Keeper.Apply] and [Keeper.Run].
func New(config Config) *Keeper {
	if config.Lookup == nil {
		config.Lookup = net.DefaultResolver.LookupNetIP
	}
	config.Group = cmp.Or(config.Group, group.New("", ""))

	k := &Keeper{config: config, turn: make(chan struct{}, 1), entries: make(map[lb.OriginID]*entry)}
	k.last.Store(&snapshot{})
	callClaims.Handle(config.Group, k.answerClaims)

	return k
}

func (k *Keeper) answerClaims(context.Context, group.Nothing) (Claims, error) {
	claims := k.Claims()
	if claims == nil {
		return nil, group.ErrNotMine
	}

	return claims, nil
}

// Claims returns nil until a call of Apply has succeeded.
func (k *Keeper) Claims() Claims { return k.last.Load().claims }

// Apply replaces this peer's list. It registers new and changed entries, and removes the origins of
// those that have left the list. An origin that an operator has removed stays away while its entry is
// unchanged. After an error, call Apply again.
func (k *Keeper) Apply(ctx context.Context, list []lb.Registration) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	dropped := maps.Clone(k.entries)
	entries := make([]*entry, len(list))
	for i, r := range list {
		id := r.Origin.ID
		if err := k.config.CheckNotSelf(r.Origin); err != nil {
			return fmt.Errorf("origin %q: %w", id, err)
		}
		delete(dropped, id)
		entries[i] = cmp.Or(k.entries[id], &entry{})
	}
	for i, e := range entries {
		e.configured = list[i]
		if host := nameOf(e.configured.Origin); host != e.name.host {
			e.name = name{host: host}
		}
		k.entries[e.configured.Origin.ID] = e
	}
	k.lookUp(ctx, entries)
	origins := k.staticOrigins()
	for _, e := range entries {
		if err := k.registerEntry(ctx, e, origins[e.configured.Origin.ID]); err != nil {
			return err
		}
	}
	for id, members := range origins {
		_, configured := k.entries[id]
		leftOver := !configured && k.config.Group.IsSingle() // of the process before a hot restart
		if dropped[id] != nil || leftOver {
			k.remove(ctx, members)
		}
	}
	maps.DeleteFunc(k.entries, func(id lb.OriginID, _ *entry) bool { return dropped[id] != nil })
	k.publish(*k.last.Load())
	return nil
}

// staticOrigins returns those of the balancer by their configured id.
func (k *Keeper) staticOrigins() map[lb.OriginID][]lb.OriginStatus {
	byEntry := make(map[lb.OriginID][]lb.OriginStatus)
	for _, o := range k.config.Balancer.Origins() {
		if o.Static {
			byEntry[ConfiguredID(o.Origin)] = append(byEntry[ConfiguredID(o.Origin)], o)
		}
	}
	return byEntry
}

// register sends the origins of an entry that are new or have changed. members are those in the balancer.
func (k *Keeper) register(ctx context.Context, e *entry, members []lb.OriginStatus) error {
	before := e.registered
	e.registered = make(map[lb.OriginID]lb.Registration)
	var failure error
	for _, r := range k.wanted(ctx, e, members) {
		id := r.Origin.ID
		i := slices.IndexFunc(members, func(o lb.OriginStatus) bool { return o.ID == id })
		retired := i >= 0 && isRetired(members[i].Origin)
		unpinned := i >= 0 && members[i].IP == e.name.host && r.Origin.IP != e.name.host // by a peer that sees one address
		var err error
		if retired {
			err = k.config.Balancer.Ready(ctx, id)
		}
		if err == nil && (retired || unpinned || !reflect.DeepEqual(before[id], r)) {
			err = k.config.Balancer.Register(ctx, r)
		}
		if err != nil {
			failure = cmp.Or(failure, fmt.Errorf("origin %q: %w", id, err))
			r = lb.Registration{} // still claimed, and sent again
		}
		e.registered[id] = r
	}

	if failure == nil {
		e.name.former = nil
	}

	return failure
}

func (k *Keeper) remove(ctx context.Context, origins []lb.OriginStatus) {
	for _, o := range origins {
		err := k.config.Balancer.Remove(ctx, o.ID)
		if err != nil && !errors.Is(err, lb.ErrNotFound) {
			k.config.Log.WarnContext(ctx, "origin not removed yet", "origin", o.ID, "err", err, "next", "run srsx reload there, or srsx origin remove")
		}
	}
}

// publish completes a snapshot with the current claims and addresses, and stores it.
func (k *Keeper) publish(next snapshot) {
	next.claims = make(Claims, len(k.entries))
	next.followed = make(map[string][]netip.Addr)
	for id, e := range k.entries {
		next.claims[string(id)] = slices.Sorted(maps.Keys(e.registered))
		next.followed[e.name.host] = slices.Concat(e.name.v4, e.name.v6)
	}

	k.last.Store(&next)
}

// Run follows DNS and, while this peer leads, removes the origins that no peer wants. It returns when
// ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	strays := newSweeper(k)
	decisive := time.Now()
	round := 0

	keep := func(ctx context.Context) {
		k.turn <- struct{}{}
		defer func() { <-k.turn }()

		isLookupDue := round%lookupEvery == 0
		round++
		if k.Claims() == nil || k.config.Balancer.Decisive() != nil {
			return
		}

		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()

		wasAway := time.Since(decisive) > absenceLimit/2
		if wasAway {
			k.forgetRegistrations() // the leader may have stopped waiting for this peer's claims
		}
		if wasAway || isLookupDue {
			k.refresh(ctx)
		}

		strays.sweep(ctx)
		decisive = time.Now()
	}

	jobs.Run(ctx, jobs.Job{Name: "origins.static", Every: tick, Do: jobs.Func(keep)})

	return nil
}

func (k *Keeper) forgetRegistrations() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.entries {
		e.registered = nil
	}
}

// refresh looks the names up again, and registers what has changed.
func (k *Keeper) refresh(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var next snapshot
	if len(k.entries) == 0 {
		k.publish(next)
		return
	}

	k.lookUp(ctx, slices.Collect(maps.Values(k.entries)))
	origins := k.staticOrigins()
	for id, e := range k.entries {
		if k.keepsTLS(e, origins[id]) {
			next.overruled = append(next.overruled, id)
		}

		err := k.registerEntry(ctx, e, origins[id])
		if errors.Is(err, lb.ErrUndecided) || errors.Is(err, lb.ErrClosed) {
			continue
		}
		err = cmp.Or(err, e.name.err)
		if err != nil && !e.failing {
			k.config.Log.WarnContext(ctx, "origin does not follow DNS", "origin", id, "err", err)
		}
		e.failing = err != nil
		if e.failing {
			next.failures = append(next.failures, fmt.Sprintf("origin %s does not follow DNS: %v", id, err))
		}
	}
	k.publish(next)
}

// Failures describes the origins whose names could not be followed at the last attempt, sorted.
func (k *Keeper) Failures() []string { return slices.Sorted(slices.Values(k.last.Load().failures)) }
