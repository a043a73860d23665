// Package ratelimit limits concurrency and rates, in total and for each client. One [Limiter]
// type serves connections, sessions and placements.
package ratelimit

import (
	"cmp"
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"srsx/proxy"
	"srsx/proxy/lru"
)

// Limit is a maximum and its name in a [proxy.LimitError]. A negative Max means no limit.
type Limit[T int | float64] struct {
	Name string
	Max  T
}

// Config configures a [Limiter].
type Config struct {
	Open, OpenPerClient Limit[int]     // at once
	Rate, RatePerClient Limit[float64] // a second
	Burst               time.Duration  // a bucket holds the tokens of this long
	OpenByAddr          bool           // OpenPerClient counts each IPv6 address, not its /64
	// Exempt, if set, names addresses that only the totals limit, such as load balancers and peers.
	Exempt func(netip.Addr) bool
}

// maxClients bounds the token buckets of a limiter. The total rate holds beyond it too.
const maxClients = 1 << 16

// Limiter enforces a [Config]. It is safe for concurrent use.
type Limiter struct {
	current atomic.Pointer[settings]

	mu       sync.Mutex // guards the fields below
	open     int
	byClient map[netip.Addr]int
}

// settings is a Config with its token buckets.
type settings struct {
	Config

	total   *rate.Limiter
	clients *Buckets
}

// New returns a limiter.
func New(c Config) *Limiter {
	l := &Limiter{byClient: make(map[netip.Addr]int)}
	l.Configure(c)
	return l
}

// Configure replaces the limits. Slots that are taken stay so, even above a new limit. A bucket is
// refilled only if its rate changes. OpenByAddr and Burst must stay as they are.
func (l *Limiter) Configure(c Config) {
	if c.Exempt == nil {
		c.Exempt = func(netip.Addr) bool { return false }
	}
	next := &settings{Config: c, total: newBucket(c.Rate.Max, c.Burst), clients: NewBuckets(c.RatePerClient.Max, c.Burst, maxClients)}
	old := l.current.Load()
	if old != nil && old.Rate == c.Rate {
		next.total = old.total
	}
	if old != nil && old.RatePerClient == c.RatePerClient {
		next.clients = old.clients
	}
	l.current.Store(next)
}

// Acquire takes a slot and then calls Wait, so the slots also bound the number of waiting clients.
// It returns a *[proxy.LimitError], or nil, after which the caller must call Release.
func (l *Limiter) Acquire(ctx context.Context, addr netip.Addr) error {
	if err := l.Reserve(addr); err != nil {
		return err
	}
	err := l.Wait(ctx, addr)
	if err != nil {
		l.Release(addr)
	}
	return err
}

// Reserve is Acquire without the rates.
func (l *Limiter) Reserve(addr netip.Addr) error {
	s := l.current.Load()
	key := l.keyOf(addr)
	exempt := s.Exempt(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	if limit := s.Open; limit.Max >= 0 && l.open >= limit.Max {
		return &proxy.LimitError{Limit: limit.Name}
	}
	if limit := s.OpenPerClient; !exempt && limit.Max >= 0 && l.byClient[key] >= limit.Max {
		return &proxy.LimitError{Limit: limit.Name, PerClient: true}
	}
	l.open++
	l.byClient[key]++
	return nil
}

// IsFull reports whether all slots are taken.
func (l *Limiter) IsFull() bool {
	limit := l.current.Load().Open.Max

	l.mu.Lock()
	defer l.mu.Unlock()

	return limit >= 0 && l.open >= limit
}

// Inherit takes a slot without checking any limit. The caller must call Release.
func (l *Limiter) Inherit(addr netip.Addr) { l.add(l.keyOf(addr), 1) }

// Release frees a slot.
func (l *Limiter) Release(addr netip.Addr) { l.add(l.keyOf(addr), -1) }

func (l *Limiter) add(key netip.Addr, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open += n
	l.byClient[key] += n
	if l.byClient[key] == 0 {
		delete(l.byClient, key)
	}
}

func (l *Limiter) keyOf(addr netip.Addr) netip.Addr {
	if l.current.Load().OpenByAddr {
		return addr
	}
	return ClientOf(addr).Addr()
}

// Wait enforces the rates. It waits only if ctx has a deadline. The client's own bucket comes
// first, so that a flood from one address cannot empty the shared bucket.
func (l *Limiter) Wait(ctx context.Context, addr netip.Addr) error {
	s := l.current.Load()
	limited := s.RatePerClient.Max >= 0 && !s.Exempt(addr)
	if limited && !awaitToken(ctx, s.clients.Of(ClientOf(addr).Addr())) {
		return &proxy.LimitError{Limit: s.RatePerClient.Name, PerClient: true}
	}
	if !awaitToken(ctx, s.total) {
		return &proxy.LimitError{Limit: s.Rate.Name}
	}
	return nil
}

// awaitToken leaves a tenth of the time until the deadline for placing the stream. It fails at
// once if the token would come later.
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

// ClientOf returns the unit that limits count: an IPv4 address, or an IPv6 /64.
func ClientOf(addr netip.Addr) netip.Prefix {
	addr = addr.Unmap()
	return netip.PrefixFrom(addr, min(addr.BitLen(), 64)).Masked()
}

// Buckets holds a token bucket for each recently seen address. It is safe for concurrent use.
type Buckets struct {
	perSecond float64
	burst     time.Duration
	cache     lru.Cache[netip.Addr, *rate.Limiter]
}

// NewBuckets returns a table of up to size buckets. An evicted address gets a full bucket again.
func NewBuckets(perSecond float64, burst time.Duration, size int) *Buckets {
	return &Buckets{perSecond, burst, lru.New[netip.Addr, *rate.Limiter](size)}
}

// Of returns the bucket of an address.
func (b *Buckets) Of(addr netip.Addr) *rate.Limiter {
	if bucket, ok := b.cache.Get(addr); ok {
		return bucket
	}
	fresh := newBucket(b.perSecond, b.burst)
	raced, _, _ := b.cache.PeekOrAdd(addr, fresh)
	return cmp.Or(raced, fresh)
}

func newBucket(perSecond float64, burst time.Duration) *rate.Limiter {
	if perSecond < 0 {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Limit(perSecond), max(1, int(perSecond*burst.Seconds())))
}
