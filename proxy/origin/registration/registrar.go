// Package registration decides which origins may join the pool. A [Registrar] checks each [Heartbeat]
// against the [Rules] and passes it to the balancer. [Refusals] keeps the reasons of those that fail,
// and [Senders] finds the origin that a hook comes from. Package admin serves them over HTTP.
package registration

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy/lru"
	"srsx/proxy/origin/kind"
)

// timeout is short, because SRS's timer loop blocks until the response arrives.
const timeout = time.Second

const maxCallers = 1 << 16 // far more than a fleet has origins

var errClaimed = errors.New("its id has come from another address")

// Caller is the sender of a heartbeat or a hook.
type Caller struct {
	Addr     netip.Addr
	Local    bool // it runs on this host
	HasToken bool // it has shown a token that allows registration
}

// Registrar takes the heartbeats of origins. It is safe for concurrent use.
type Registrar struct {
	// Identify asks for an origin's profile. Without it, a heartbeat must have its ports. Set it before use.
	Identify func(context.Context, lb.Origin) (kind.Profile, error)

	balancer lb.Balancer
	rules    atomic.Pointer[Rules]
	ttl      time.Duration
	started  time.Time
	callers  lru.Cache[lb.OriginID, netip.Addr] // each origin's source address, which differs from its IP behind NAT
	unnamed  lru.Cache[netip.Addr, time.Time]   // see [Registrar.Unnamed]
}

// NewRegistrar returns a registrar. An origin that has sent no heartbeat for ttl may be replaced.
func NewRegistrar(balancer lb.Balancer, rules Rules, ttl time.Duration) *Registrar {
	r := &Registrar{
		balancer: balancer, ttl: ttl, started: time.Now(),
		callers: lru.New[lb.OriginID, netip.Addr](maxCallers), unnamed: lru.New[netip.Addr, time.Time](maxRefusals),
	}
	r.SetRules(rules)
	return r
}

// SetRules replaces the rules. They reach a registered origin with its next heartbeat.
func (r *Registrar) SetRules(rules Rules) { r.rules.Store(&rules) }

// Register checks a heartbeat and passes it to the balancer. changed is false for a heartbeat that
// repeats what is registered.
func (r *Registrar) Register(ctx context.Context, beat Heartbeat, from Caller) (origin lb.Origin, changed bool, err error) {
	rules := r.rules.Load()
	if rules.overrideOf(beat).Address == "" {
		beat.IP = rules.commonAddress(beat.IP, from)
	}

	sender := r.standingOf(ctx, rules, beat, from)
	if sender == stranger && !r.mayDescribeKnownOrigin(rules, beat) {
		return lb.Origin{}, false, r.refuseStranger(rules, beat, from)
	}

	if beat.lacksPorts() && r.Identify != nil {
		if known, _ := r.balancer.Origin(lb.OriginID(beat.DeviceID)); known.Static {
			return known.Origin, false, nil // its entry has the ports
		}
		asking, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		beat, err = r.withPorts(asking, rules, beat, from)
		if err != nil {
			return lb.Origin{}, false, err
		}
	}

	registration, err := rules.Registration(beat)
	if err != nil {
		return lb.Origin{}, false, err
	}

	origin = registration.Origin
	if sender == stranger && !r.isKnownBehindNAT(origin, from) {
		return lb.Origin{}, false, r.refuseStranger(rules, beat, from)
	}

	err = rules.admit(origin, from, rules.overrideOf(beat).Address)
	if err != nil {
		return lb.Origin{}, false, err
	}

	changed, err = r.commit(ctx, registration, from)
	if err != nil {
		return lb.Origin{}, false, err
	}

	r.noteStanding(from, sender)

	return origin, changed, nil
}

// commit passes a valid registration to the balancer, unless the origin's id belongs to another caller.
func (r *Registrar) commit(ctx context.Context, registration lb.Registration, from Caller) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	origin := registration.Origin
	unchanged, err := r.mayChange(origin, from)
	isOwner := err == nil || from.HasToken
	if !isOwner && !r.isBack(ctx, origin) {
		r.balancer.Suspect(origin.ID, errClaimed) // if it has moved, its next heartbeat finds the old entry down
		return false, err
	}

	err = r.balancer.Register(ctx, registration)
	if err != nil {
		return false, fmt.Errorf("register %s: %w", origin.ID, err)
	}

	if !unchanged && isOwner {
		r.callers.Add(origin.ID, from.Addr)
	}

	return !unchanged, nil
}

// mayChange stops a caller from changing the incarnation or endpoints of a live origin, unless it
// calls from the origin's IP or from the address that registered the origin.
func (r *Registrar) mayChange(claimed lb.Origin, caller Caller) (unchanged bool, err error) {
	known, ok := r.balancer.Origin(claimed.ID)
	switch {
	case !ok:
		return false, nil
	case known.Static:
		return false, fmt.Errorf("%w: %s is a static origin of the configuration", lb.ErrDuplicateOrigin, claimed.ID)
	case known.Incarnation == claimed.Incarnation && sameAddresses(known.Origin, claimed):
		return true, nil
	case known.State == lb.Down, known.IP == caller.Addr.String(), r.callerOf(claimed.ID) == caller.Addr:
		return false, nil
	case caller.Local && sameAddresses(known.Origin, claimed): // the host has restarted, with this peer
		return false, nil
	default:
		return false, fmt.Errorf("%w: %s is registered from another address", lb.ErrDuplicateOrigin, claimed.ID)
	}
}

// isBack reports whether an origin that was silent for its TTL has returned at the same endpoints.
// Behind NAT it could not register otherwise: only one process knew its source address, and its new
// incarnation answers the probes for the old one. An impostor gains no stream by this.
func (r *Registrar) isBack(ctx context.Context, claimed lb.Origin) bool {
	if r.balancer.SyncHeartbeats(ctx) != nil { // other peers may have had later heartbeats
		return false
	}
	known, ok := r.balancer.Origin(claimed.ID)
	lastSeen := known.LastSeen
	if lastSeen.Before(r.started) { // the previous process may have had later heartbeats
		lastSeen = r.started
	}
	return ok && !known.Static && sameAddresses(known.Origin, claimed) && time.Since(lastSeen) > r.ttl
}

func (r *Registrar) callerOf(id lb.OriginID) netip.Addr {
	addr, _ := r.callers.Get(id)
	return addr
}

func sameAddresses(a, b lb.Origin) bool {
	return a.IP == b.IP && reflect.DeepEqual(a.Endpoints, b.Endpoints)
}
