package ratelimit

import (
	"cmp"
	"container/list"
	"context"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"srsx/proxy"
)

// Limits bounds what clients may ask of this peer. A client is an IPv4
// address or an IPv6 /64, behind PROXY protocol or a trusted header. Zero
// means the default, a negative value no limit. A client over a rate waits for its turn,
// and is refused if that would come too late.
type Limits struct {
	Sessions          int // at once; default 100000
	SessionsPerClient int // at once; default 10000: a NAT may hide many viewers

	// New sessions each second, with bursts of five seconds' worth.
	SessionRate          float64 // default 5000
	SessionRatePerClient float64 // default 500

	// New streams, those not placed yet, each second, with bursts of ten
	// seconds' worth. They cost the cluster an agreement each.
	PlacementRate          float64 // default 1000
	PlacementRatePerClient float64 // default 200: a studio behind NAT reconnects at once

	// Exempt reports whether an address speaks for many clients, as a load balancer or
	// another peer does. Only the totals limit it. Default: none does.
	Exempt func(netip.Addr) bool
}

const (
	SessionBurst   = 5  // seconds of the rate
	placementBurst = 10 // seconds of the rate
	// maxClients bounds each table of rates. A client beyond the least recently
	// seen starts with a full bucket again; the total rates hold regardless.
	maxClients = 1 << 16
)

func (l Limits) withDefaults() Limits {
	return Limits{
		Sessions:               cmp.Or(l.Sessions, 100_000),
		SessionsPerClient:      cmp.Or(l.SessionsPerClient, 10_000),
		SessionRate:            cmp.Or(l.SessionRate, 5000),
		SessionRatePerClient:   cmp.Or(l.SessionRatePerClient, 500),
		PlacementRate:          cmp.Or(l.PlacementRate, 1000),
		PlacementRatePerClient: cmp.Or(l.PlacementRatePerClient, 200),
		Exempt:                 l.Exempt,
	}
}

// Limiter admits sessions. Its tables are bounded by maxClients and by the
// number of open sessions.
type Limiter struct {
	limits     Limits
	sessions   *rate.Limiter
	placements *rate.Limiter

	// mu guards what follows.
	mu               sync.Mutex
	open             int
	count            map[netip.Prefix]int // open sessions
	clientSessions   *Buckets
	clientPlacements *Buckets
}

func New(limits Limits) *Limiter {
	limits = limits.withDefaults()
	return &Limiter{
		limits:           limits,
		sessions:         NewBucket(limits.SessionRate, SessionBurst),
		placements:       NewBucket(limits.PlacementRate, placementBurst),
		count:            make(map[netip.Prefix]int),
		clientSessions:   NewBuckets(limits.SessionRatePerClient, SessionBurst),
		clientPlacements: NewBuckets(limits.PlacementRatePerClient, placementBurst),
	}
}

func NewBucket(perSecond float64, burstSeconds float64) *rate.Limiter {
	if perSecond < 0 {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Limit(perSecond), max(1, int(perSecond*burstSeconds)))
}

// Buckets are the rates of clients, one each. They are not safe for concurrent use.
type Buckets struct {
	perSecond, burstSeconds float64

	known map[netip.Prefix]*list.Element
	order *list.List // of *clientBucket, most recently seen first
}

type clientBucket struct {
	client netip.Prefix
	*rate.Limiter
}

func NewBuckets(perSecond, burstSeconds float64) *Buckets {
	return &Buckets{perSecond: perSecond, burstSeconds: burstSeconds, known: make(map[netip.Prefix]*list.Element), order: list.New()}
}

// Allow takes one out of the client's bucket, if there is one.
func (b *Buckets) Allow(client netip.Prefix) bool {
	bucket := b.of(client)
	return bucket == nil || bucket.Allow()
}

// of returns the client's bucket; nil: there is no limit.
func (b *Buckets) of(client netip.Prefix) *rate.Limiter {
	if b.perSecond < 0 {
		return nil
	}
	if element, ok := b.known[client]; ok {
		b.order.MoveToFront(element)
		return element.Value.(*clientBucket).Limiter //nolint:errcheck // the list holds nothing else
	}
	if b.order.Len() >= maxClients {
		oldest := b.order.Remove(b.order.Back()).(*clientBucket) //nolint:errcheck // the list holds nothing else
		delete(b.known, oldest.client)
	}
	fresh := &clientBucket{client, NewBucket(b.perSecond, b.burstSeconds)}
	b.known[client] = b.order.PushFront(fresh)
	return fresh.Limiter
}

// Admit counts one more session of a client, or says which limit forbids it. leave must
// follow. A client counts while it waits, so the limits on sessions bound the queue too.
func (l *Limiter) Admit(ctx context.Context, addr netip.Addr) error {
	if err := l.enter(addr); err != nil {
		return err
	}
	err := l.pace(ctx, addr, l.clientSessions, l.sessions, "rate of sessions")
	if err != nil {
		l.Leave(addr)
	}
	return err
}

func (l *Limiter) enter(addr netip.Addr) error {
	client, exempt := ClientOf(addr), l.isExempt(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	if Exceeds(l.open, l.limits.Sessions) {
		return &proxy.LimitError{Limit: "sessions"}
	}
	if !exempt && Exceeds(l.count[client], l.limits.SessionsPerClient) {
		return &proxy.LimitError{Limit: "sessions per address"}
	}
	l.open++
	l.count[client]++
	return nil
}

func (l *Limiter) isExempt(addr netip.Addr) bool {
	return l.limits.Exempt != nil && l.limits.Exempt(addr)
}

// pace takes a token of the client's own bucket and then one of the total. In that order a
// flood from one address leaves the others their share.
func (l *Limiter) pace(ctx context.Context, addr netip.Addr, clients *Buckets, total *rate.Limiter, name string) error {
	if !l.isExempt(addr) {
		l.mu.Lock()
		own := clients.of(ClientOf(addr))
		l.mu.Unlock()
		if own != nil && !awaitToken(ctx, own) {
			return &proxy.LimitError{Limit: name + " per address"}
		}
	}
	if !awaitToken(ctx, total) {
		return &proxy.LimitError{Limit: name}
	}
	return nil
}

// awaitToken waits for a token, and leaves a tenth of the time until the deadline of ctx for
// placing the stream. It reports false at once if the token would come later, or if it would
// have to wait without a deadline.
func awaitToken(ctx context.Context, bucket *rate.Limiter) bool {
	if bucket.Allow() {
		return true
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		return false
	}
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(-time.Until(deadline)/10))
	defer cancel()
	return bucket.Wait(ctx) == nil
}

// Join counts a session that another process of this peer admitted. leave must follow.
func (l *Limiter) Join(addr netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open++
	l.count[ClientOf(addr)]++
}

// AdmitPlacement asks for one more new stream.
func (l *Limiter) AdmitPlacement(ctx context.Context, addr netip.Addr) error {
	return l.pace(ctx, addr, l.clientPlacements, l.placements, "rate of new streams")
}

func (l *Limiter) Leave(addr netip.Addr) {
	client := ClientOf(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	l.count[client]--
	if l.count[client] == 0 {
		delete(l.count, client)
	}
}

func Exceeds(count, limit int) bool { return limit >= 0 && count >= limit }

// ClientOf is the unit that limits count: an address of IPv4, the /64 that one
// user of IPv6 has.
func ClientOf(addr netip.Addr) netip.Prefix {
	addr = addr.Unmap().WithZone("")
	bits := min(addr.BitLen(), 64)
	prefix, err := addr.Prefix(bits)
	if err != nil {
		return netip.Prefix{} // no address: all such share one bucket
	}
	return prefix
}
