package srt

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/proxy/ratelimit"
)

// table holds a port's flows. It limits half-open flows; the session limits bound the others.
type table struct {
	halfOpen *ratelimit.Limiter
	gauge    prometheus.Gauge // half-open flows

	// mu guards the fields below.
	mu       sync.RWMutex
	byCaller map[caller]*flow
	// byID is keyed by the origin's socket ID. Different origins may choose the same one.
	byID     map[uint32][]*flow
	outcomes outcomeCache
}

func newTable(config Config) *table {
	halfOpen := ratelimit.New(ratelimit.Config{
		Open:          ratelimit.Limit[int]{Max: config.HalfOpen},
		OpenPerClient: ratelimit.Limit[int]{Max: config.HalfOpenPerClient},
		Exempt:        config.Exempt,
	})

	return &table{halfOpen: halfOpen, gauge: config.Metrics.halfOpen, byCaller: make(map[caller]*flow), byID: make(map[uint32][]*flow)}
}

// find returns a packet's flow. known is true if the ID is in use, even by another address.
func (t *table) find(id uint32, from netip.AddrPort) (_ *flow, known bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	flows := t.byID[id]
	for _, f := range flows {
		if f.caller.addr == from {
			return f, true
		}
	}
	return nil, len(flows) > 0
}

// lookup returns a caller's flow, or its recent outcome.
func (t *table) lookup(client caller, at time.Time) (f *flow, result outcome, known bool) {
	t.mu.Lock() // get may rotate the cache
	defer t.mu.Unlock()
	f = t.byCaller[client]
	if f != nil {
		return f, outcome{}, true
	}
	result, known = t.outcomes.get(client, at)
	return nil, result, known
}

// beginHandshake adds a half-open flow if the limits allow. endHandshake must follow.
func (t *table) beginHandshake(f *flow) bool {
	if t.halfOpen.Reserve(f.caller.addr.Addr()) != nil {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.gauge.Inc()
	t.byCaller[f.caller] = f
	return true
}

func (t *table) endHandshake(f *flow) {
	t.halfOpen.Release(f.caller.addr.Addr())
	t.gauge.Dec()
}

// join makes a flow visible to find. It fails if the client's address already uses the origin's ID.
func (t *table) join(f *flow) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.ContainsFunc(t.byID[f.originID], func(other *flow) bool { return other.caller.addr == f.caller.addr }) {
		return false
	}
	t.byID[f.originID] = append(t.byID[f.originID], f)
	return true
}

// remove deletes a flow and records its outcome.
func (t *table) remove(f *flow, result outcome, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byCaller, f.caller)
	t.outcomes.put(f.caller, result, at)
	removeValue(t.byID, f.originID, f)
}

// removeValue removes v from m[key], and the key with its last value.
func removeValue[K, V comparable](m map[K][]V, key K, v V) {
	m[key] = slices.DeleteFunc(m[key], func(other V) bool { return other == v })
	if len(m[key]) == 0 {
		delete(m, key)
	}
}

// flows returns the established flows.
func (t *table) flows() []*flow {
	t.mu.RLock()
	defer t.mu.RUnlock()
	list := make([]*flow, 0, len(t.byCaller))
	for _, f := range t.byCaller {
		if f.up.Load() {
			list = append(list, f)
		}
	}
	return list
}
