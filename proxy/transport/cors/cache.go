package cors

import (
	"hash/maphash"
	"strconv"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"srsx/proxy/lru"
	"srsx/proxy/panics"
)

// Config configures a [Cache].
type Config struct {
	Size  int           // policies; required
	TTL   time.Duration // of an answer
	Retry time.Duration // after a question without an answer

	// Rate and Burst limit the questions that anonymous clients cause. Rate is per second.
	Rate  rate.Limit
	Burst int
}

// Cache holds a policy P for each key K, which has all parts of a request that the answer depends on.
// Clients choose the keys, so it stores only their hashes. It is safe for concurrent use.
type Cache[K comparable, P any] struct {
	config    Config
	seed      maphash.Seed
	entries   lru.Cache[uint64, entry[P]]
	asking    singleflight.Group
	anonymous *rate.Limiter
}

type entry[P any] struct {
	policy   P
	answered bool // now or earlier
	expires  time.Time
}

// Ask asks an origin for its policy. Several requests may wait for the result, so it must have a
// timeout, and must not end when one client leaves.
type Ask[P any] func() (policy P, answered bool)

// NewCache returns an empty cache.
func NewCache[K comparable, P any](config Config) *Cache[K, P] {
	return &Cache[K, P]{
		config:    config,
		seed:      maphash.MakeSeed(),
		entries:   lru.New[uint64, entry[P]](config.Size),
		anonymous: rate.NewLimiter(config.Rate, config.Burst),
	}
}

// Known returns the last policy, however old, or the zero value. It never asks.
func (c *Cache[K, P]) Known(key K) P {
	last, _ := c.entries.Peek(maphash.Comparable(c.seed, key))
	return last.policy
}

// Get returns the policy for a client that was admitted. It calls ask if the policy is missing or
// has expired. Without an answer, it returns what [Cache.Known] does.
func (c *Cache[K, P]) Get(key K, ask Ask[P]) P {
	return c.get(key, ask, func() bool { return true })
}

// GetAnonymous is [Cache.Get] for any client. Beyond the rate limit it neither asks nor stores, so a
// flood of new keys reaches no origin and evicts no policy.
func (c *Cache[K, P]) GetAnonymous(key K, ask Ask[P]) P {
	return c.get(key, ask, c.anonymous.Allow)
}

func (c *Cache[K, P]) get(key K, ask Ask[P], mayAsk func() bool) P {
	hash := maphash.Comparable(c.seed, key)
	last, _ := c.entries.Peek(hash)
	if time.Now().Before(last.expires) {
		return last.policy
	}
	shared, _, _ := c.asking.Do(strconv.FormatUint(hash, 36), func() (any, error) {
		if !mayAsk() {
			return last.policy, nil
		}
		return c.renew(hash, last, ask), nil
	})
	policy, _ := shared.(P)
	return policy
}

// renew asks, and stores the result.
func (c *Cache[K, P]) renew(hash uint64, last entry[P], ask Ask[P]) (policy P) {
	defer panics.Recover(func(error) { policy = last.policy }) // else each waiting request would panic too
	next := last
	next.expires = time.Now().Add(c.config.Retry)
	if last.answered {
		c.entries.Add(hash, next) // other requests use the last policy and need not wait
	}
	policy, answered := ask()
	if answered {
		next = entry[P]{policy: policy, answered: true, expires: time.Now().Add(c.config.TTL)}
	}
	c.entries.Add(hash, next)
	return next.policy
}
